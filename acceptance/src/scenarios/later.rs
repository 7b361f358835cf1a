//! Tests members with `wait = false`, which the agent joins after the apply.

mod site;

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use site::Later;

use crate::lab::Incus;
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "the_agent_joins_machines_that_start_later",
        proves: "An apply for three machines returns while only one runs. The agent joins the others when they start, but \
                 not while one has data. They get their agents, and the plan stays empty.",
        group: "later",
        needs: &[Need::Incus7],
        seconds: 90,
        tier: Tier::Test,
        run: start_later,
    },
    Scenario {
        name: "the_agent_finds_a_machine_at_another_address",
        proves: "With `discover` the agent joins a machine at another address, which is no drift. It leaves a machine with another name alone.",
        group: "later",
        needs: &[Need::Incus7],
        seconds: 420,
        tier: Tier::Soak,
        run: another_address,
    },
    Scenario {
        name: "the_agent_waits_for_the_version_and_reports_a_taken_name",
        proves: "The agent joins a machine only after its update. A stranger with a waiting member's name is reported, and survives that member's destroy.",
        group: "later",
        needs: &[],
        seconds: 180,
        tier: Tier::Soak,
        run: version_and_name,
    },
    Scenario {
        name: "a_join_survives_an_agent_that_is_killed_at_each_step",
        proves: "The agent is killed in each state of a join, and at several times during the join request. Each machine joins.",
        group: "later",
        needs: &[Need::Incus7],
        seconds: 400,
        tier: Tier::Soak,
        run: killed,
    },
    Scenario {
        name: "a_machine_joins_although_the_database_has_its_old_node",
        proves: "The database has a node without a member, as after a broken join. The agent removes it, and the reset machine joins.",
        group: "later",
        needs: &[Need::Incus7],
        seconds: 90,
        tier: Tier::Scenarios,
        run: stale_node,
    },
];

fn start_later(context: &Context) -> Result<()> {
    let later = Later::up(context, "later", 3, Incus::Os, "")?;
    let (site, workspace) = (&later.site, &later.site.workspace);
    site.reports("Member m2 has not joined yet: waiting-for-host")?;
    workspace.expect_empty_plan()?;
    ensure!(
        later.attribute("m2", "status")? == "waiting",
        "m2 is not waiting"
    );
    ensure!(
        !workspace.state()?.to_string().contains("PRIVATE KEY"),
        "the state has the joiner key"
    );

    let m3 = site.lab.member("m3")?;
    m3.start()?;
    m3.observer().post(
        "/1.0/storage-pools",
        &serde_json::json!({ "name": "photos", "driver": "dir" }),
    )?;
    m3.open_to(&later.joiner)?;
    later.switch_on("m2")?;
    site.reports("a join would delete storage pool photos")?;
    m3.observer().remove("/1.0/storage-pools/photos")?;
    later.expect_joined(&["m1", "m2", "m3"])
}

fn another_address(context: &Context) -> Result<()> {
    let mut later = Later::up(context, "later-search", 4, Incus::Os, "discover = true")?;
    later.members.pop();
    "10.99.0.99".clone_into(&mut later.members[1].1);
    later.apply()?;
    ["m2", "m3", "m4"]
        .iter()
        .try_for_each(|name| later.switch_on(name))?;
    thread::sleep(Duration::from_secs(240));
    later
        .site
        .reports("Member m3 has not joined yet: waiting-for-host")?;
    later.expect_joined(&["m1", "m2", "m3"])?;
    let found = format!("{}:8443", later.site.lab.member("m3")?.address());
    ensure!(
        later.attribute("m3", "location")? == found,
        "m3 is not at {found}"
    );
    later.more = "failure_domain = \"cellar\"";
    later.apply()?.says_not("cannot change").map(drop)
}

fn version_and_name(context: &Context) -> Result<()> {
    const BUMP: &str = "INCUS_ARTIFICIALLY_BUMP_API_EXTENSIONS";
    let mut later = Later::up(context, "later-name", 4, Incus::V6, "")?;
    later.members.pop();
    later.apply()?;
    let (site, m2) = (&later.site, later.site.lab.member("m2")?);
    m2.set_env(BUMP, Some("1"));
    later.switch_on("m2")?;
    site.reports("Member m2 has not joined yet: version-mismatch")?;
    m2.kill_daemon()?;
    m2.set_env(BUMP, None);
    m2.start()?;
    site.until("m2 has joined", || {
        Ok(site.ctl("history")?.contains("has joined"))
    })?;

    // The machine m4 joins under the name that is declared for the machine m3.
    let stranger = site.lab.member("m4")?;
    stranger.start()?;
    site.lab.join_as(stranger, "m3")?;
    later.switch_on("m3")?;
    site.reports("Member m3 has not joined yet: suspect")?;
    site.reports("the name is taken")?;
    site.workspace
        .plan()?
        .says("The agent doesn't join member m3")?;
    let has_agent = |member: &str| {
        Ok(site
            .observer
            .workloads("agent")?
            .iter()
            .any(|one| one.location == member))
    };
    site.until("m2 has its agent", || has_agent("m2"))?;
    ensure!(
        !has_agent("m3")?,
        "the stranger has an agent\n{}",
        site.logs()
    );
    later.members.pop();
    later.apply()?;
    ensure!(
        later.site.observer.exists("/1.0/cluster/members/m3")?,
        "the destroy has removed the stranger"
    );
    Ok(())
}

fn killed(context: &Context) -> Result<()> {
    let later = Later::up(context, "later-killed", 6, Incus::Os, "")?;
    let site = &later.site;
    for (name, state, delay) in [
        ("m2", "joining", 0),
        ("m3", "joining", 300),
        ("m4", "joining", 1200),
        ("m5", "fixing-up", 0),
        ("m6", "waiting-for-host", 0),
    ] {
        later.switch_on(name)?;
        later.wait_for_state(name, state)?;
        thread::sleep(Duration::from_millis(delay));
        let acting = site.acting()?;
        crate::process::kill_and_wait(&[site.observer.pid(&acting)?])?;
        site.until(&format!("{name} has its agent"), || {
            Ok(site
                .observer
                .workloads("agent")?
                .iter()
                .any(|one| one.location == name && one.is_running()))
        })?;
    }
    later.expect_joined(&["m1", "m2", "m3", "m4", "m5", "m6"])
}

fn stale_node(context: &Context) -> Result<()> {
    let later = Later::up(context, "stale-node", 2, Incus::Os, "")?;
    let (site, m2) = (&later.site, later.site.lab.member("m2")?);
    m2.start()?;
    site.ctl("hold --all")?;
    site.lab.join_as(m2, "broken")?;
    m2.wipe()?;
    let query = serde_json::json!({ "database": "global", "query": "DELETE FROM nodes WHERE name = 'broken'" });
    site.observer
        .request("POST", "/internal/sql", Some(&query))?;
    site.ctl("unhold --all")?;
    later.switch_on("m2")?;
    later.expect_joined(&["m1", "m2"])
}
