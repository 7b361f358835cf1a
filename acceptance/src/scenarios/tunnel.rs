//! Tests applies from a laptop behind one NAT to machines behind another, with the files of the module `fleet`.

mod joins;
mod keys;
pub(crate) mod remote;

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use remote::{HUB, Program, Remote};

use super::{App, expect_serving};
use crate::lab::{VERSION_1, VERSION_2};
use crate::process::wait_until;
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_apply_crosses_two_nats_and_survives_a_restart_of_the_hub",
        proves: "An apply reaches a machine through `homelabctl tunnel` without privileges and a hub from wg-quick, and \
                 survives a restart of the hub. Machines reach neither each other nor an operator.",
        group: "tunnel",
        needs: &[Need::WireGuard],
        seconds: 40,
        tier: Tier::Test,
        run: |context| applies(context, "two-nats", Program::WgQuick, Program::Homelabctl),
    },
    Scenario {
        name: "an_apply_needs_only_wg_quick",
        proves: "With wg-quick on the hub and on the laptop, an apply succeeds and survives a restart of the hub.",
        group: "tunnel",
        needs: &[Need::WireGuard],
        seconds: 40,
        tier: Tier::Soak,
        run: |context| applies(context, "sites-wg", Program::WgQuick, Program::WgQuick),
    },
    Scenario {
        name: "homelabctl_is_the_hub_of_wg_quick",
        proves: "With `homelabctl tunnel` as the hub and wg-quick on the laptop, an apply survives that the hub is killed.",
        group: "tunnel",
        needs: &[Need::WireGuard],
        seconds: 60,
        tier: Tier::Soak,
        run: |context| applies(context, "sites-hub", Program::Homelabctl, Program::WgQuick),
    },
    Scenario {
        name: "an_apply_needs_root_on_neither_hub_nor_laptop",
        proves: "With `homelabctl tunnel` on the hub and on the laptop, an apply survives that the hub is killed.",
        group: "tunnel",
        needs: &[Need::WireGuard],
        seconds: 60,
        tier: Tier::Soak,
        run: |context| {
            applies(
                context,
                "sites-own",
                Program::Homelabctl,
                Program::Homelabctl,
            )
        },
    },
    Scenario {
        name: "the_agent_joins_a_machine_behind_the_tunnel",
        proves: "After an apply through the tunnel, the agent joins a machine that the laptop can't reach. The cluster \
                 uses only the LAN, and repairs an app while the hub is dead.",
        group: "tunnel",
        needs: &[Need::WireGuard, Need::Incus7],
        seconds: 120,
        tier: Tier::Soak,
        run: joins::through_the_agent,
    },
    Scenario {
        name: "tcp_crosses_a_tunnel_both_ways_only_with_the_right_keys",
        proves: "Between a hub and a machine behind NAT, TCP crosses the tunnel from either end, and does not while the \
                 hub has a wrong key for the machine.",
        group: "tunnel",
        needs: &[Need::WireGuard],
        seconds: 10,
        tier: Tier::Soak,
        run: keys::crosses,
    },
];

/// How long the hub is away during its restart.
const OUTAGE: Duration = Duration::from_secs(3);

/// A port on which nothing else listens.
const PORT: u16 = 8080;

fn web(image: &'static str) -> String {
    let app = App {
        more: "  provider = homelab.cluster\n".to_owned(),
        ..App::new("web", 1, image)
    };
    app.hcl().replace("\"30s\"", "\"3m\"")
}

fn applies(context: &Context, slug: &str, hub: Program, laptop: Program) -> Result<()> {
    let mut remote = Remote::with_one_server(context, slug, hub)?;
    let observer = remote.lab.observer();
    remote
        .declare(laptop, &web(VERSION_1))?
        .apply()?
        .succeeded()?;
    expect_serving(&observer, "web", 1, VERSION_1)?;

    let mut apply = remote.declare(laptop, &web(VERSION_2))?.start_apply()?;
    wait_until("the rollout has begun", Duration::from_secs(120), || {
        Ok(observer.workloads("web")?.len() == 2 || apply.has_ended()?)
    })?;
    remote.stop_hub()?;
    thread::sleep(OUTAGE);
    ensure!(
        !apply.has_ended()?,
        "the apply has ended without the hub: {}",
        apply.printed()
    );
    remote.start_hub()?;
    // The second machine is idle, so it would need two minutes to notice the restart by itself.
    expect_operator_reaches(&remote, 1).context("after the restart of the hub")?;
    let applied = apply.wait()?.succeeded().with_context(|| remote.logs())?;
    eprintln!("{slug}: the apply with a restart took {:.0?}", applied.took);
    expect_serving(&observer, "web", 1, VERSION_2)?;

    expect_isolation(&remote)?;
    remote.down()
}

/// Checks that wg-quick on the laptop reaches a machine, which sees the hub's address.
fn expect_operator_reaches(remote: &Remote, machine: usize) -> Result<()> {
    let (sites, address) = (&remote.sites, remote.address(machine)?);
    let crossed = sites
        .laptop
        .tcp_exchange(&sites.machines[machine], address, PORT)?;
    ensure!(crossed.seen_from == HUB, "{crossed:?}");
    Ok(())
}

/// Checks that the hub keeps the machines apart, even if they send and accept every address of the overlay.
fn expect_isolation(remote: &Remote) -> Result<()> {
    let (sites, hub) = (&remote.sites, remote.hub_public_key());
    for machine in &sites.machines {
        machine.run(&[
            "wg",
            "set",
            "wg0",
            "peer",
            hub,
            "allowed-ips",
            "10.100.0.0/24",
        ])?;
    }
    let [first, second] = [&sites.machines[0], &sites.machines[1]];
    expect_operator_reaches(remote, 0)?;
    first.expect_no_tcp(second, remote.address(1)?, PORT)?;
    first.expect_no_tcp(&sites.laptop, remote.wg_quick_address()?, PORT)
}
