//! Tests a cluster that has permanently lost its quorum: the plan's error, and the recovery steps in the guide.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail, ensure};

use super::guide;
use super::site::{MemberConfig, Site};
use crate::lab::{Incus, Member};
use crate::process::wait_until;
use crate::scenario::Context;

/// The time limit of a plan against a cluster without quorum.
const LONGEST_PLAN: Duration = Duration::from_secs(90);

/// The names of all members. The scenario kills two voters, and spares m1 and the member that doesn't vote.
const ALL: [&str; 4] = ["m1", "m2", "m3", "m4"];

/// Tests the recovery from a lost quorum on Incus 6.0 and 7.0 concurrently.
pub(super) fn recovered(context: &Context) -> Result<()> {
    thread::scope(|scope| {
        let newer = scope.spawn(|| with(context, "quorum-newer", Incus::V7));
        with(context, "quorum", Incus::V6).context("with the older release")?;
        let newer = newer.join().map_err(|_| anyhow!("the thread panicked"))?;
        newer.context("with the newer release")
    })
}

fn with(context: &Context, slug: &str, incus: Incus) -> Result<()> {
    let site = Site::clustered(context, slug, &[incus; 4], 4)?;
    let chosen = site.lab.first();
    let (dead, other) = by_vote(&site)?;
    let (alive, first) = ([chosen, other], dead[0]);
    let joiner = |member: &Member| MemberConfig::join(member.name());
    let declare = |dead: &[MemberConfig]| {
        let alive = [MemberConfig::first("m1"), joiner(other)];
        site.declare(&ALL, &[&alive, dead].concat())
    };
    let others = dead.map(joiner);
    declare(&others)?;
    site.workspace.apply()?.succeeded()?;

    dead.iter().try_for_each(|member| member.power_off())?;
    // The leader needs a few seconds to notice that it has lost its followers.
    let lost = || Ok(site.observer().get("/1.0/cluster/members").is_err());
    wait_until("quorum is lost", Duration::from_secs(60), lost)?;
    let since = Instant::now();
    let plan = site.workspace.plan()?.failed()?;
    let took = since.elapsed();
    ensure!(
        took < LONGEST_PLAN,
        "the plan took {took:?}: {}",
        plan.describe()
    );
    plan.says("the server cannot reach the database of its cluster")?
        .says("The cluster has lost its quorum")?
        .says("Making and keeping a cluster")?;
    let state = site.workspace.state()?["values"]["root_module"]["resources"].take();
    ensure!(state.as_array().map(Vec::len) == Some(4), "{state:#}");

    follow_the_guide(chosen, &alive, first)?;
    for member in alive {
        member.wait_listed(&site.observer(), "Online")?;
    }
    for member in dead {
        member.wait_listed(&site.observer(), "Offline")?;
    }
    declare(&others.map(|member| member.with("on_destroy = { force = true }")))?;
    site.workspace.apply()?.succeeded()?;
    declare(&[])?;
    site.workspace.apply()?.succeeded()?;
    site.expect_members(chosen, &["m1", other.name()])?;
    site.workspace.expect_empty_plan()?;

    // Replace a dead member with a reinstalled machine.
    site.reinstall(first)?;
    declare(&[joiner(first)])?;
    site.workspace.apply()?.succeeded()?;
    let mut three = [chosen, first, other].map(Member::name);
    three.sort_unstable();
    site.expect_members(chosen, &three)?;
    site.workspace.expect_empty_plan()?;
    site.down()
}

/// Splits m2, m3 and m4 into the two database voters and the one non-voter. The result varies between runs, because it
/// depends on the timing of the joins.
fn by_vote(site: &Site) -> Result<([&Member; 2], &Member)> {
    let mut found = None;
    wait_until("three members vote", Duration::from_secs(120), || {
        let listed = site.observer().list("/1.0/cluster/members?recursion=1")?;
        let votes = |member: &&Member| {
            let own = listed
                .iter()
                .find(|one| one["server_name"] == member.name());
            let roles = own.and_then(|one| one["roles"].as_array());
            roles.is_some_and(|roles| roles.contains(&"database".into()))
        };
        let (voters, others): (Vec<_>, Vec<_>) = site.lab.members()[1..].iter().partition(votes);
        found = voters.try_into().ok().zip(others.first().copied());
        Ok(found.is_some())
    })?;
    found.context("two voters")
}

/// Runs the guide's recovery commands. Replaces `systemctl` with the lab's own start and stop.
fn follow_the_guide(chosen: &Member, alive: &[&Member], dead: &Member) -> Result<()> {
    let commands = guide::commands("Recover the quorum on plain Linux")?;
    for command in &commands {
        let words: Vec<&str> = command.iter().map(String::as_str).collect();
        match words.as_slice() {
            ["systemctl", "stop", "incus.socket", "incus.service"] => {
                alive.iter().try_for_each(|member| member.stop())?;
            }
            ["systemctl", "start", "incus.socket", "incus.service"] => {
                alive.iter().try_for_each(|member| member.start())?;
            }
            ["incus", ..] => {
                let said = chosen.run(&words, "yes\n")?;
                expect_said(&words, &said, dead)?;
            }
            _ => bail!("this scenario can't run the guide's command {words:?}"),
        }
    }
    ensure!(
        commands.len() >= 5,
        "the guide lost a command: {commands:?}"
    );
    Ok(())
}

/// Checks that a command prints what the guide says it prints.
fn expect_said(words: &[&str], said: &str, dead: &Member) -> Result<()> {
    let dead = format!("{}:8443", dead.address());
    let expected: &[&str] = match words {
        ["incus", "admin", "cluster", "list-database"] => &["10.99.0.11:8443", &dead],
        ["incus", "cluster", "list"] => &["m1", "OFFLINE"],
        _ => &[],
    };
    for word in expected {
        ensure!(said.contains(word), "{words:?} does not say {word}: {said}");
    }
    Ok(())
}
