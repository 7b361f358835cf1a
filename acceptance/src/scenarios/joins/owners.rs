//! Tests two OpenTofu configurations that declare the same member. Only the one that owns the member may change it.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::site::{FLEET, MemberConfig, Site, resource};
use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::workspace::Workspace;

pub(super) fn one(context: &Context) -> Result<()> {
    let site = Site::clustered(context, "owned", &[Incus::V6; 2], 1)?;
    let (first, second) = (&site.workspace, site.another(context, "owned-second")?);
    let hcl = |more: &str| site.text(&["m1"], &[MemberConfig::join("m2").with(more)]);
    first.deploy(&hcl("")?)?;
    let owner = owner(first)?;
    ensure!(entry(&site)? == (1, owner.clone()), "{:?}", entry(&site)?);

    // The second configuration's apply changes nothing, and suggests an import.
    second.main(&hcl("failure_domain = \"rack-2\"")?)?;
    second.apply_fails_with("tofu import ADDRESS m2")?;
    let state = second.state_of(&resource("m2"))?;
    ensure!(state.is_none(), "the refused member is in the second state");
    first.expect_empty_plan()?;
    second.import(&resource("m2"), "m2")?.succeeded()?;
    second.apply()?.succeeded()?;
    ensure!(entry(&site)? == (2, owner), "{:?}", entry(&site)?);
    second.expect_empty_plan()?;

    // The second configuration removes m2 and joins it again. The first configuration then no longer owns m2.
    second.destroy()?.succeeded()?;
    // Incus restarts on a member that was removed, so wait until it answers.
    let left = site.lab.member("m2")?;
    wait_until("m2 answers", Duration::from_secs(90), || {
        Ok(left.open_to(&site.operator).is_ok())
    })?;
    second.apply()?.succeeded()?;
    ensure!(
        entry(&site)?.1 == self::owner(&second)?,
        "{:?}",
        entry(&site)?
    );
    let foreign = "belongs to another";
    first.main(&hcl("failure_domain = \"rack-1\"")?)?;
    first.expect_changes()?.says(foreign)?;
    first.apply_fails_with(foreign)?;
    first
        .deploy(&site.text(&["m1"], &[])?)?
        .says("was not removed")?;
    site.expect_members(site.lab.first(), &["m1", "m2"])?;
    second.expect_empty_plan()?;
    site.down()
}

fn owner(workspace: &Workspace) -> Result<String> {
    let owner = workspace.attributes(&resource("m2"))?["owner"].take();
    owner.as_str().map(str::to_owned).context("no owner")
}

/// Reads the latest record of m2 in the fleet project. Returns its revision number and the owner that it names.
fn entry(site: &Site) -> Result<(u64, String)> {
    let (highest, mut keys) = site.observer().latest_entry(FLEET, "member.m2")?;
    match keys["user.homelab-ops.owner"].take() {
        Value::String(owner) => Ok((highest, owner)),
        _ => anyhow::bail!("no owner in {keys:#}"),
    }
}
