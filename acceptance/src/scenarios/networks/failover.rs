//! Pulls the cable of the member with the broker and the DNS app, plugs it in again, and moves both back.

use std::time::Instant;

use anyhow::{Context as _, Result, ensure};

use super::household::{FIRST, HOME, ON_NETWORK, client, hcl};
use super::listeners::{self, Listener};
use super::site::{OPERATOR, Site, eventually};
use super::{lan, table};
use crate::lab::Lab;
use crate::process::is_alive;
use crate::scenario::Context;

const STACKS: [&str; 2] = ["house", "names"];

/// The clients are on m2, so the new workloads are again on another member.
const STANDBY: &str = r#"standby = { every = "1m", failover = "auto", member = "m1" }"#;

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let (lab, _disks) = Lab::up_on_btrfs("net-cable")?;
    lab.set_offline_threshold(20)?;
    let site = Site::on(context, "net-cable", lab)?;
    site.play(|site| {
        let cards = format!(
            "{ON_NETWORK}\n  lan = {{ address = \"10.99.0.54/24\", gateway = \"{OPERATOR}\" }}"
        );
        site.workspace
            .deploy(&(hcl(FIRST, STANDBY) + &client("neighbour", HOME, &cards)))?;
        let addresses = lan::lasting_addresses(site)?;
        let check = |event: &str| {
            table::check(site, event);
            lan::check(site, &addresses, event);
        };
        check("the first apply");
        wait_until_armed(site)?;

        let all = listeners::all(site)?;
        listeners::during(&all, || pull_and_plug(site, &all, check))?;
        site.check(
            "no client has heard an old workload",
            expect_no_overlap(&all),
        );
        // The stateless app got another address while the neighbour's member was away.
        let name = eventually("the name leads to the new workload", || {
            site.app("neighbour")?.sh("nc -w 2 web 80 -e /bin/true")
        });
        site.check("the neighbour finds web", name.map(drop));
        check("the cable's return");

        wait_until_armed(site)?;
        for stack in STACKS {
            site.move_stack(stack, HOME)?;
        }
        check("a move back");
        site.workspace.expect_empty_plan().map(drop)
    })
}

fn wait_until_armed(site: &Site) -> Result<()> {
    for stack in STACKS {
        site.wait_for_status(&format!("stack {stack} would fail over automatically"))?;
    }
    Ok(())
}

fn pull_and_plug(site: &Site, all: &[Listener], check: impl Fn(&str)) -> Result<()> {
    let home = site.lab.member(HOME)?;
    let old = [site.app("dns")?.pid, site.app("broker")?.pid];
    // This is the control: a client that never hears the old workload shows nothing.
    for listener in all {
        eventually(&listener.name, || {
            listener.last_old().context("it hears nothing")
        })?;
    }
    site.note("pulling the cable");
    site.lab.cut(home)?;
    let pulled_at = Instant::now();
    home.wait_listed(&site.observer, "Offline")?;
    eventually("the apps answer from another member", || {
        site.app("flows")?
            .sh("for to in 'mqtt 1883' 'web 80' 'dns 53'; do nc -w 2 $to -e /bin/true; done")
    })?;
    site.note(&format!(
        "all names answer {:.1?} after the pull",
        pulled_at.elapsed()
    ));
    check("a failover");

    ensure!(
        old.into_iter().all(is_alive),
        "an old workload has ended before the cable's return"
    );
    site.note("plugging the cable in");
    site.lab.reconnect(home)?;
    let plugged_at = Instant::now();
    eventually("the old workloads end", || {
        ensure!(!old.into_iter().any(is_alive), "one still runs");
        Ok(())
    })?;
    site.note(&format!(
        "the old workloads have ended {:.1?} after the return",
        plugged_at.elapsed()
    ));
    for Listener {
        name, first_new, ..
    } in all.iter().filter(|one| one.expects_new)
    {
        let at = *eventually(name, || {
            first_new.get().context("the new workload is silent")
        })?;
        let (gap, event) = match at.checked_duration_since(plugged_at) {
            Some(gap) => (gap, "return"),
            None => (at - pulled_at, "pull"),
        };
        site.note(&format!(
            "{name} reaches the new workload {gap:.1?} after the {event}"
        ));
    }
    Ok(())
}

/// Checks that no client has heard an old workload since any client has heard a new one.
fn expect_no_overlap(all: &[Listener]) -> Result<()> {
    let first_new = all.iter().filter_map(|one| one.first_new.get()).min();
    let first_new = *first_new.context("no client has heard a new workload")?;
    let late = Vec::from_iter(all.iter().filter_map(|one| {
        let overlap = one.last_old().as_ref()?.checked_duration_since(first_new)?;
        Some(format!("{} ({overlap:.1?} later)", one.name))
    }));
    ensure!(
        late.is_empty(),
        "these have heard an old workload after a new one: {}",
        late.join(", ")
    );
    Ok(())
}
