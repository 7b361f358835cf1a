//! Upgrades the agents of earlier releases while clients write.

use anyhow::{Context as _, Result, ensure};

use super::cables::expect_failover;
use super::clients::LAN;
use super::fleet::{self, AUTO, DB, HOME, MANUAL};
use super::site::Site;
use super::steady::{expect_new_agents, expect_undisturbed, is_guarded};
use crate::scenario::Context;
use crate::scenarios::moves::database::now;
use crate::tofu::earlier;

/// Starts with the third release, and applies each value of `standby` with today's.
pub(super) fn from_manual(context: &Context, name: &str, standbys: &[&str]) -> Result<()> {
    with_release(context, name, earlier::THIRD, MANUAL, |site| {
        site.wait_for_answers(now())?;
        upgrade(context, site, standbys)?;
        site.checkpoint()?;
        expect_undisturbed(site, LAN)
    })
}

/// Today's agents take over the lease and the hook that the last release has written.
pub(super) fn while_armed(context: &Context) -> Result<()> {
    with_release(context, "auto-armed", earlier::LAST, AUTO, |site| {
        let (before, old_hooks, since) = (site.checkpoint()?, hooks(site)?, now());
        upgrade(context, site, &[AUTO])?;
        site.expect_no_failover(&before)?;
        expect_undisturbed(site, LAN)?;
        let pause = site.with_writes(DB, |writes| writes.longest_pause_after(since));
        site.journal.note(&format!(
            "In the upgrade, db has paused for at most {pause:.1?}."
        ));
        ensure!(is_guarded(site)?, "{HOME} doesn't guard db");
        let new_hooks = hooks(site)?;
        ensure!(
            new_hooks == old_hooks,
            "the hooks of db have changed from\n{old_hooks}\nto\n{new_hooks}"
        );
        expect_failover(site)
    })
}

/// Applies [`DB`] with the provider of the release `commit`, and then runs `story`.
fn with_release(
    context: &Context,
    name: &str,
    commit: &str,
    standby: &str,
    story: impl FnOnce(&Site) -> Result<()>,
) -> Result<()> {
    let programs = earlier::programs(commit, &context.programs)?;
    programs.agent()?;
    let site = Site::up(context, name, &[DB])?;
    site.workspace.use_provider_of(&programs)?;
    site.run(&fleet::small(standby), story)
}

fn upgrade(context: &Context, site: &Site, standbys: &[&str]) -> Result<()> {
    site.workspace.use_provider_of(&context.programs)?;
    expect_new_agents(site, || {
        standbys
            .iter()
            .try_for_each(|standby| site.apply(&fleet::small(standby)))
    })
}

fn hooks(site: &Site) -> Result<String> {
    let instance = site.observer().instance(&site.workload(DB)?.name)?;
    let hooks = instance["config"]["raw.lxc"].as_str();
    Ok(hooks.context("db has no hooks")?.to_owned())
}
