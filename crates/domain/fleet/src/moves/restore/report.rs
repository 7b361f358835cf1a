//! Tells the user what a planned restore does.

use super::Restore;
use crate::data::point::Point;
use crate::moves::MoveRecord;
use crate::observation::Workload;
use crate::report::in_seconds;
use crate::site::Site;
use crate::volume_copy::{Source, StoredVolume, is_copy_on_write, is_own_snapshot};
use crate::{interruption, root_disk};

impl MoveRecord {
    /// Whether this restores a copy that was made while the apps wrote to it.
    pub fn may_be_inconsistent(&self, site: &Site) -> bool {
        let restore = self.restore.as_ref();
        restore.is_some_and(|restore| inconsistency_warning(&restore.point, site).is_some())
    }

    /// Describes a planned restore, one sentence per line.
    pub fn describe_restore(&self, site: &Site) -> Vec<String> {
        let Some(
            restore @ Restore {
                point,
                images,
                replaced: (replaced, current),
                ..
            },
        ) = &self.restore
        else {
            return Vec::new();
        };
        let unit = &self.unit;
        let mut lines = vec![if point.is_left_behind() {
            format!("The {unit} stops, and starts with a copy of {point}.")
        } else {
            format!(
                "The {unit} stops, and starts with the data of {point}, which is {} old.",
                in_seconds(self.since, point.at)
            )
        }];
        lines.extend(inconsistency_warning(point, site));
        lines.extend(site.fleet.stopped_notice(unit));
        lines.extend(interruption::of_stop(&site.fleet, &unit.apps(&site.fleet)));
        for (app, observation) in &site.apps {
            let is_replaced = |one: &Workload| self.place.iter().all(|place| *place == one.place);
            lines.extend(root_disk::warnings(
                &site.fleet,
                app,
                observation,
                is_replaced,
            ));
        }
        if self.copy.from != self.copy.to {
            lines.push(format!("It then runs on {}.", self.copy.to));
        }
        for (app, image) in images
            .iter()
            .filter(|(app, image)| current.get(*app) != Some(image))
        {
            lines.push(format!(
                "App {app} gets the image of that time, {} ({}).",
                image.reference.as_str(),
                image.digest.as_deref().unwrap_or_default()
            ));
        }
        let mut kept = site.wanted_volumes(unit);
        kept.retain(|one| self.copy.volumes.iter().all(|new| new.name != one.name));
        lines.extend(restore.describe_volumes(&self.copy.volumes, &kept));
        lines.extend(replaced.iter().map(|source| {
            format!(
                "The current data of {} stays as a rescue volume.",
                source.name
            )
        }));
        if !self.abandons() && !replaced.is_empty() && site.fleet.stopped_notice(unit).is_none() {
            lines.push(format!(
                "If the {unit} fails on the restored data, it returns to the current data."
            ));
        }
        lines
    }
}

/// Warns if the point's data may be inconsistent. A move doesn't freeze the apps while it copies, so its copy is
/// consistent only if it is a single, atomic snapshot.
fn inconsistency_warning(point: &Point, site: &Site) -> Option<String> {
    let is_atomic = |source: &Source| {
        let pool = site.facts.pools.get(&source.pool);
        pool.is_some_and(|pool| is_copy_on_write(&pool.driver))
    };
    let is_consistent = matches!(&point.volumes[..], [only] if is_atomic(only));
    let reason = if point.may_be_torn {
        "it is a copy that may have been interrupted"
    } else if is_own_snapshot(point.snapshot.as_ref()?) && !is_consistent {
        "a move copies files while the apps still write them"
    } else {
        return None;
    };
    Some(format!(
        "This data may be inconsistent, because {reason}. For a database, prefer a backup or a standby's copy."
    ))
}

impl Restore {
    /// Describes how the `new` and the `kept` volumes differ from those of the point.
    pub fn describe_volumes(&self, new: &[Source], kept: &[StoredVolume]) -> Vec<String> {
        let point = &self.point;
        let changed = self.origins.iter().map(|(new, old)| match old {
            Some(old) => format!("Volume {new} gets the data of {old}."),
            None => format!("Volume {new} starts empty, because it gets no data of {point}."),
        });
        let unused = point
            .volumes
            .iter()
            .filter(|old| kept.iter().all(|one| one.name != old.name))
            .filter(|old| new.iter().all(|one| self.origin(&one.name) != Some(old)));
        let unused = unused.map(|Source { name, .. }| format!("No volume gets the data of {name}. A restore with `--from {name} --into VOLUME` would choose one."));
        let kept = kept
            .iter()
            .map(|one| format!("Volume {} keeps its current data.", one.name));
        changed.chain(unused).chain(kept).collect()
    }
}
