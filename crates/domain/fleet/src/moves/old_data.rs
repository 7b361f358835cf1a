//! Protects the old volumes of an unfinished move. If the new volumes are lost, the old ones are the only copy of the
//! data.

use super::{MoveRecord, Phase};
use crate::observation::{Status, Workload};
use crate::site::Site;
use crate::store::Fleet;
use crate::volume_copy::{DATA_OF, ORIGIN, Role, Source, StoredVolume, VolumeCopy};

impl MoveRecord {
    /// Returns the committed copy, which has made its member `to` the holder of the live data. `None` if no old volumes
    /// are kept.
    pub(super) fn committed_copy(&self) -> Option<VolumeCopy> {
        match (self.phase, &self.restore) {
            (_, Some(restore)) if restore.replaced.0.len() < self.copy.volumes.len() => None,
            (Phase::Committed | Phase::Starting, _) => Some(self.copy.clone()),
            // The move back has failed, so the copy of the first move is still the committed one.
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

    /// Whether the data can't return to `member`, because one volume has already switched and an old volume is lost.
    /// Also true for a restore that replaces such a move, and therefore begins on another member.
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

    /// Fails if the move is stranded: a live volume is gone, but its old volume or its copy still has the data. The
    /// move must not continue then.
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

    /// Fails while the member with the new volumes is offline or doesn't answer. The clean-up must wait, because that
    /// member may never return.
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

    /// Fails if a committed move has no data left to switch to, return to or restore, for example after its only member
    /// was removed.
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
    /// Fails if an unfinished move keeps the old data of the live volume `name`. That volume must not be created empty
    /// then.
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
