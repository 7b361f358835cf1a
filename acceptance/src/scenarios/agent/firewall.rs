//! Flushes nftables under running apps.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context as _, Result, ensure};

use super::site::{Site, quick_agent, web};
use crate::lab::{Incus, Lab, NETWORK, VERSION_1};
use crate::process::{self, tool};
use crate::scenario::Context;
use crate::scenarios::exec_in;

const STACK: &str =
    "resource \"homelab_stack\" \"money\" {\n  name     = \"money\"\n  isolated = true\n}\n";

pub(super) fn isolation(context: &Context) -> Result<()> {
    let stack = STACK.to_owned() + &web(1, VERSION_1, "  stack = homelab_stack.money.name\n");
    let stack = stack + &web(1, VERSION_1, "").replace("\"web\"", "\"other\"");
    let site = Site::new(context, Lab::up_with("flush-stack", 1, Incus::V7)?, &stack)?;
    let process = site.observer.pid("web-g0")?;
    let address = site.observer.instance_address("web-g0")?;
    let probe = format!("busybox ping -c 1 -W 3 {address}");
    let is_open = || exec_in(&site.observer, "other-g0", &probe).is_ok();
    let mut table = flush(&site)?;
    ensure!(!is_open(), "the flush has opened the stack");
    // A member with an older nft has no owned tables.
    end_owner(&site)?;
    flush(&site)?;
    ensure!(is_open(), "the probe can't reach an open stack");
    table.retain(|line| line.contains("@own") || line.contains("@api"));
    ensure!(!table.is_empty(), "the stack had no rules");
    let expect_status = |is_fine: bool, text: &str| {
        for command in ["status", "status web", "status --stack money"] {
            let (has_succeeded, status) = site.try_ctl(command)?;
            ensure!(
                has_succeeded == is_fine
                    && status.contains(text)
                    && !status.contains("as declared"),
                "{command}: {status}"
            );
        }
        Ok(())
    };
    expect_status(true, "its isolation is unchecked")?;

    site.deploy(&(stack + &quick_agent()))?;
    expect_rules(&site, &table)?;
    site.ctl("hold agent")?;
    let flushed = rules(&site)?;
    end_owner(&site)?;
    flush(&site)?;
    site.reports("App web is not isolated")?;
    expect_status(false, "App web is not isolated")?;
    site.ctl("unhold agent")?;
    expect_rules(&site, &flushed)?;
    ensure!(
        site.observer.pid("web-g0")? == process,
        "the app has restarted"
    );
    site.workspace.expect_empty_plan().map(drop)
}

pub(super) fn rules_of_incus(context: &Context) -> Result<()> {
    let lab = Lab::up("flush-nat", 1)?;
    lab.enable_nat()?;
    let app = web(1, VERSION_1, "").replace(
        "type = \"nic\"",
        "type = \"nic\", \"security.mac_filtering\" = \"true\"",
    );
    let site = Site::new(context, lab, &(quick_agent() + &app))?;
    site.until("the agent has its network", || {
        Ok(site.logs().contains("through the bridge"))
    })?;
    let settings = || {
        let bridge = site.observer.get(&format!("/1.0/networks/{NETWORK}"))?;
        anyhow::Ok((
            bridge["config"].clone(),
            site.observer.instance("web-g0")?["devices"].clone(),
            site.observer.pid("web-g0")?,
        ))
    };
    let before = settings()?;
    site.ctl("hold agent")?;
    let flushed = flush(&site)?;
    site.reports("The firewall rules of Incus are missing")?;
    ensure!(
        rules(&site)?.is_empty(),
        "an agent on hold has loaded rules"
    );
    site.ctl("unhold agent")?;
    expect_rules(&site, &flushed)?;
    ensure!(
        settings()? == before,
        "the repair has changed a setting, or restarted the app"
    );
    let history = site.ctl("history")?;
    ensure!(
        history.contains("load the firewall rules of Incus"),
        "{history}"
    );
    Ok(())
}

fn rules(site: &Site) -> Result<BTreeSet<String>> {
    let text = site.lab.first().run(&["nft", "list", "ruleset"], "")?;
    // IncusOS has tables of its own, which are not the agent's to load.
    let is_repaired = |table: &&str| {
        let name = table.split(' ').nth(1).unwrap_or_default();
        name == "incus" || name.starts_with("homelab")
    };
    let text = String::from_iter(text.split("table ").filter(is_repaired));
    // The elements of Incus's set of bridges return in another order.
    let is_rule = |line: &&str| {
        !line.starts_with("elements = { \"") && !line.starts_with('"') || line.contains(" . ")
    };
    Ok(text
        .lines()
        .map(str::trim)
        .filter(is_rule)
        .map(|line| {
            line.trim_start_matches("elements = { ")
                .trim_end_matches([',', ' ', '}'])
        })
        .map(str::to_owned)
        .collect())
}

/// Ends the member's process that owns tables.
fn end_owner(site: &Site) -> Result<()> {
    let pids = process::run(&mut tool(
        "ip",
        &["netns", "pids", site.lab.first().namespace()],
    ))?;
    let is_owner = |pid: &u32| {
        fs::read_to_string(format!("/proc/{pid}/cmdline"))
            .is_ok_and(|line| line.ends_with("/nft\0-i\0"))
    };
    let owners = Vec::from_iter(pids.lines().flat_map(str::parse).filter(is_owner));
    ensure!(owners.len() == 1, "the member has the owners {owners:?}");
    process::kill_and_wait(&owners)
}

/// Returns the rules that were there.
fn flush(site: &Site) -> Result<BTreeSet<String>> {
    let before = rules(site)?;
    site.lab.first().run(&["nft", "flush", "ruleset"], "")?;
    Ok(before)
}

fn expect_rules(site: &Site, expected: &BTreeSet<String>) -> Result<()> {
    let missing = || anyhow::Ok(expected - &rules(site)?);
    site.until("the rules are back", || Ok(missing()?.is_empty()))
        .with_context(|| format!("missing {:#?}", missing()))?;
    site.until("the status agrees", || {
        Ok(site.ctl("status")?.contains("Everything is as declared"))
    })
}
