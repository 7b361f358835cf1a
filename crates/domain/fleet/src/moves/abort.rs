//! Plans the abort of a move, a restore or a failover that can't finish. An abort returns the app or stack to its old
//! volumes.
//!
//! This return, the *way back*, is an ordinary record in the phase `Committed`, whose clones come from the old volumes.
//! It is recorded as a restore if the new volumes must stay restorable, or if their member is fenced (known to be off).

use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;

use super::volumes::Rename;
use super::{MoveRecord, Phase};
use crate::observation::Workload;
use crate::site::Site;
use crate::volume_copy::{Source, StoredVolume, VolumeCopy};

/// The `error` in the record that an abort stores.
pub(super) const ABORTED: &str = "the move was aborted";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Abort {
    /// The move that the abort undoes, with its committed copy.
    undone: MoveRecord,
    /// The record to store once the clones exist, and the workloads on the new member are stopped.
    pub record: MoveRecord,
}

impl MoveRecord {
    /// Plans the return to the old volumes. Returns `None` if the unit keeps its current data. The caller then ends the
    /// move by taking it over.
    pub fn plan_abort(&self, site: &Site, now: Moment) -> Result<Option<Abort>, String> {
        let (unit, is_stranded) = (&self.unit, self.check_not_stranded(site).is_err());
        let copy = match self.committed_copy() {
            _ if self.phase == Phase::CleaningUp && !is_stranded => return Ok(None),
            // A repeated abort continues the earlier one, unless that one has lost its target member or its volumes.
            _ if self.is_returning()
                && site.is_reachable(self.home())
                && self.check_clones(site).is_ok() =>
            {
                return Ok(None);
            }
            Some(copy) => copy,
            None if is_stranded || matches!(self.phase, Phase::Committed | Phase::Starting) => {
                return Err(self.no_way_back());
            }
            None => return Ok(None),
        };
        let VolumeCopy { from, to, .. } = &copy;
        if !site.is_reachable(from) {
            return Err(format!(
                "member {from}, which has the old data, is offline. Bring it back first"
            ));
        }
        let outage = site.fenced.get(to).cloned();
        if !site.is_reachable(to) && outage.is_none() {
            return Err(format!(
                "member {to} is offline, and may still run {unit}. Bring it back. If it is really off, run `homelabctl fence-confirm {to}`, or remove it from the cluster"
            ));
        }
        let undone = Self {
            copy,
            ..self.clone()
        };
        let abort = Abort {
            record: undone.way_back(site, outage, now),
            undone,
        };
        abort.holders(site)?;
        Ok(Some(abort))
    }

    /// Whether this record is a committed return to the old member or data. That follows an abort, or a failure of the
    /// apps on their new volumes.
    pub fn is_returning(&self) -> bool {
        self.error.is_some() && matches!(self.phase, Phase::Committed | Phase::Starting)
    }

    fn way_back(&self, site: &Site, outage: Option<String>, now: Moment) -> Self {
        let mut record = Self {
            phase: Phase::Committed,
            error: Some(ABORTED.to_owned()),
            obstacle: None,
            begins_again: false,
            // The new volumes are kept, because they become rescue volumes under the new id. A restore deletes no old
            // volume.
            retired: self
                .restore
                .is_none()
                .then(|| self.copy.id.clone())
                .into_iter()
                .collect(),
            ..self.clone()
        };
        record.deletable.remove(&self.copy.id);
        // A restore covers only the first replica.
        let has_new_data = self.place.iter().all(|place| *place == Place::FIRST)
            && self
                .copy
                .volumes
                .iter()
                .any(|one| self.is_activated(one, site));
        if self.restore.is_some() || outage.is_some() || has_new_data {
            record.restore_old_volumes(outage, now);
        }
        record.copy = VolumeCopy {
            id: now.0.to_string(),
            rounds: 0,
            ..record.copy.reversed()
        };
        record
    }

    fn no_way_back(&self) -> String {
        let name = self.unit.argument();
        format!(
            "the data of {} from before the {} is gone. Choose other data with `homelabctl snapshots {name}`, and run `homelabctl restore {name} ID`",
            self.unit,
            self.noun()
        )
    }
}

impl Abort {
    /// Describes what the abort does and which data is lost, one sentence per line.
    pub fn describe(&self, site: &Site) -> Vec<String> {
        let MoveRecord { unit, copy, .. } = &self.undone;
        let (noun, VolumeCopy { from, to, .. }) = (self.undone.noun(), copy);
        let (start, since) = if from == to {
            (
                format!("The {unit} starts with the data that it had when the {noun} stopped it."),
                "since".to_owned(),
            )
        } else {
            (
                format!(
                    "The {unit} starts on {from}, with the data that it had when the {noun} stopped it there."
                ),
                format!("on {to}"),
            )
        };
        let loss = if !copy
            .volumes
            .iter()
            .any(|one| self.undone.is_activated(one, site))
        {
            format!("If it has written anything {since}, that is lost.")
        } else if self.record.abandons() {
            format!(
                "It won't have what it has written {since}. That data becomes a rescue volume when {to} returns."
            )
        } else {
            let place = if from == to { "" } else { " there" };
            format!(
                "It won't have what it has written {since}. That data stays{place} as a rescue volume."
            )
        };
        vec![start, loss]
    }

    /// Returns the stopped workloads that the move has not deleted yet.
    pub fn old_workloads<'a>(&self, site: &'a Site) -> Vec<(&'a str, &'a Workload)> {
        let mut workloads = self.undone.old_workloads(site);
        let VolumeCopy { from, to, .. } = &self.undone.copy;
        if self.undone.phase != Phase::Committed {
            workloads.retain(|(_, one)| from != to && one.member.as_ref() == Some(from));
        }
        workloads
    }

    /// Returns the workloads on the new volumes, which the abort must stop. Fails if their fenced member has returned:
    /// the abort must then be planned again.
    pub fn new_workloads<'a>(
        &self,
        site: &'a Site,
    ) -> Result<Vec<(&'a str, &'a Workload)>, String> {
        let member = &self.record.copy.from;
        match self
            .record
            .restore
            .as_ref()
            .and_then(|restore| restore.outage.as_ref())
        {
            None => Ok(self.record.old_workloads(site)),
            Some(outage) if site.fenced.get(member) == Some(outage) => Ok(Vec::new()),
            Some(_) => Err(format!(
                "member {member} has returned meanwhile. Run the command again"
            )),
        }
    }

    /// Returns the renames that turn the old volumes into rescue volumes, as the move would have done. This frees their
    /// live names.
    pub fn rescues(&self, site: &Site) -> Vec<Rename> {
        self.undone.rescues(site)
    }

    /// Returns the old volumes, in the order of the record's volumes.
    pub fn holders<'a>(&self, site: &'a Site) -> Result<Vec<&'a StoredVolume>, String> {
        let copy = &self.undone.copy;
        let holder = |source: &Source| {
            let new = copy.volumes.iter().find(|new| new.name == source.name)?;
            self.undone.old_data(new, site)
        };
        let holders: Option<_> = self.record.copy.volumes.iter().map(holder).collect();
        holders.ok_or_else(|| self.undone.no_way_back())
    }
}
