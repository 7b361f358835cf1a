//! Tests the faults and changes that must cause no failover and leave no app cut off.

use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::clients::LAN;
use super::fleet::{self, AFTER_AGENT, ALL, AUTO, DB, HOME, MANUAL};
use super::site::Site;
use crate::scenario::Context;
use crate::scenarios::agent::site::{agent, quick_agent};
use crate::scenarios::moves::database::now;

/// Twice the time of a lease.
const TWO_LEASES: Duration = Duration::from_secs(30);

const OVERLOAD: Duration = Duration::from_secs(600);
const BUSY_THREADS_PER_CORE: usize = 8;

type Fault = fn(&Site) -> Result<()>;

pub(super) fn passing_faults(context: &Context) -> Result<()> {
    let faults: [(&str, Fault); 4] = [
        ("an upgrade of the agents", replace_agents),
        ("a reboot of the switch", reboot_switch),
        ("the death of incusd", kill_daemon),
        ("a power cut of the site", black_out),
    ];
    survive(context, "auto-steady", &faults)
}

pub(super) fn overload(context: &Context) -> Result<()> {
    survive(context, "auto-load", &[("an overload", keep_cores_busy)])
}

fn survive(context: &Context, name: &str, faults: &[(&'static str, Fault)]) -> Result<()> {
    Site::up(context, name, ALL)?.run(&fleet::whole(), |site| {
        let before = site.checkpoint()?;
        for (name, fault) in faults {
            site.journal.note(&format!("Next is {name}."));
            let since = now();
            fault(site)
                .and_then(|()| site.expect_no_failover(&before))
                .context(*name)?;
            let pause = site.with_writes(DB, |writes| writes.longest_pause_after(since));
            site.journal.note(&format!(
                "In {name}, db has paused for at most {pause:.1?}."
            ));
        }
        Ok(())
    })
}

fn replace_agents(site: &Site) -> Result<()> {
    let other = agent("  health = { min_healthy_time = \"3s\" }\n");
    expect_new_agents(site, || {
        site.apply(&fleet::whole().replace(&quick_agent(), &other))
    })
}

pub(super) fn expect_new_agents(site: &Site, change: impl FnOnce() -> Result<()>) -> Result<()> {
    let old = site.observer().workloads("agent")?;
    change()?;
    let new = site.observer().workloads("agent")?;
    ensure!(
        new.iter()
            .all(|agent| old.iter().all(|other| other.name != agent.name)),
        "the apply has not replaced all agents: {new:?}"
    );
    Ok(())
}

/// The port of the database's member returns last, so the others have a majority without it for a moment.
fn reboot_switch(site: &Site) -> Result<()> {
    let members = site.lab.members();
    members
        .iter()
        .try_for_each(|member| site.pull_cable(member).map(drop))?;
    sleep(Duration::from_secs(40));
    members
        .iter()
        .filter(|member| member.name() != HOME)
        .try_for_each(|member| site.plug_cable(member))?;
    sleep(Duration::from_secs(4));
    site.plug_cable(site.lab.member(HOME)?)
}

fn kill_daemon(site: &Site) -> Result<()> {
    let home = site.lab.member(HOME)?;
    home.kill_daemon()?;
    home.wait_listed(&site.observer(), "Offline")?;
    // A failover would be over by then.
    sleep(2 * TWO_LEASES);
    site.wait_for_answers(now())
        .context("while incusd is dead")?;
    home.start()
}

fn black_out(site: &Site) -> Result<()> {
    let members = Vec::from_iter(site.lab.members());
    site.cut_power(&members)?;
    sleep(TWO_LEASES);
    site.restore_power(&members)
}

fn keep_cores_busy(_: &Site) -> Result<()> {
    let (since, cores) = (Instant::now(), thread::available_parallelism()?.get());
    thread::scope(|scope| {
        for _ in 0..cores * BUSY_THREADS_PER_CORE {
            scope.spawn(|| {
                while since.elapsed() < OVERLOAD {
                    std::hint::spin_loop();
                }
            });
        }
    });
    Ok(())
}

pub(super) fn turned_off(context: &Context) -> Result<()> {
    Site::up(context, "auto-off", &[DB])?.run(&fleet::small(AUTO), |site| {
        site.checkpoint()?;
        ensure!(is_guarded(site)?, "{HOME} doesn't guard db");
        site.apply(&fleet::small(MANUAL))?;
        site.eventually("db has no guard", || {
            ensure!(!is_guarded(site)?, "{HOME} still guards it");
            Ok(())
        })?;
        expect_undisturbed(site, LAN).context("without the automatic failover")?;

        site.apply(&fleet::small(AUTO))?;
        site.checkpoint()?;
        site.apply(&fleet::db(AUTO).replace(AFTER_AGENT, ""))?;
        ensure!(
            site.observer().workloads("agent")?.is_empty(),
            "an agent is left"
        );
        // Only agents answer for the address on the LAN.
        expect_undisturbed(site, HOME).context("without the agents")
    })
}

/// Whether the kernel of [`HOME`] has the MAC address of [`DB`] in the table of the leases.
pub(super) fn is_guarded(site: &Site) -> Result<bool> {
    let instance = site.observer().instance(&site.workload(DB)?.name)?;
    let mac = instance["config"]["volatile.eth0.hwaddr"].as_str();
    let mac = mac
        .or(instance["expanded_devices"]["eth0"]["hwaddr"].as_str())
        .context("db has no MAC address")?;
    let script = "nft list set bridge homelab guarded 2>/dev/null || true";
    Ok(site
        .lab
        .member(HOME)?
        .run(&["sh", "-c", script], "")?
        .contains(mac))
}

/// Checks that [`DB`] answers a client after any lease would have ended, has never restarted, and has all its writes.
pub(super) fn expect_undisturbed(site: &Site, client: &str) -> Result<()> {
    sleep(TWO_LEASES);
    let since = now();
    let waited = site.wait_for_write(DB, client, since)? - since;
    ensure!(
        waited < TWO_LEASES / 2,
        "db has answered only after {waited:.1?}"
    );
    site.with_writes(DB, |writes| {
        ensure!(
            writes.servers().len() == 1,
            "db has restarted: {:?}",
            writes.servers()
        );
        Ok(())
    })?;
    site.expect_rows(DB, HOME, Duration::MAX).map(drop)
}
