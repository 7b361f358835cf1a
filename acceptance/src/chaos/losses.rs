//! The commands that may start an app on older data. The judge accepts that only once the command has printed it.
//! For an automatic failover, the configuration has announced the span.

use std::time::Duration;

use anyhow::Result;
use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;

use super::event::{Mishap, PointKind};
use super::fleet::{MAX_LOSS, Unit};
use super::site::Site;
use super::witness::{Promise, Witness};
use super::{SECOND, lock};
use crate::scenarios::moves::database::now;
use crate::workspace::Run;

/// An entry of `homelabctl snapshots`.
#[derive(Debug, Deserialize)]
pub(super) struct Point {
    pub(super) id: String,
    pub(super) kind: PointKind,
    pub(super) member: Option<String>,
    at: String,
}

#[derive(Deserialize)]
struct DryRun {
    point: Point,
}

impl Site {
    /// Returns the newest point of a kind, or `None` if the unit has none or the command fails.
    pub(super) fn newest(&self, unit: Unit, kind: PointKind) -> Result<Option<Point>> {
        let local = if kind == PointKind::Backup {
            ""
        } else {
            " --local"
        };
        let points: Option<Vec<Point>> =
            self.ask(&format!("snapshots {}{local}", unit.argument()))?;
        Ok(points
            .into_iter()
            .flatten()
            .find(|point| point.kind == kind))
    }

    /// Returns the point that `homelabctl restore` takes for these arguments.
    pub(super) fn point_of(&self, arguments: &str) -> Result<Option<Point>> {
        let planned: Option<DryRun> = self.ask(&format!("restore {arguments} --dry-run"))?;
        Ok(planned.map(|planned| planned.point))
    }

    pub(super) fn restore(
        &self,
        unit: Unit,
        point: Option<Point>,
        mishap: Option<Mishap>,
    ) -> Result<()> {
        let Some(point) = point else {
            self.journal
                .note(&format!("Skipped: {unit:?} has no such point to restore."));
            return Ok(());
        };
        let promise = if point.kind == PointKind::Rescue {
            // Its time says when the data was replaced, which after a failover is later than its last use.
            self.data_of_rescue(unit, &point)?
        } else {
            let time = point.at.parse::<Timestamp>()?.as_duration().unsigned_abs();
            lock(&self.witness).data_at(unit, time)
        };
        let line = format!("restore {} {} --yes", unit.argument(), point.id);
        self.announcing(&line, mishap, |_, about, printed| {
            (about == unit && printed.contains("starts with the data of")).then(|| promise.clone())
        })
        .map(drop)
    }

    pub(super) fn abort(&self, unit: Unit) -> Result<Run> {
        self.announcing(
            &format!("move {} --abort --yes", unit.argument()),
            None,
            |witness, about, printed| {
                if about == unit && printed.contains("starts with the data that it had") {
                    return Some(witness.replaced_data(unit));
                }
                let mut members = self.lab.members().iter();
                let old = members.position(|member| {
                    printed.contains(&format!("starts on {}, with the data", member.name()))
                })?;
                (about == unit).then(|| witness.data_at(unit, witness.seen_at[unit as usize][old]))
            },
        )
    }

    pub(super) fn fence(&self, member: &str) -> Result<Run> {
        // The command rounds ages down.
        let since = now() - SECOND;
        self.announcing(
            &format!("fence-confirm {member} --yes"),
            None,
            |witness, unit, printed| {
                Some(witness.data_at(unit, since.checked_sub(age_of_copy(printed, unit.app())?)?))
            },
        )
    }

    /// Runs a fault that silences a member. If PostgreSQL is there, it may fail over once, and lose at most [`MAX_LOSS`].
    pub(super) fn allowing_failover(
        &self,
        member: usize,
        fault: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let announced = {
            let mut witness = lock(&self.witness);
            let promise = witness.data_since(Unit::Db, now() - MAX_LOSS);
            (witness.home(Unit::Db) == member).then(|| witness.announce(promise))
        };
        let result = fault();
        lock(&self.witness).end_command(announced.into_iter().flatten());
        result
    }

    /// Runs `homelabctl`. `promised` finds in its output so far which data a unit will have.
    fn announcing(
        &self,
        line: &str,
        mishap: Option<Mishap>,
        promised: impl Fn(&Witness, Unit, &str) -> Option<Promise>,
    ) -> Result<Run> {
        let mut announced = [None, None];
        let run = self.ctl_reading(line, mishap, |printed| {
            let mut witness = lock(&self.witness);
            for (unit, ids) in Unit::ALL
                .into_iter()
                .zip(&mut announced)
                .filter(|(_, ids)| ids.is_none())
            {
                *ids = promised(&witness, unit, printed).map(|promise| witness.announce(promise));
            }
        });
        lock(&self.witness).end_command(announced.into_iter().flatten().flatten());
        run
    }
}

/// Finds the age in the entry of an app's workload, which may span several lines.
fn age_of_copy(printed: &str, app: &str) -> Option<Duration> {
    printed
        .split(&format!("\n  {app}-g"))
        .skip(1)
        .find_map(|rest| {
            // The name of the next workload ends the entry.
            let words = rest
                .split_whitespace()
                .take_while(|word| !word.contains("-g"));
            let entry = Vec::from_iter(words).join(" ");
            let (age, _) = entry.split_once("a copy that is ")?.1.split_once(" old")?;
            age.parse().ok().map(SignedDuration::unsigned_abs)
        })
}
