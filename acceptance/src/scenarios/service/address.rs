//! Tests apps that set `service.address`, on a cluster of three members that run agents.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::client::{Client, expect_no_loss};
use crate::lab::{Incus, Lab, Member, NETWORK, VERSION_1};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::{AGENT_TIMEOUT, Site, quick_agent};
use crate::scenarios::{App, exec_in};
use crate::tofu::repository;

pub(crate) const WEB: &str = "10.99.0.220";
pub(crate) const DB: &str = "10.99.0.221";

pub(crate) fn app(name: &str, replicas: u32, image: &'static str, address: &str) -> String {
    let more = format!(
        "  workload = {{ devices = {{ eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }} }} }}\n  \
         service = {{ ports = [\"80\"], address = \"{address}\" }}\n"
    );
    App {
        more,
        ..App::new(name, replicas, image)
    }
    .hcl()
    .replace("\"30s\"", "\"5m\"")
}

/// Returns the resources of the failover example, with the lab's addresses.
fn example() -> Result<String> {
    let text = std::fs::read_to_string(repository().join("examples/failover/main.tf"))?;
    let (_, resources) = text
        .split_once("provider \"homelab\" {}")
        .context("the example has no provider block")?;
    Ok(resources.replace("192.168.1.", "10.99.0."))
}

pub(crate) fn client(site: &Site, address: &str) -> Result<Client> {
    Client::new(&site.lab, &format!("{address}:80"))
}

/// Returns the workload and the member that currently serve an app's address, according to `homelabctl status`.
pub(crate) fn target<'a>(site: &'a Site, app: &str) -> Result<(String, &'a Member)> {
    let mut status = String::new();
    site.until("the app is as declared", || {
        site.ctl(&format!("status {app}"))
            .map(|text| status = text)
            .map(|()| true)
    })?;
    let named = status
        .split_once("leads to ")
        .and_then(|(_, rest)| rest.split('.').next()?.split_once(" on "));
    let (workload, member) = named.with_context(|| status.clone())?;
    Ok((workload.to_owned(), site.lab.member(member)?))
}

/// Waits until all clients get an answer, and prints how long that took.
fn recover(site: &Site, what: &str, clients: &[Client]) -> Result<()> {
    let since = Instant::now();
    let answers = || Ok(clients.iter().all(Client::answers_at_once));
    wait_until(what, AGENT_TIMEOUT, answers).with_context(|| site.logs())?;
    eprintln!("{what} after {:.1?}", since.elapsed());
    Ok(())
}

/// Evacuates and restores the member of an exclusive app, then powers off the member that serves `web`.
pub(super) fn run(context: &Context, incus: Incus) -> Result<()> {
    let db = app("db", 1, VERSION_1, DB).replace("generic-stateless", "generic-exclusive");
    let fleet = example()? + &db;
    let slug = if incus == Incus::V6 {
        "address"
    } else {
        "newaddress"
    };
    // At first the app has no address of its own, and uses the address of its member.
    let before = db.replace(&format!("\"{DB}\""), "null");
    let mut site = Site::new(context, Lab::up_with(slug, 3, incus)?, &before)?;
    site.lab.connect_default_profile()?;
    site.workspace.inside(site.lab.operator()?);
    site.deploy(&db)?
        .says(&format!("\"{DB}:80\""))?
        .says("doesn't answer yet")?;
    let taken = [
        app("a", 1, VERSION_1, DB),
        app("b", 1, VERSION_1, site.lab.first().address()),
    ]
    .concat();
    site.declare(&format!("{db}{taken}"))?
        .plan_fails_with("is used by app db")?
        .says("is used by a member")?;
    site.deploy(&fleet)?;
    let both = [client(&site, WEB)?, client(&site, DB)?];
    let [web, _] = &both;
    recover(&site, "the new addresses answer", &both)?;
    site.wait_until_settled()?;
    // Without `br_netfilter`, this works only if the apps have bridges of their own.
    for replica in site.observer.workloads("web")? {
        let fetch = format!("timeout 20 wget -q -O /dev/null http://{DB}/version");
        ensure!(
            incus != Incus::Os || exec_in(&site.observer, &replica.name, &fetch).is_ok(),
            "{} doesn't reach db",
            replica.name
        );
    }
    let bridges = site
        .observer
        .get("/1.0/networks")?
        .to_string()
        .matches("homelab-")
        .count();
    ensure!(
        bridges == if incus == Incus::Os { 3 } else { 1 },
        "the agents and the apps have {bridges} bridges"
    );

    let (_, home) = target(&site, "db")?;
    for verb in ["evacuate", "restore"] {
        site.incus(&format!("cluster {verb} {} --force", home.name()))?;
        recover(&site, &format!("{verb}: the addresses answer"), &both)?;
        ensure!((target(&site, "db")?.1.name() == home.name()) == (verb == "restore"));
    }
    site.wait_until_settled()?;

    let (old, member) = target(&site, "web")?;
    exec_in(&site.observer, &old, "echo old >/www/version")?;
    web.expect("app/old")
        .context("status names another replica than the one that answers")?;
    member.power_off()?;
    recover(&site, "power loss: the standby answers", &both[..1])?;
    member.start()?;
    recover(&site, "the member is back", &both)?;
    site.wait_until_settled()?;
    web.expect(VERSION_1)
        .context("the member that returned has taken the address back")
}

/// Kills only Incus on the member of an exclusive app.
pub(super) fn dead_daemon(context: &Context) -> Result<()> {
    let db = app("db", 1, VERSION_1, DB).replace(
        "\"generic-stateless\"",
        "\"generic-exclusive\"\n  placement = { member = \"m3\" }",
    );
    let lab = Lab::up_with("daemon", 3, Incus::Os)?;
    let site = Site::new(context, lab, &(quick_agent() + &db))?;
    let (_, home) = target(&site, "db")?;
    home.kill_daemon()?;
    home.wait_listed(&site.observer, "Offline")?;
    site.reports("It is unknown whether member m3 answers")?;
    client(&site, DB)?.expect(VERSION_1)?;
    let (_, status) = site.try_ctl("status db --json")?;
    ensure!(
        status.contains("\"state\": \"unknown\"") && !status.contains("No member answers"),
        "{status}"
    );
    Ok(())
}

/// Disconnects the database leader for two minutes, while it hosts five apps of one replica each.
pub(super) fn cut(context: &Context, incus: Incus) -> Result<()> {
    let lab = Lab::up_with("addresses", 3, incus)?;
    let schedule = |lab: &Lab, word: &str| {
        lab.members()[1..].iter().try_for_each(|one| {
            let path = format!("/1.0/cluster/members/{}", one.name());
            let mut member = lab.observer().get(&path)?;
            member["config"] = serde_json::json!({ "scheduler.instance": word });
            lab.observer()
                .request("PUT", &path, Some(&member))
                .map(drop)
        })
    };
    schedule(&lab, "manual")?;
    let addresses =
        [1, 2, 3, 4, 5].map(|number| (format!("app{number}"), format!("10.99.0.23{number}")));
    let apps = addresses
        .iter()
        .map(|(name, address)| app(name, 1, VERSION_1, address));
    let fleet = quick_agent() + &apps.collect::<String>();
    let site = Site::new(context, lab, &fleet)?;
    schedule(&site.lab, "all")?;
    site.deploy(&(fleet + &app("web", 1, VERSION_1, WEB)))?;
    site.wait_until_settled()?;
    let mut clients = Vec::new();
    for (name, address) in &addresses {
        exec_in(
            &site.observer,
            &format!("{name}-g0"),
            "echo old >/www/version",
        )?;
        clients.push(client(&site, address)?);
    }
    let since = Instant::now();
    let attempts = client(&site, WEB)?.load_during(|| {
        site.lab.cut(site.lab.first())?;
        recover(&site, "cut: five apps answer from other members", &clients)
    })?;
    expect_no_loss("an address on another member", &attempts)?;
    sleep(Duration::from_secs(120).saturating_sub(since.elapsed()));
    let attempts = clients[0].load_during(|| {
        site.lab
            .reconnect(site.lab.first())
            .and_then(|()| site.wait_until_settled())
    })?;
    expect_no_loss("the return of a member", &attempts)?;
    ensure!(
        attempts.iter().flatten().all(|version| version == "v1"),
        "an old replica has answered"
    );
    clients.iter().try_for_each(|one| one.expect(VERSION_1))?;

    site.deploy(&quick_agent())?;
    site.until("the agents have removed their network cards", || {
        Ok(site
            .observer
            .instances("default")?
            .iter()
            .all(|one| one["devices"]["homelab-lan"].is_null()))
    })
}
