//! The way back to the old volumes, for a move that can't finish on its new member.
//!
//! The way back is an ordinary move in the phase `Committed`, whose clones come from the old volumes. So any release can
//! finish it.

use super::{MoveRecord, Phase, Rename, Site};
use crate::app::observation::Workload;
use crate::store::Fleet;
use crate::value::moment::Moment;
use crate::volume_copy::{Role, Source, StoredVolume, VolumeCopy};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Abort {
    /// The committed copy that the abort undoes.
    undone: VolumeCopy,
    /// The record to store once the clones exist, and the workloads on the new member are stopped.
    pub record: MoveRecord,
}

impl MoveRecord {
    /// Returns the copy after whose commit the live data is on [`Self::home`]. `None` if no old volumes are kept.
    fn committed_copy(&self) -> Option<VolumeCopy> {
        match self.phase {
            _ if self.restore.is_some() => None,
            Phase::Committed | Phase::Starting => Some(self.copy.clone()),
            // The move back has failed, so the first move counts.
            Phase::RollingBack => Some(VolumeCopy {
                id: self.retired.last()?.clone(),
                ..self.copy.reversed()
            }),
            Phase::Copying | Phase::Switching | Phase::CleaningUp => None,
        }
    }

    /// Whether `volume` is an old volume that this move still keeps for the live volume `name`.
    fn keeps_data_of(&self, name: &str, volume: &StoredVolume) -> bool {
        self.committed_copy().is_some_and(|copy| {
            let mut sources = copy.volumes.iter().enumerate();
            sources.any(|(index, source)| {
                source.name == name && volume.name == copy.name(Role::Rescue, index)
            })
        })
    }

    /// Returns why the apps must not start: a live volume is gone, and its old volume still has the data.
    pub fn check_not_stranded(&self, site: &Site) -> Result<(), String> {
        let home = self.home();
        let is_stranded = |source: &&Source| {
            site.volume(&source.pool, &source.name, home).is_none()
                && site
                    .volumes
                    .iter()
                    .any(|one| self.keeps_data_of(&source.name, one))
        };
        match self.copy.volumes.iter().find(is_stranded) {
            Some(source) => Err(format!("volume {} is missing on {home}", source.name)),
            None => Ok(()),
        }
    }

    /// Returns the advice for a committed move that waits.
    pub(super) fn abort_advice(&self) -> Option<String> {
        let VolumeCopy { from, to, .. } = self.committed_copy()?;
        Some(format!(
            "If {to} is lost for good, remove it from the cluster, and run `homelabctl move {} --abort` to return to the data on {from}.",
            self.unit.argument()
        ))
    }

    /// Plans the way back. Returns `None` if nothing is committed, so that a takeover ends the move.
    pub fn plan_abort(&self, site: &Site, now: Moment) -> Result<Option<Abort>, String> {
        let unit = &self.unit;
        if self.restore.is_some() && matches!(self.phase, Phase::Committed | Phase::Starting) {
            return Err(format!(
                "the {} of {unit} has switched already. When it has ended, `homelabctl restore` brings the rescue volume back",
                self.noun()
            ));
        }
        let Some(undone) = self.committed_copy() else {
            return Ok(None);
        };
        let VolumeCopy { from, to, .. } = &undone;
        if !site.is_reachable(from) {
            return Err(format!(
                "member {from}, which has the old data, is offline. Bring it back first"
            ));
        }
        if !site.is_reachable(to) {
            return Err(format!(
                "member {to} is offline, and could start {unit} again when it returns. Bring it back, or remove it from the cluster"
            ));
        }
        let record = MoveRecord {
            copy: VolumeCopy {
                id: now.0.to_string(),
                rounds: 0,
                ..undone.reversed()
            },
            phase: Phase::Committed,
            error: Some("the move was aborted".to_owned()),
            obstacle: None,
            begins_again: false,
            // The volumes on the new member become rescue volumes under the new id, so they stay.
            retired: [undone.id.clone()].into(),
            ..self.clone()
        };
        let abort = Abort { undone, record };
        abort.holders(site)?;
        Ok(Some(abort))
    }
}

impl Fleet {
    /// Returns why the live volume `name` must not be created empty: an unfinished move keeps its data.
    pub fn check_not_moving(&self, name: &str, volumes: &[StoredVolume]) -> Result<(), String> {
        let mut records = self.moves.values().map(|(_, record)| record);
        match records.find(|record| volumes.iter().any(|one| record.keeps_data_of(name, one))) {
            Some(record) => Err(format!(
                "volume {name} is gone, but the move of {} keeps its old data",
                record.unit
            )),
            None => Ok(()),
        }
    }
}

impl Abort {
    /// Says what the abort does and what it loses, one sentence per line.
    pub fn describe(&self, site: &Site) -> Vec<String> {
        let (
            unit,
            VolumeCopy {
                from, to, volumes, ..
            },
        ) = (&self.record.unit, &self.undone);
        let is_live = |one: &Source| site.volume(&one.pool, &one.name, to).is_some();
        let loss = if volumes.iter().any(is_live) {
            format!(
                "It won't have what it has written on {to}. That data stays there as a rescue volume."
            )
        } else {
            format!("If it has written anything on {to}, that is lost.")
        };
        vec![
            format!(
                "The {unit} starts on {from}, with the data that it had when the move stopped it there."
            ),
            loss,
        ]
    }

    /// Returns the stopped workloads that the move has not deleted yet.
    pub fn old_workloads<'a>(&self, site: &'a Site) -> Vec<(&'a str, &'a Workload)> {
        let forward = MoveRecord {
            copy: self.undone.clone(),
            ..self.record.clone()
        };
        forward.old_workloads(site)
    }

    /// Returns the renames that take the live names from the old volumes, as the move would have done.
    pub fn retirements(&self, site: &Site) -> Vec<Rename> {
        let copy = &self.undone;
        let retire = |(index, source): (usize, &Source)| {
            let volume = site.volume(&source.pool, &source.name, &copy.from)?;
            Some(Rename {
                keys: copy.retirement(&Source::from(volume)),
                volume: volume.clone(),
                name: copy.name(Role::Rescue, index),
            })
        };
        copy.volumes.iter().enumerate().filter_map(retire).collect()
    }

    /// Returns the old volumes, in the order of the record's volumes.
    pub fn holders<'a>(&self, site: &'a Site) -> Result<Vec<&'a StoredVolume>, String> {
        let copy = &self.undone;
        let holder = |(index, Source { pool, name, .. }): (usize, &Source)| {
            site.volume(pool, &copy.name(Role::Rescue, index), &copy.from)
                .or(site.volume(pool, name, &copy.from))
                .ok_or_else(|| {
                    format!(
                        "the old data of volume {name} is no longer on {}",
                        copy.from
                    )
                })
        };
        copy.volumes.iter().enumerate().map(holder).collect()
    }
}
