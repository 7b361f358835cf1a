//! Checks that the listed copies and the backups of `db` are complete, never change, and are as new as they claim.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::data::point::PointKind;
use domain_spec::value::moment::Moment;
use judge::{Judge, Values};
use simulator::server::StoredVolume;

use super::{Failure, fail};
use crate::story::App;
use crate::world::{START, World};

#[derive(Default)]
pub(crate) struct Copies {
    /// The content of each copy when it was first listed, by its id.
    contents: BTreeMap<String, Values>,
    /// The ids of the backups that have been checked.
    backups: BTreeSet<String>,
    /// The ids of the copies that the user has destroyed.
    destroyed: BTreeSet<String>,
    had_copy: bool,
}

impl Copies {
    /// Notes that the user destroys these points.
    pub(crate) fn destroy(&mut self, ids: impl Iterator<Item = String>) {
        self.destroyed.extend(ids);
        self.had_copy = false;
    }

    pub(super) fn check(
        &mut self,
        world: &World,
        judge: &Judge,
        volumes: &[StoredVolume],
        checks_age: bool,
    ) -> Result<(), Failure> {
        let first = world.setup.first_volume();
        let check_age = |id: &str, at: Moment, content: &Values| {
            // A restore may have replaced the data between the claimed time and the snapshot.
            let owed = &judge.held_at(first, at.since(START))
                & &judge.held_at(first, world.began.elapsed());
            if !checks_age || content.is_superset(&owed) {
                return Ok(());
            }
            fail("a copy or a backup lacks earlier values", id)
        };
        let (backups, judged) = (world.control.backups(), world.setup.volumes(App::Db));
        for backup in backups
            .iter()
            .filter(|backup| self.backups.insert(backup.id.clone()))
        {
            let contents = BTreeSet::from_iter(
                judged
                    .iter()
                    .map(|name| backup.paths.get(&format!("/data/{name}"))),
            );
            if !backup.is_complete || contents.len() != 1 {
                return fail("a backup is torn", &backup.id);
            }
            check_age(
                &backup.id,
                Moment(backup.time.as_millisecond()),
                &backup.paths[&format!("/data/{first}")],
            )?;
        }
        // Each backup is younger than two days, or belongs to another fleet.
        if backups.len() < self.backups.len() {
            return fail("a backup is deleted", "");
        }
        let Some(mut points) = world.points() else {
            return Ok(());
        };
        points.retain(|point| {
            point
                .snapshot
                .as_ref()
                .is_some_and(|name| name.contains("standby"))
                && !self.destroyed.contains(&point.id)
        });
        let mut has_copy = false;
        for point in &points {
            for source in point
                .volumes
                .iter()
                .filter(|source| judged.contains(&source.name))
            {
                let content = match world.content(point, &source.name, volumes) {
                    Some(content) => content,
                    // The user may have deleted the rescue volume, or the snapshot that the copy followed.
                    None if point.kind == PointKind::Rescue => continue,
                    None => return fail("a listed copy is missing or torn", &point.id),
                };
                if !self.contents.contains_key(&point.id) {
                    check_age(&point.id, point.at, &content)?;
                    self.contents.insert(point.id.clone(), content);
                } else if self.contents[&point.id] != content {
                    return fail(
                        "a listed copy has changed, or its volumes differ",
                        &point.id,
                    );
                }
                has_copy = true;
            }
        }
        if std::mem::replace(&mut self.had_copy, has_copy) && !has_copy {
            return fail("the last good copy is gone", "");
        }
        Ok(())
    }
}
