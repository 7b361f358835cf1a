//! Pulls the cable of a database's member. That member keeps running, and so does its client.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::checkpoint::Checkpoint;
use super::fleet::{self, ALL, AUTO, DB, HOME};
use super::site::Site;
use crate::scenario::Context;
use crate::scenarios::moves::database::now;

/// When the cable returns.
#[derive(Clone, Copy)]
enum Return {
    AfterSeconds(u64),
    /// When the apps answer from other members, and at least after these seconds.
    AfterFailover(u64),
    /// Like `AfterFailover`, and somebody flushes the member's nftables before and after the cable is pulled.
    WithFlushes,
}

pub(super) fn pulled(context: &Context) -> Result<()> {
    Site::up(context, "auto", &[DB])?.run(&fleet::small(AUTO), expect_failover)
}

pub(super) fn flushed(context: &Context) -> Result<()> {
    Site::up(context, "auto-flush", &[DB])?.run(&fleet::small(AUTO), |site| {
        pull(site, &site.checkpoint()?, Return::WithFlushes).map(drop)
    })
}

/// Pulls the cable of [`HOME`] until [`DB`] has failed over.
pub(super) fn expect_failover(site: &Site) -> Result<()> {
    pull(site, &site.checkpoint()?, Return::AfterFailover(0))?;
    site.ctl("history")?
        .says(&format!("has failed over from {HOME}"))
        .map(drop)
}

pub(super) fn returning(context: &Context) -> Result<()> {
    Site::up(context, "auto-cable", ALL)?.run(&fleet::whole(), |site| {
        let mut checkpoint = pull(site, &site.checkpoint()?, Return::AfterSeconds(5))?;
        ensure!(
            checkpoint[&DB].workload.location == HOME,
            "db has failed over after 5 s"
        );
        // These are near the ends of the lease and of the offline threshold, so a failover may or may not begin.
        for seconds in [18, 25, 40] {
            checkpoint = pull(site, &checkpoint, Return::AfterSeconds(seconds))?;
        }
        pull(site, &checkpoint, Return::AfterFailover(120)).map(drop)
    })
}

/// Pulls the cable of the member with [`DB`], plugs it in again, and checks the writes once all units are armed again.
fn pull(site: &Site, before: &Checkpoint, when: Return) -> Result<Checkpoint> {
    let home = &before[&DB].workload.location;
    let member = site.lab.member(home)?;
    let flush = || match when {
        Return::WithFlushes => member.run(&["nft", "flush ruleset"], "").map(drop),
        Return::AfterSeconds(_) | Return::AfterFailover(_) => Ok(()),
    };
    flush()?;
    let pulled_at = site.pull_cable(member)?;
    let seconds = match when {
        Return::AfterSeconds(seconds) | Return::AfterFailover(seconds) => seconds,
        Return::WithFlushes => 60,
    };
    if !matches!(when, Return::AfterSeconds(_)) {
        let outage = site.wait_for_answers(pulled_at)?;
        site.journal
            .note(&format!("db answers the LAN after {:.1?}.", outage.db));
    }
    flush()?;
    sleep((pulled_at + Duration::from_secs(seconds)).saturating_sub(now()));
    // Without such a write, the client on the member could show no second writer.
    let has_written = site.with_writes(DB, |writes| writes.first_after(home, pulled_at).is_some());
    ensure!(
        has_written,
        "the client on {home} has not written since the cable was pulled"
    );
    site.plug_cable(member)?;

    let after = site.checkpoint()?;
    site.expect_failovers_only_from(home, before, &after)?;
    ensure!(
        matches!(when, Return::AfterSeconds(_)) || after[&DB].workload.location != *home,
        "db has returned to {home}"
    );
    Ok(after)
}
