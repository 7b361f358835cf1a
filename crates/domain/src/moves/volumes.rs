//! Selects the workloads and volumes that each phase of a move changes.

use std::collections::BTreeMap;

use super::{MoveRecord, Site, check};
use crate::app::observation::{MemberStatus, Status, Workload};
use crate::volume_copy::{DATA_OF, Role, Source, StoredVolume, VolumeCopy};

/// A change of a volume's role: first its keys, and then its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rename {
    pub volume: StoredVolume,
    pub keys: BTreeMap<String, String>,
    pub name: String,
}

impl MoveRecord {
    /// Returns the workloads on the old member, each with its app. The app that was created last comes first.
    pub fn old_workloads<'a>(&self, site: &'a Site) -> Vec<(&'a str, &'a Workload)> {
        let all = site
            .apps
            .iter()
            .rev()
            .flat_map(|(app, seen)| seen.workloads.iter().map(move |one| (app.as_str(), one)));
        all.filter(|(_, one)| match &self.restore {
            Some(_) => true,
            None => {
                one.member.as_ref() == Some(&self.copy.from)
                    && self.place.iter().all(|place| *place == one.place)
            }
        })
        .collect()
    }

    /// Returns why the move must not lock the apps: something has changed while the data was copied.
    pub fn check_lock(&self, site: &Site) -> Result<(), String> {
        // A move back takes over the failed rollouts of the first move.
        let mut apps = site.apps.iter().filter(|_| self.error.is_none());
        if let Some((app, why)) = apps.find_map(|(app, _)| Some((app, check::why_busy(app, site)?)))
        {
            return Err(format!("app {app} has changed during the move. {why}"));
        }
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

    /// Returns why the last copy may lack data: an old workload may have run since `stopped` was read.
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
            None => Ok(()),
        }
    }

    /// Returns the renames that are left to make the clones live. The old volumes give up their names first.
    pub fn renames(&self, site: &Site) -> Vec<Rename> {
        let copy = &self.copy;
        let find = |source: &Source, name: &str, member: &str| {
            site.volume(&source.pool, name, member).cloned()
        };
        let sources = copy.volumes.iter().enumerate();
        let retired = sources.clone().filter_map(|(index, source)| {
            // Once the clone has the live name, the old volume has given it up. A fenced member must return first.
            find(source, &copy.name(Role::Clone, index), &copy.to).filter(|_| !self.abandons())?;
            let volume = find(source, &source.name, &copy.from)?;
            Some(Rename {
                keys: copy.retirement(&Source::from(&volume)),
                volume,
                name: copy.name(Role::Rescue, index),
            })
        });
        let activated = sources.filter_map(|(index, source)| {
            Some(Rename {
                volume: find(source, &copy.name(Role::Clone, index), &copy.to)?,
                keys: source.activation(),
                name: source.name.clone(),
            })
        });
        retired.chain(activated).collect()
    }

    /// Returns why the apps must not start on the new member: a rollout would create an empty volume there.
    pub fn check_start(&self, site: &Site) -> Result<(), String> {
        let is_there = |one: &&Source| site.volume(&one.pool, &one.name, &self.copy.to).is_some();
        match self.copy.volumes.iter().find(|source| !is_there(source)) {
            Some(source) => Err(format!(
                "volume {} is missing on {}",
                source.name, self.copy.to
            )),
            None => Ok(()),
        }
    }

    /// Returns the volumes that the clean-up may delete. The caller keeps a rescue volume that has a user's snapshots.
    pub fn leftovers<'a>(&self, site: &'a Site) -> Vec<(Role, &'a StoredVolume)> {
        let role = |volume: &StoredVolume| {
            let role = [Role::Copy, Role::Clone, Role::Rescue]
                .into_iter()
                .find(|role| role.is_role_of(volume))?;
            let is_deletable = self
                .deletable
                .iter()
                .any(|id| volume.name.starts_with(&VolumeCopy::prefix(role, id)));
            // The name tells our volume from a copy that a user has made of it.
            let is_temporary = role != Role::Rescue
                && volume
                    .name
                    .starts_with(&format!("homelab.{}.", role.as_str()));
            (is_deletable || is_temporary).then_some(role)
        };
        let own = site
            .volumes
            .iter()
            .filter(|volume| volume.config.get(DATA_OF) == Some(&self.copy.owner));
        own.filter_map(|volume| Some((role(volume)?, volume)))
            .collect()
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
