//! Decides which data and which images a restore gives to a unit (an app or a stack). The data comes from a restore
//! point, such as a snapshot or a backup. The unit's declaration may have changed since that point.

use domain_fleet::data::lineage;
use domain_fleet::data::matching::{Certainty, match_volumes};
use domain_fleet::data::point::{Images, PointKind};
use domain_fleet::moves::restore::Restore;
use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::site::Site;
use domain_fleet::volume_copy::{DATA_ID, RESTORED_FROM, Source};
use domain_spec::app::AppSpec;
use domain_spec::app::key;

use super::RestoreRequest;

/// A volume of the unit, and the volume of the point whose data it gets.
type Pair<'a> = (Source, Option<&'a Source>);

impl RestoreRequest {
    /// Returns the new volumes with their config keys, and a `Restore` whose `replaced` is still empty. Appends
    /// validation errors to `reasons`.
    ///
    /// With `needs_all`, a volume that the point lacks is created empty. Otherwise it stays as it is, if it exists.
    pub(crate) fn content(
        &self,
        site: &Site,
        needs_all: bool,
        reasons: &mut Vec<String>,
    ) -> (Vec<Source>, Restore) {
        let live = site.data_volumes(&self.unit);
        let mut pairs = self.pairs(site, needs_all);
        reasons.extend(self.check_pairs(site, &pairs));
        pairs.retain(|(new, origin)| {
            origin.is_some() || needs_all || live.iter().all(|one| one.name != new.name)
        });
        let blank = pairs
            .iter()
            .filter(|(new, origin)| origin.is_none() && is_root_disk(&new.name));
        reasons.extend(blank.map(|(new, _)| {
            let (point, unit) = (&self.point, self.unit.argument());
            let lack = format!("{point} has no data for {}", new.name);
            if live
                .iter()
                .any(|one| one.name == new.name && site.is_reachable(&one.member))
                && !self.is_failover
                && !point.member.is_empty()
            {
                format!(
                    "{lack}. To bring today's disk along, run `homelabctl move {unit} {}` first",
                    point.member
                )
            } else {
                format!("{lack}, and a root disk can't start empty")
            }
        }));
        pairs.sort_by(|one, other| one.0.name.cmp(&other.0.name));
        let origins = pairs
            .iter()
            .map(|(new, origin)| (new.name.clone(), origin.map(|old| old.name.clone())));
        let apps = || site.apps.iter().map(|(app, _)| app.clone());
        let restore = Restore {
            point: self.point.clone(),
            origins: origins
                .filter(|(new, old)| old.as_ref() != Some(new))
                .collect(),
            images: self.images(site, &pairs),
            left: site
                .specs()
                .filter_map(|(spec, _)| Some((spec.name.clone(), spec.image.digest.clone()?)))
                .collect(),
            reverts: apps().filter(|app| site.fleet.reverts(app)).collect(),
            replaced: Default::default(),
            outage: self.outage.clone(),
            is_failover: self.is_failover,
            is_automatic: false,
        };
        let declared = site.fleet.declared_volumes(&self.unit, &site.facts.project);
        let with_keys = |(mut new, origin): Pair<'_>| {
            // Carry over the `snapshots.*` keys, so that a lost volume gets the user's snapshot schedule back.
            for (key, value) in origin
                .iter()
                .flat_map(|old| &old.keys)
                .filter(|(key, _)| key.starts_with("snapshots."))
            {
                new.keys.entry(key.clone()).or_insert_with(|| value.clone());
            }
            new.keys.extend(
                self.point
                    .data_id()
                    .map(|id| (DATA_ID.to_owned(), id.clone())),
            );
            new.keys.remove(RESTORED_FROM);
            if let Some(old) = origin {
                lineage::mark_origin(&mut new, &self.point, old);
            }
            new.keys.remove(key::NEW);
            // Mark only empty volumes as new, because a new volume may be filled with the files of the image.
            let empty = declared
                .iter()
                .find(|one| origin.is_none() && one.has_name(&new.name));
            new.keys.extend(empty.and_then(|one| {
                Some((key::NEW.to_owned(), one.new.config.get(key::NEW)?.clone()))
            }));
            new
        };
        (pairs.into_iter().map(with_keys).collect(), restore)
    }

    pub(super) fn is_chosen(&self, new: &Source) -> bool {
        let into = self.options.into.as_ref();
        into.is_none()
            || [
                Some(&new.name),
                new.keys.get(key::VOLUME),
                new.keys.get(key::APP),
            ]
            .contains(&into)
    }

    fn pairs(&self, site: &Site, needs_all: bool) -> Vec<Pair<'_>> {
        let Self {
            unit,
            point,
            options,
            ..
        } = self;
        let wanted = site.wanted_volumes(unit);
        let is_chosen = |new: &Source| self.is_chosen(new);
        let (chosen, others): (Vec<Source>, Vec<Source>) =
            wanted.iter().map(Source::from).partition(is_chosen);
        let certainty = match options.from {
            _ if self.is_failover => Certainty::Unattended,
            None => Certainty::Confirmed,
            Some(_) => Certainty::Named,
        };
        let origins = match_volumes(
            (&point.volumes, &point.images),
            (&chosen, &site.fleet.images_of(unit)),
            certainty,
        );
        let mut pairs = Vec::from_iter(chosen.into_iter().zip(origins.clone()));
        pairs.extend(others.into_iter().map(|new| (new, None)));
        // Include the volumes that a stack no longer declares but still keeps. A volume of a backup can be the origin
        // of only one volume, because restic restores it only once.
        let may_repeat = needs_all && point.kind != PointKind::Backup;
        for kept in site
            .data_volumes(unit)
            .iter()
            .filter(|one| wanted.iter().all(|other| other.name != one.name))
        {
            let namesake = point.volumes.iter().find(|old| {
                old.name == kept.name && options.from.is_none() && is_chosen(&kept.into())
            });
            pairs.push((
                kept.into(),
                namesake.filter(|old| may_repeat || !origins.contains(&Some(old))),
            ));
        }
        pairs
    }

    fn check_pairs(&self, site: &Site, pairs: &[Pair<'_>]) -> Vec<String> {
        let Self { unit, point, .. } = self;
        let origins = Vec::from_iter(pairs.iter().filter_map(|(_, origin)| *origin));
        if origins.is_empty() && !point.volumes.is_empty() && !self.is_failover {
            let old = Vec::from_iter(point.volumes.iter().map(|source| source.name.as_str()));
            let new = Vec::from_iter(
                site.wanted_volumes(unit)
                    .into_iter()
                    .map(|volume| volume.name),
            );
            return vec![match &new[..] {
                [] => format!(
                    "{unit} has no volume for the data of {point}. Declare one, and run `tofu apply`"
                ),
                _ if !pairs.iter().any(|(one, _)| self.is_chosen(one)) => format!(
                    "{unit} has no volume {:?}. Give --into one of {}",
                    self.options.into.as_deref().unwrap_or_default(),
                    new.join(", ")
                ),
                _ => format!(
                    "it is unclear where the data of {} belongs, because {unit} has {}. Name one of each with `--from OLD_VOLUME --into VOLUME`",
                    old.join(", "),
                    new.join(", ")
                ),
            }];
        }
        let check = |old: &Source| match point.holder(old, &site.volumes) {
            _ if point.kind == PointKind::Backup => None,
            None => Some(format!(
                "the data of volume {} in {point} is gone",
                old.name
            )),
            Some(holder) if !site.is_reachable(&holder.member) => Some(format!(
                "member {}, which has the data of {}, is offline",
                holder.member, old.name
            )),
            Some(_) => None,
        };
        origins.into_iter().filter_map(check).collect()
    }

    /// Returns the images that ran on the restored data, keyed by each app's current name.
    fn images(&self, site: &Site, pairs: &[Pair<'_>]) -> Images {
        let (current, then) = (site.fleet.images_of(&self.unit), &self.point.images);
        if self.is_failover || self.options.keeps_images {
            return Images::new();
        }
        let mut images = then.clone();
        images.retain(|_, _| self.options.into.is_none());
        images.extend(pairs.iter().filter_map(|(new, origin)| {
            Some((
                new.keys.get(key::APP)?.clone(),
                then.get((*origin)?.keys.get(key::APP)?)?.clone(),
            ))
        }));
        // Keep the current image of an app with a volume that `--into` leaves out. An older program must not run on
        // newer data.
        let mut kept = site.wanted_volumes(&self.unit);
        kept.retain(|one| !self.is_chosen(&one.into()));
        images.retain(|app, _| {
            // A kept root disk needs no image.
            current.contains_key(app)
                && !site
                    .fleet
                    .settled_spec(app)
                    .is_some_and(AppSpec::keeps_root_disk)
                && kept.iter().all(|one| one.config.get(key::APP) != Some(app))
        });
        for (app, image) in &mut images {
            // Prefer a current or recorded image with the same digest. Unlike the image in a backup, it has the OCI
            // configuration and the user's spelling of the reference.
            let recorded = site
                .fleet
                .data
                .values()
                .flat_map(|(_, record)| &record.points)
                .flat_map(|point| point.images.values());
            let is_bare = image.config.is_none();
            let mut known = current
                .get(app)
                .into_iter()
                .chain(recorded.filter(|one| is_bare && one.config.is_some()));
            if let Some(same) = known.find(|same| same.digest == image.digest) {
                image.clone_from(same);
            }
        }
        images
    }
}
