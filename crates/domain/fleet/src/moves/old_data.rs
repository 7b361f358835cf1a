//! Guards the old volumes of an unfinished move. Once the new volumes are lost, they have the only copy of the data.

use super::{MoveRecord, Phase};
use crate::observation::{Status, Workload};
use crate::site::Site;
use crate::store::Fleet;
use crate::volume_copy::{DATA_OF, ORIGIN, Role, Source, StoredVolume, VolumeCopy};

impl MoveRecord {
    /// Returns the copy whose commit has given the live data to its member `to`. `None` if no old volumes are kept.
    pub(super) fn committed_copy(&self) -> Option<VolumeCopy> {
        match (self.phase, &self.restore) {
            (_, Some(restore)) if restore.replaced.0.len() < self.copy.volumes.len() => None,
            (Phase::Committed | Phase::Starting, _) => Some(self.copy.clone()),
            // The move back has failed, so the first move counts.
            (Phase::RollingBack, None) => Some(VolumeCopy {
                id: self.retired.last()?.clone(),
                ..self.copy.reversed()
            }),
            (Phase::CleaningUp, None) if self.deletable.contains(&self.copy.id) => {
                Some(self.copy.clone())
            }
            _ => None,
        }
    }

    /// Whether `volume` is an old volume of the live volume `name`, to which this move may have to return.
    fn keeps_data_of(&self, name: &str, volume: &StoredVolume) -> bool {
        rescue_set(&self.copy, name, volume).is_some_and(|set| {
            // A restore may have replaced a move that had already renamed its old volumes.
            self.restore.is_some() && self.owns_apps()
                || self.committed_copy().is_some_and(|copy| copy.id == set)
        })
    }

    /// Whether the data can't return to `member`, because a volume has switched and an old one is lost.
    /// This also holds for the restore that replaces such a move, and so begins on another member.
    pub(crate) fn has_left(&self, member: &str, site: &Site) -> bool {
        let sources = || self.copy.volumes.iter();
        self.owns_apps() && member != self.copy.from
            || sources().any(|source| self.is_activated(source, site))
                && sources().any(|source| self.old_data(source, site).is_none())
    }

    /// Returns the volume on the old member that has the data of `source`, before or after its rename.
    pub(super) fn old_data<'a>(&self, source: &Source, site: &'a Site) -> Option<&'a StoredVolume> {
        let copy = &self.copy;
        let is_retired = |one: &&StoredVolume| {
            one.is_on(&copy.from) && rescue_set(copy, &source.name, one) == Some(&copy.id)
        };
        site.volumes
            .iter()
            .find(is_retired)
            .or(self.old_volume(source, site))
    }

    /// Returns why the move must not go on: a live volume is gone, and its old volume or its copy still has the data.
    pub fn check_not_stranded(&self, site: &Site) -> Result<(), String> {
        let home = self
            .committed_copy()
            .map_or_else(|| self.home().to_owned(), |copy| copy.to);
        let has_only_copy = self.phase == Phase::Starting && self.orphaned_copy(site).is_some();
        let is_stranded = |source: &&Source| {
            let keeps_data = |one| self.keeps_data_of(&source.name, one);
            site.volume(&source.pool, &source.name, &home).is_none()
                && (has_only_copy || site.volumes.iter().any(keeps_data))
        };
        // A destroy may have deleted the live volumes.
        match self
            .copy
            .volumes
            .iter()
            .find(is_stranded)
            .filter(|_| !site.apps.is_empty())
        {
            Some(source) => Err(missing(source, &home)),
            None => Ok(()),
        }
    }

    /// Returns why the clean-up must wait: the member with the new volumes may never return.
    pub fn check_clean_up(&self, site: &Site) -> Result<(), String> {
        let Some(VolumeCopy { to, .. }) = self.committed_copy() else {
            return Ok(());
        };
        let is_silent =
            |one: &Workload| one.status == Status::Unknown && one.member.as_ref() == Some(&to);
        if !site.is_reachable(&to) {
            Err(format!("member {to} is offline"))
        } else if site.workloads().any(is_silent) {
            Err(format!("member {to} doesn't answer"))
        } else {
            Ok(())
        }
    }

    /// Returns why a committed move has nothing left to switch, to return to or to restore, as after the removal of its only member.
    pub fn check_not_lost(&self, site: &Site) -> Result<(), String> {
        let copy = &self.copy;
        let has_data = |one: &StoredVolume| {
            copy.volumes.iter().any(|source| source.name == one.name)
                || [Role::Clone, Role::Rescue]
                    .into_iter()
                    .any(|role| one.name.starts_with(&VolumeCopy::prefix(role, &copy.id)))
        };
        let is_lost = !site.volumes.iter().any(has_data) && self.orphaned_copy(site).is_none();
        match copy.volumes.first() {
            Some(source) if is_lost => Err(missing(source, &copy.to)),
            _ => Ok(()),
        }
    }
}

/// Returns the id in the name of `volume`, if it is a rescue volume of the live volume `name`.
pub(super) fn rescue_set<'a>(
    copy: &VolumeCopy,
    name: &str,
    volume: &'a StoredVolume,
) -> Option<&'a str> {
    let has = |key: &str, value: &str| volume.config.get(key).is_some_and(|one| one == value);
    Role::Rescue
        .set_of(volume)
        .filter(|_| has(ORIGIN, name) && has(DATA_OF, &copy.owner))
}

pub(super) fn missing(source: &Source, member: &str) -> String {
    match member {
        "" => format!("volume {} is missing", source.name),
        _ => format!("volume {} is missing on {member}", source.name),
    }
}

impl Fleet {
    /// Returns why the live volume `name` must not be created empty: an unfinished move keeps its data.
    pub(crate) fn check_not_moving(
        &self,
        name: &str,
        volumes: &[StoredVolume],
    ) -> Result<(), String> {
        let mut records = self.moves.values().map(|(_, record)| record);
        match records.find(|record| volumes.iter().any(|one| record.keeps_data_of(name, one))) {
            Some(record) => Err(format!(
                "volume {name} is gone, but the {} of {} keeps its old data. `homelabctl move {} --abort` returns to it",
                record.noun(),
                record.unit,
                record.unit.argument()
            )),
            None => Ok(()),
        }
    }
}
