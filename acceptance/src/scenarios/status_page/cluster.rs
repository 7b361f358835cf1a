//! Follows a real cluster of three in Chromium and Prometheus. Both run on the first member, which stays up.

use anyhow::{Result, ensure};

use super::browser::Browser;
use super::prometheus::Prometheus;
use super::server::{address, agent_with_page, status};
use crate::lab::{Lab, VERSION_1, VERSION_2};
use crate::process::in_network;
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, web};

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::new(
        context,
        Lab::up("page-cluster", 3)?.through_first(),
        &(agent_with_page("") + &web(3, VERSION_1, "")),
    )?;
    in_network(&site.lab.first().network(), || follow(&site))
}

fn follow(site: &Site) -> Result<()> {
    let members = site.lab.members();
    let prometheus = Prometheus::start(&Vec::from_iter(members.iter().map(address)))?;
    let browser = Browser::start()?;
    let is_healthy = || {
        prometheus.wait_for_data(
            "sum(homelab_agent_up_to_date) == 3 and sum(homelab_agent_acting) == 1",
        )?;
        prometheus.wait_for_alerts(&[])?;
        browser.wait_for(&[
            "Everything is as declared.",
            "3 of 3 members online",
            "2 of 2 apps healthy",
        ])
    };
    site.until("the page answers", || status(&members[0]).map(|_| true))?;
    browser.open(&address(&members[0]))?;
    is_healthy()?;
    browser.check_screens("cluster-healthy")?;

    let upgraded = web(3, VERSION_2, "  wait = false\n").replace("\"2s\"", "\"10s\"");
    site.deploy(&(agent_with_page("") + &upgraded))?;
    browser.wait_for(&[
        "web changing",
        &format!("Rolling out {VERSION_2} for app web"),
    ])?;
    browser.check_screens("cluster-rollout")?;
    site.wait_until_settled()?;
    is_healthy()?;

    // A variable is part of the workload, so a change replaces every agent.
    site.deploy(
        &(agent_with_page("  workload = { environment = { UPGRADED = \"1\" } }\n") + &upgraded),
    )?;
    for member in members {
        let successor = format!("agent-{}-g1", member.name());
        site.until(&format!("{successor} serves the page"), || {
            Ok(status(member)?["agent"] == *successor)
        })?;
    }
    browser.wait_for(&["· agent-m1-g1"])?;
    is_healthy()?;

    members[2].power_off()?;
    browser.wait_for(&[
        "Member m3 is not online",
        "m3 offline",
        "2 of 3 members online",
    ])?;
    prometheus
        .wait_for_data(r#"count(ALERTS{alertname="HomelabMemberFailed", member="m3"}) == 1"#)?;
    browser.check_screens("cluster-failed-member")?;

    members[1].power_off()?;
    browser.wait_for(&[
        "This page is outdated.",
        "Member m1 can't read the cluster.",
    ])?;
    prometheus.wait_for_alerts(&["HomelabNoAgentActs"])?;
    browser.open(&address(&members[0]))?;
    browser.check_screens("cluster-no-quorum")?;
    let last = status(&members[0])?;
    ensure!(
        last["read_error"].is_string() && last["fleet"]["apps"][1]["name"] == "web",
        "{last}"
    );
    Ok(())
}
