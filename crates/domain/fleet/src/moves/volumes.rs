//! Selects the workloads and volumes that each phase of a move changes, and checks the preconditions of each phase.

use std::collections::BTreeMap;

use super::MoveRecord;
use super::old_data::missing;
use crate::moves::lock;
use crate::observation::{MemberStatus, Status, Workload};
use crate::operation::{self, Kind, Target};
use crate::site::Site;
use crate::volume_copy::{ACTIVATED_BY, RESTORE_ID, Role, Source, StoredVolume, counter};

/// A change of a volume's role. The config keys are set first, and then the volume is renamed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rename {
    pub volume: StoredVolume,
    pub keys: BTreeMap<String, String>,
    pub name: String,
}

impl MoveRecord {
    /// Returns the workloads on the old member, each with its app. An app comes before those that it needs.
    pub fn old_workloads<'a>(&self, site: &'a Site) -> Vec<(&'a str, &'a Workload)> {
        let all = site.apps.iter().rev().flat_map(|(app, observation)| {
            observation
                .workloads
                .iter()
                .map(move |one| (app.as_str(), one))
        });
        all.filter(|(_, one)| {
            (self.restore.is_some() || one.member.as_ref() == Some(&self.copy.from))
                && self.place.iter().all(|place| *place == one.place)
        })
        .collect()
    }

    /// Fails if something has changed while the data was copied. The move must not lock the apps then.
    pub fn check_lock(&self, site: &Site) -> Result<(), String> {
        // A move back skips this check, because it takes over the failed rollouts of the first move.
        let mut apps = site.apps.iter().filter(|_| self.error.is_none());
        if let Some((app, why)) =
            apps.find_map(|(app, _)| Some((app, lock::why_not_applied(app, site)?)))
        {
            return Err(format!("app {app} has changed during the move. {why}"));
        }
        self.check_members_stay(site)?;
        site.fleet.check_not_outdated(&self.unit, &site.volumes)?;
        let mut live = site.live_volumes(&self.unit);
        live.retain(|(place, volume)| *place == self.place && volume.member == self.copy.from);
        let is_copied = |volume: &StoredVolume| self.copy.volumes.contains(&Source::from(volume));
        let is_there = !site.apps.is_empty() || site.stack(&self.unit).is_some();
        if !is_there
            || live.len() != self.copy.volumes.len()
            || !live.iter().all(|(_, volume)| is_copied(volume))
        {
            return Err(format!(
                "the volumes of {} have changed during the move",
                self.unit
            ));
        }
        match site
            .members
            .iter()
            .find(|member| member.name == self.copy.to)
        {
            Some(member) if member.status == MemberStatus::Online => Ok(()),
            _ => Err(format!("member {} is no longer online", self.copy.to)),
        }
    }

    /// Fails if a job has begun meanwhile, or another operation, such as a reboot, has claimed a member. The apps must
    /// not stop then.
    pub(super) fn check_members_stay(&self, site: &Site) -> Result<(), String> {
        let kind = match &self.restore {
            _ if self.error.is_some() => Kind::Resume,
            None => Kind::Move,
            Some(restore) if restore.is_failover => Kind::Failover,
            Some(_) => Kind::Restore,
        };
        let targets = [
            Target::Member(&self.copy.from),
            Target::Member(&self.copy.to),
        ];
        let of_unit =
            operation::conflicts(&site.fleet, kind, &[Target::Unit(&self.unit)], site.now);
        match of_unit
            .iter()
            .find(|(_, other)| other.state == operation::State::Job)
        {
            Some((_, job)) => Err(job.refusal()),
            None => operation::check(&site.fleet, kind, &targets, site.now),
        }
    }

    /// Fails if an old workload may have run since `stopped` was read, because the last copy may then lack data.
    pub fn check_commit(&self, stopped: &Site, site: &Site) -> Result<(), String> {
        let before = self.old_workloads(stopped);
        let is_down = |one: &Workload| {
            matches!(one.status, Status::Stopped | Status::Evacuated)
                && before
                    .iter()
                    .any(|(_, then)| then.name == one.name && then.started_at == one.started_at)
        };
        match self
            .old_workloads(site)
            .into_iter()
            .find(|(_, one)| !is_down(one))
        {
            Some((_, one)) => Err(format!("workload {} has not stayed stopped", one.name)),
            None => self.check_clones(site),
        }
    }

    /// Returns the remaining renames that make the clones live, in two groups: first the old volumes, to free their
    /// names, and then the clones.
    pub fn renames(&self, site: &Site) -> [Vec<Rename>; 2] {
        // The old volumes on a fenced member can't be renamed until it returns.
        let rescues = if self.abandons() {
            Vec::new()
        } else {
            self.rescues(site)
        };
        let activate = |(index, source): (usize, &Source)| {
            let mut keys = source.activation();
            keys.insert(ACTIVATED_BY.to_owned(), self.copy.id.clone());
            if self.restore.is_some() {
                keys.insert(RESTORE_ID.to_owned(), self.copy.id.clone());
            }
            Some(Rename {
                volume: self.clone_of(index, site)?.clone(),
                keys,
                name: source.name.clone(),
            })
        };
        let sources = self.copy.volumes.iter().enumerate();
        [rescues, sources.filter_map(activate).collect()]
    }

    /// Returns the remaining renames that turn the old volumes into rescue volumes.
    pub(super) fn rescues(&self, site: &Site) -> Vec<Rename> {
        let rescue = |(index, source): (usize, &Source)| {
            let volume = self.old_volume(source, site)?;
            Some(Rename {
                keys: self.copy.rescue_keys(&Source::from(volume)),
                volume: volume.clone(),
                name: self.copy.name(Role::Rescue, index),
            })
        };
        self.copy
            .volumes
            .iter()
            .enumerate()
            .filter_map(rescue)
            .collect()
    }

    /// Returns the old volume that still has the live name of `source`.
    pub(super) fn old_volume<'a>(
        &self,
        source: &Source,
        site: &'a Site,
    ) -> Option<&'a StoredVolume> {
        site.volumes.iter().chain(&site.superseded).find(|one| {
            one.pool == source.pool
                && one.name == source.name
                && one.is_on(&self.copy.from)
                && !self.is_new(source, one)
        })
    }

    fn clone_of<'a>(&self, index: usize, site: &'a Site) -> Option<&'a StoredVolume> {
        let copy = &self.copy;
        site.volume(
            &copy.volumes[index].pool,
            &copy.name(Role::Clone, index),
            &copy.to,
        )
    }

    /// Whether a volume with the live name is the renamed clone. If the data stays on one member, only the counter
    /// distinguishes it from the old volume.
    fn is_new(&self, source: &Source, volume: &StoredVolume) -> bool {
        volume.is_on(&self.copy.to) && counter(&volume.config) >= counter(&source.keys)
    }

    /// Whether the clone of `source` has the live name.
    pub(super) fn is_activated(&self, source: &Source, site: &Site) -> bool {
        site.volume(&source.pool, &source.name, &self.copy.to)
            .is_some_and(|volume| self.is_new(source, volume))
    }

    /// Fails if a clone is gone. No further volume may switch then, or the apps would get data from different times.
    pub fn check_clones(&self, site: &Site) -> Result<(), String> {
        let mut sources = self.copy.volumes.iter().enumerate();
        match sources.find(|(index, source)| {
            self.clone_of(*index, site).is_none() && !self.is_activated(source, site)
        }) {
            Some((_, source)) => Err(format!("the new {}", missing(source, &self.copy.to))),
            None => Ok(()),
        }
    }

    /// Fails if a volume is not live on the new member. The apps must not start then, because a rollout would create an
    /// empty volume.
    pub fn check_start(&self, site: &Site) -> Result<(), String> {
        match self
            .copy
            .volumes
            .iter()
            .find(|source| !self.is_activated(source, site))
        {
            Some(source) => Err(missing(source, &self.copy.to)),
            None => Ok(()),
        }
    }

    /// Returns the live volumes that may still have snapshots of this move.
    pub fn snapshotted(&self, site: &Site) -> Vec<StoredVolume> {
        let live = site
            .live_volumes(&self.unit)
            .into_iter()
            .map(|(_, volume)| volume);
        live.filter(|volume| volume.member == self.copy.from && self.restore.is_none())
            .collect()
    }
}
