//! Tests that a change survives the death of the database leader, if the provider talks to another member.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::site::{MemberConfig, Site, expect_tidy};
use crate::lab::{Incus, Member};
use crate::process::wait_until;
use crate::proxy::Proxy;
use crate::scenario::Context;
use crate::workspace::Run;

const VOTERS: [&str; 3] = ["m1", "m2", "m3"];

/// Kills the database leader while m4 is removed, and again while m4 rejoins. The removal comes first, because a
/// leader's death can make m4 a voter. Removing a voter while the leader is dead would lose two of three votes.
pub(super) fn dies(context: &Context) -> Result<()> {
    let site = Site::clustered(context, "leader", &[Incus::V6; 4], 4)?;
    let members: Vec<&Member> = site.lab.members().iter().collect();
    let proxy = site.intercept(&members)?;
    site.declare(&VOTERS, &[MemberConfig::join("m4")])?;
    site.workspace.apply()?.succeeded()?;
    let removal = ("DELETE", "/1.0/cluster/members/m4");
    let removed = apply_while_leader_dies(&site, &proxy, &[], removal).context("a removal")?;
    // Only the leader notifies a removed member. The leader died, so m4 may not know that it was removed.
    let left = site.lab.member("m4")?;
    if !removed
        .output
        .contains("Member m4 was removed, but still runs as a member")
    {
        // Incus restarts on a member that was removed, so it doesn't answer at once.
        wait_until(
            "the removed member is standalone, because the apply gave no warning",
            Duration::from_secs(90),
            || {
                let cluster = left.observer().get("/1.0/cluster");
                Ok(cluster.is_ok_and(|cluster| cluster["enabled"] == false))
            },
        )?;
    }
    site.reinstall(left)?;
    let join = ("PUT", "/1.0/cluster");
    apply_while_leader_dies(&site, &proxy, &[MemberConfig::join("m4")], join).context("a join")?;
    drop(proxy);
    site.down()
}

/// Applies `members` through a non-leader, and powers off the leader once the provider sends the request `method path`.
/// Checks that a second apply recovers, and returns the result of the first apply.
fn apply_while_leader_dies(
    site: &Site,
    proxy: &Proxy,
    members: &[MemberConfig],
    (method, path): (&str, &str),
) -> Result<Run> {
    let leader = site.lab.member(&leader(site)?)?;
    let others: Vec<&str> = VOTERS
        .into_iter()
        .filter(|name| *name != leader.name())
        .collect();
    let through = site.lab.member(others[0])?;
    site.declare(&others, members)?;
    proxy.clear();
    let mut apply = site.workspace.start_apply()?;
    wait_until("the request is made", Duration::from_secs(60), || {
        let seen = proxy.mutations();
        let is_it = |target: &str| target.split('?').next() == Some(path);
        let made = seen
            .iter()
            .any(|seen| seen.method == method && is_it(&seen.target));
        Ok(apply.has_ended()? || made)
    })?;
    leader.power_off()?;
    let first = apply.wait()?;
    leader.wait_listed(&through.observer(), "Offline")?;
    leader.start()?;
    for name in VOTERS {
        site.lab
            .member(name)?
            .wait_listed(&through.observer(), "Online")?;
    }
    let told = || first.describe();
    // Incus can hang after an interrupted join. In that case, follow the advice in the error.
    if first.output.contains("Restart Incus on it") {
        let joiner = site.lab.member("m4")?;
        joiner.kill_daemon()?;
        joiner.start()?;
    } else if first.output.contains("remove-raft-node") {
        // The join stopped half-way. The error says to reset the machine, and to remove its address from the database.
        let joiner = site.lab.member("m4")?;
        site.reinstall(joiner)?;
        let node = format!("/internal/cluster/raft-node/{}:8443", joiner.address());
        if let Err(error) = through.observer().request("DELETE", &node, None) {
            ensure!(format!("{error:#}").contains("No raft node"), error);
        }
    }
    site.workspace.apply()?.succeeded().with_context(told)?;
    let mut names = VOTERS.to_vec();
    names.extend((!members.is_empty()).then_some("m4"));
    wait_until("all members are Online", Duration::from_secs(90), || {
        Ok(site.expect_members(through, &names).is_ok())
    })
    .with_context(told)?;
    expect_tidy(&through.observer(), &names)?;
    site.workspace.expect_empty_plan()?;
    Ok(first)
}

fn leader(site: &Site) -> Result<String> {
    let name = site.observer().database_leader()?;
    ensure!(
        VOTERS.contains(&name.as_str()),
        "the leader {name} is not one of {VOTERS:?}"
    );
    Ok(name)
}
