//! Tests members that die during a plan, before their removal, or while another machine joins through them.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::site::{MemberConfig, Site, expect_tidy, resource};
use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;

/// The longest that a plan may take while a member is unreachable but still listed as Online. The provider waits 20 s
/// for that member to answer.
const LONGEST_PLAN: Duration = Duration::from_secs(45);

/// Disconnects a member, then powers it off, then removes it by force.
pub(super) fn goes(context: &Context) -> Result<()> {
    let site = Site::clustered(context, "gone", &[Incus::V6; 3], 3)?;
    let through = ["m1", "m2", "m3"];
    let declare = |rack: &str, third: &[MemberConfig]| {
        let second =
            MemberConfig::join("m2").with(&format!("config = {{ \"user.rack\" = \"{rack}\" }}"));
        site.declare(
            &through,
            &[&[MemberConfig::first("m1"), second], third].concat(),
        )
    };
    let third = || MemberConfig::join("m3");
    declare("1", &[third()])?;
    site.workspace.apply_to_empty_plan()?;

    let silent = site.lab.member("m3")?;
    site.lab.cut(silent)?;
    let since = Instant::now();
    let plan = site.workspace.plan()?;
    let took = since.elapsed();
    ensure!(
        plan.code != Some(1) && took < LONGEST_PLAN,
        "{}",
        plan.describe()
    );
    silent.wait_listed(&site.observer(), "Offline")?;
    site.workspace
        .expect_empty_plan()?
        .says("m3")?
        .says("Warning")?;
    site.lab.reconnect(silent)?;
    silent.wait_listed(&site.observer(), "Online")?;

    silent.power_off()?;
    silent.wait_listed(&site.observer(), "Offline")?;
    declare("2", &[third()])?;
    site.workspace
        .expect_changes()?
        .says("Warning")?
        .says("m3")?;
    site.workspace.apply()?.succeeded()?;
    let rack = site.observer().get("/1.0/cluster/members/m2")?["config"]["user.rack"].take();
    ensure!(rack == "2", "{rack}");

    declare("2", &[])?;
    site.workspace
        .apply_fails_with("does not answer")?
        .says("force")?;
    let kept = site.workspace.state_of(&resource("m3"))?;
    ensure!(
        kept.is_some(),
        "the failed removal dropped m3 from the state"
    );
    // A failed update of the dead member must not block its removal.
    let changed = third().with("failure_domain = \"rack-3\"");
    declare("2", &[changed.with("timeouts = { update = \"4s\" }")])?;
    site.workspace.apply_fails_with("m3")?;
    declare("2", &[third().with("on_destroy = { force = true }")])?;
    site.workspace.apply()?.succeeded()?;
    declare("2", &[])?;
    site.apply_to_members(&["m1", "m2"])?;
    site.down()
}

/// Powers off the member that the provider talks to, in the middle of a join.
pub(super) fn contacted(context: &Context) -> Result<()> {
    let site = Site::clustered(context, "contacted", &[Incus::V6; 4], 3)?;
    let (first, second, joiner) = (
        site.lab.first(),
        site.lab.member("m2")?,
        site.lab.member("m4")?,
    );
    let proxy = site.intercept(&[joiner])?;
    site.declare(&["m1", "m2", "m3"], &[MemberConfig::join("m4")])?;
    let apply = site.start_join(&proxy)?;
    first.power_off()?;
    let cut_short = apply.wait()?;
    first.wait_listed(&second.observer(), "Offline")?;
    first.start()?;
    for member in site.lab.members().iter().take(3) {
        member.wait_listed(&second.observer(), "Online")?;
    }
    let again = site.workspace.apply()?;
    ensure!(
        again.code == Some(0),
        "{}\n{}",
        cut_short.describe(),
        again.describe()
    );
    let all = ["m1", "m2", "m3", "m4"];
    wait_until("all members are Online", Duration::from_secs(90), || {
        Ok(site.expect_members(second, &all).is_ok())
    })?;
    expect_tidy(&second.observer(), &all)?;
    site.workspace.expect_empty_plan()?;
    drop(proxy);
    site.down()
}
