//! Compares the workloads and the data of a site before and after a fault.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::checkpoint::{Armed, Checkpoint};
use super::fleet::{DB, PROXY, Unit};
use super::site::Site;

impl Site {
    pub(super) fn expect_one_writer(&self) -> Result<()> {
        self.databases()
            .try_for_each(|unit| self.with_writes(unit, |writes| writes.expect_one_writer()))
    }

    /// Checks that only units of `member` have failed over, and that they lack only writes from after their copies.
    /// Returns the span of the writes that [`DB`] has lost.
    pub(super) fn expect_failovers_only_from(
        &self,
        member: &str,
        before: &Checkpoint,
        after: &Checkpoint,
    ) -> Result<Duration> {
        self.expect_one_writer()?;
        let mut span = Duration::ZERO;
        for (
            unit,
            Armed {
                workload: old,
                copied_at,
            },
        ) in before
        {
            let new = &after[unit].workload;
            let has_moved = new.location != old.location;
            ensure!(
                (new.name == old.name && !has_moved) || old.location == member,
                "{old:?} has become {new:?}"
            );
            if *unit != PROXY {
                let kept_until = if has_moved { *copied_at } else { Duration::MAX };
                let lost = self.expect_rows(*unit, &new.location, kept_until)?;
                if *unit == DB {
                    span = lost;
                }
            }
        }
        Ok(span)
    }

    /// Waits until the site has recovered from a fault. Checks that each unit has its workload and all its writes.
    pub(super) fn expect_no_failover(&self, before: &Checkpoint) -> Result<()> {
        self.expect_failovers_only_from("no member", before, &self.checkpoint()?)
            .map(drop)
    }

    /// Checks that a database has each write that was confirmed before `time`. Returns the span of the lost ones.
    pub(super) fn expect_rows(&self, unit: Unit, member: &str, time: Duration) -> Result<Duration> {
        let writes = self.with_writes(unit, |writes| writes.clone());
        let rows = self.eventually("the database lists its rows", || self.rows(unit, member))?;
        let lost = writes.missing_in(&rows);
        let (Some(first), Some(last)) = (lost.first(), lost.last()) else {
            return Ok(Duration::ZERO);
        };
        ensure!(
            first.confirmed_at >= time,
            "{} lacks {} confirmed writes, from {first:?} to {last:?}",
            unit.app,
            lost.len()
        );
        self.with_writes(unit, |writes| {
            writes.excused.extend(lost.iter().map(|write| write.id))
        });
        let span = last.confirmed_at.saturating_sub(first.sent_at);
        self.journal.note(&format!(
            "{} has lost {} writes of {span:.1?}.",
            unit.app,
            lost.len()
        ));
        Ok(span)
    }
}
