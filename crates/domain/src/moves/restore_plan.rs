//! The dry run of a restore or a failover: what it changes, or why it can't work.

use super::restore::{Restore, check_entries, count_above};
use super::{MoveRecord, Site, Unit, check, ties};
use crate::agent::report::in_seconds;
use crate::app::observation::MemberStatus;
use crate::app::spec::key;
use crate::operation::{self, Kind, Target};
use crate::protection::{Images, Point, PointKind, autostart};
use crate::store::Progress;
use crate::store::history::Author;
use crate::volume_copy::{Source, StoredVolume, VolumeCopy, counter};

#[derive(Debug, Clone)]
pub struct RestoreRequest {
    pub unit: Unit,
    pub point: Point,
    /// The outage in which a person has fenced the unit's member.
    pub outage: Option<String>,
    pub is_failover: bool,
}

impl RestoreRequest {
    /// Returns the record that begins the restore, or all reasons against it. `author.at` must be unique.
    pub fn plan(
        &self,
        site: &Site,
        author: &Author,
        run: Option<String>,
    ) -> Result<MoveRecord, Vec<String>> {
        let Self { unit, point, .. } = self;
        let (live, from) = (site.data_volumes(unit), site.home(unit));
        let to = if point.member.is_empty() {
            from.clone()
        } else {
            point.member.clone()
        };
        let kind = if self.is_failover {
            Kind::Failover
        } else {
            Kind::Restore
        };
        let targets = [
            Target::Unit(unit),
            Target::Member(&from),
            Target::Member(&to),
        ];
        let checks = [
            operation::check(&site.fleet, kind, &targets, site.now),
            check_entries(site, unit),
        ];
        let mut reasons = Vec::from_iter(checks.into_iter().filter_map(Result::err));
        let mut volumes = self.volumes(site, &live, &mut reasons);
        let is_restored =
            |one: &&StoredVolume| volumes.iter().any(|source| source.name == one.name);
        let replaced: Vec<Source> = live.iter().filter(is_restored).map(Source::from).collect();
        let half_moved = site
            .volumes
            .iter()
            .filter(is_restored)
            .filter(|one| site.fleet.moves.contains_key(unit) && !live.contains(one));
        reasons.extend(half_moved.map(|one| {
            format!(
                "an unfinished move is switching volume {}. `homelabctl status` says how to end it",
                one.name
            )
        }));
        if from != to {
            let left = live.iter().filter(|one| !is_restored(one));
            reasons.extend(left.map(|one| {
                format!(
                    "{} {} lacks volume {}, which would stay on {from}",
                    point.kind.as_str(),
                    point.id,
                    one.name
                )
            }));
            reasons.extend(
                site.specs()
                    .flat_map(|(spec, _)| ties(spec))
                    .map(|tie| format!("{unit} uses {tie} of its member")),
            );
        }
        self.check_members(site, &from, &to, &volumes, &mut reasons);
        // The workloads and volumes of an offline member stay until it returns.
        if site.is_reachable(&from) {
            let workloads = site.apps.iter().flat_map(|(_, seen)| &seen.workloads);
            let users = live
                .iter()
                .filter(|one| replaced.iter().any(|old| old.name == one.name));
            let users = users.flat_map(|volume| check::other_users(site, volume));
            let found = check::protected(site, workloads).into_iter().chain(users);
            reasons.extend(
                found.map(|(summary, advice)| {
                    format!("{summary}. {}", advice.trim_end_matches('.'))
                }),
            );
        }
        if !reasons.is_empty() {
            return Err(reasons);
        }
        let named_alike = site
            .volumes
            .iter()
            .chain(&site.superseded)
            .filter(|one| volumes.iter().any(|source| source.name == one.name));
        let counters: Vec<u64> = named_alike
            .map(|one| counter(&one.config))
            .chain(volumes.iter().map(|source| counter(&source.keys)))
            .collect();
        count_above(&mut volumes, counters);
        let (reason, age) = (
            format!("{} {}", point.kind.as_str(), point.id),
            in_seconds(author.at, point.at),
        );
        let copy = VolumeCopy {
            id: author.at.0.to_string(),
            owner: unit.key(),
            from,
            to,
            volumes,
            rounds: 0,
        };
        // The old volumes of a replaced move stay, because they may be newer than the point.
        Ok(MoveRecord {
            restore: Some(self.restore(site, replaced)),
            reason: format!("from {reason}, which was {age} old"),
            ..MoveRecord::new(unit, &site.facts.project, copy, author, run)
        })
    }

    /// Returns the volumes to create, with the keys that they get.
    fn volumes(
        &self,
        site: &Site,
        live: &[StoredVolume],
        reasons: &mut Vec<String>,
    ) -> Vec<Source> {
        let (point, mut volumes) = (&self.point, Vec::new());
        for source in &point.volumes {
            let current = live.iter().find(|one| one.name == source.name);
            let mut restored = match (point.kind, current) {
                (PointKind::Backup, Some(current)) => Source::from(current),
                (PointKind::Backup, None) => {
                    reasons.push(format!("the backup has a volume {}, which {} lacks. Declare it, and run `tofu apply`", source.name, self.unit));
                    continue;
                }
                _ if point.holder(source, site).is_some() => source.clone(),
                (_, Some(_)) => {
                    reasons.push(format!(
                        "the data of volume {} in {} {} is gone",
                        source.name,
                        point.kind.as_str(),
                        point.id
                    ));
                    continue;
                }
                // A destroy has deleted this volume.
                (_, None) => continue,
            };
            restored.keys.extend(source.keys.clone());
            restored.keys.remove(key::NEW);
            volumes.push(restored);
        }
        if volumes.is_empty() && !point.volumes.is_empty() && reasons.is_empty() {
            reasons.push(format!(
                "the volumes of {} {} are gone",
                point.kind.as_str(),
                point.id
            ));
        }
        volumes
    }

    fn check_members(
        &self,
        site: &Site,
        from: &str,
        to: &str,
        volumes: &[Source],
        reasons: &mut Vec<String>,
    ) {
        if site
            .members
            .iter()
            .any(|member| member.name == to && member.status != MemberStatus::Online)
        {
            reasons.push(format!("member {to} is not online"));
        } else if !site.is_reachable(from)
            && let Err(reason) = autostart::check_off(&site.fleet, &self.unit, from)
        {
            reasons.push(format!(
                "the offline {reason}. Bring it back, or remove it from the cluster"
            ));
        } else if !site.is_reachable(from) && self.outage.is_none() {
            reasons.push(format!("member {from} is offline. If it is really off, run `homelabctl fence-confirm {from}` first"));
        }
        if site
            .superseded
            .iter()
            .any(|one| one.member == to && volumes.iter().any(|source| source.name == one.name))
        {
            reasons.push(format!("member {to} still has the volumes from before a failover. Wait until the agent has renamed them"));
        }
    }

    fn restore(&self, site: &Site, replaced: Vec<Source>) -> Restore {
        let records = || {
            site.apps
                .iter()
                .filter_map(|(app, _)| Some((app.clone(), site.fleet.apps.get(app)?)))
        };
        let earlier = site
            .fleet
            .moves
            .get(&self.unit)
            .and_then(|(_, record)| record.restore.as_ref());
        let current = site.fleet.images_of(&self.unit);
        let mut images: Images = if self.is_failover {
            Images::new()
        } else {
            self.point.images.clone()
        };
        images.retain(|app, _| current.contains_key(app));
        for (app, image) in &mut images {
            // The current image knows its OCI configuration, and how the user has spelled it.
            if let Some(same) = current.get(app).filter(|same| same.digest == image.digest) {
                image.clone_from(same);
            }
        }
        Restore {
            point: self.point.clone(),
            images,
            left: records()
                .filter_map(|(app, record)| Some((app, record.spec()?.image.digest.clone()?)))
                .collect(),
            reverts: records()
                .filter(|(app, record)| match record.progress() {
                    // A lock hides how the last rollout has ended.
                    _ if record.is_locked() => {
                        earlier.is_some_and(|restore| restore.reverts.contains(app))
                    }
                    Progress::Failed(_) | Progress::WithApply(_) | Progress::WithAgent => true,
                    _ => false,
                })
                .map(|(app, _)| app)
                .collect(),
            replaced: (replaced, current),
            outage: self.outage.clone(),
            is_failover: self.is_failover,
        }
    }
}

impl MoveRecord {
    /// Describes a planned restore, one sentence per line.
    pub fn describe_restore(&self) -> Vec<String> {
        let Some(Restore {
            point,
            images,
            replaced: (replaced, current),
            ..
        }) = &self.restore
        else {
            return Vec::new();
        };
        let (unit, age) = (&self.unit, in_seconds(self.since, point.at));
        let mut lines = vec![format!(
            "The {unit} stops, and starts with the data of {} {}, which is {age} old.",
            point.kind.as_str(),
            point.id
        )];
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
        lines.extend(replaced.iter().map(|source| {
            format!(
                "The current data of {} stays as a rescue volume.",
                source.name
            )
        }));
        if !self.abandons() && !replaced.is_empty() {
            lines.push(format!(
                "If the {unit} fails on the restored data, it returns to the current data."
            ));
        }
        lines
    }
}
