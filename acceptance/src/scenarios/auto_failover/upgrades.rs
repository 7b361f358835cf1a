//! Upgrades the agents of the last release while clients write.

use anyhow::{Context as _, Result, ensure};

use super::cables::expect_failover;
use super::clients::LAN;
use super::fleet::{self, AUTO, DB, HOME};
use super::site::Site;
use super::steady::{expect_new_agents, expect_undisturbed, is_guarded};
use crate::scenario::Context;
use crate::scenarios::moves::database::now;
use crate::tofu::earlier;

/// Today's agents take over the lease and the hook that the last release has written.
pub(super) fn while_armed(context: &Context) -> Result<()> {
    let programs = earlier::programs(&context.programs)?;
    let site = Site::up(context, "auto-armed", &[DB])?;
    site.workspace.use_provider_of(&programs)?;
    site.run(&fleet::small(AUTO), |site| {
        let (before, old_hooks, since) = (site.checkpoint()?, hooks(site)?, now());
        site.workspace.use_provider_of(&context.programs)?;
        expect_new_agents(site, || site.apply(&fleet::small(AUTO)))?;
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

fn hooks(site: &Site) -> Result<String> {
    let instance = site.observer().instance(&site.workload(DB)?.name)?;
    let hooks = instance["config"]["raw.lxc"].as_str();
    Ok(hooks.context("db has no hooks")?.to_owned())
}
