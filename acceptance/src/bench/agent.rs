//! Measures the agent: its idle cost, the time to replace a deleted workload, and one pass over 10,000 workloads.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::simulated_agent::SimulatedAgent;
use super::{median, ratio, scale};
use crate::lab::{Lab, Member, POOL, VERSION_1};
use crate::process::{read_number, wait_until};
use crate::proxy::Proxy;
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::{Site, agent};

const MINUTE: Duration = Duration::from_secs(60);

/// The attribute that connects the agents to the proxies of [`count_requests`].
pub(super) const COUNTED: &str = "  socket = \"/var/lib/incus/count.socket\"\n";

const ROUNDS: usize = 5;

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up("bench-agent", 3)?;
    let proxies = count_requests(&lab)?;
    let web = App::new("web", 1, VERSION_1).hcl();
    let site = Site::new(context, lab, &web)?;
    let alone = written_in_a_minute(&site)?;
    site.deploy(&(agent(COUNTED) + &web))?;
    let written = cost(&site, &proxies, "idle agent")?;
    println!(
        "idle cluster         each member writes {written} KiB a minute, {:.2} of {alone} KiB without agents",
        written as f64 / alone as f64
    );
    successor(&site)
}

/// Starts a proxy in front of each member's socket, for agents with [`COUNTED`].
pub(super) fn count_requests(lab: &Lab) -> Result<Vec<Proxy>> {
    let before =
        |member: &Member| Proxy::start(&member.directory().join("count.socket"), &member.socket());
    lab.members().iter().map(before).collect()
}

/// Prints what each agent uses in a minute. Returns the KiB that each member writes in that minute.
pub(super) fn cost(site: &Site, proxies: &[Proxy], what: &str) -> Result<u64> {
    let agents = site.observer.workloads("agent")?;
    let pids: Vec<u32> = agents
        .iter()
        .map(|one| site.observer.pid(&one.name))
        .collect::<Result<_>>()?;
    let before: Vec<Duration> = pids.iter().map(|pid| cpu(*pid)).collect::<Result<_>>()?;
    proxies.iter().for_each(Proxy::clear);
    let written = written_in_a_minute(site)?;
    for (index, agent) in agents.iter().enumerate() {
        let (role, aim) = if agent.name == site.acting()? {
            ("acting", 12)
        } else {
            ("other", 6)
        };
        println!(
            "{what}, {role:8} on {}: {} requests a minute (aim: {aim}), {:.3} % of a core (aim: 1), {:.1} MiB (aim: 20)",
            agent.location,
            proxies[index].seen().len(),
            ratio(cpu(pids[index])? - before[index], MINUTE) * 100.0,
            peak(pids[index])?
        );
    }
    Ok(written)
}

/// Returns the KiB that a daemon writes to disk in one minute, averaged over the members.
fn written_in_a_minute(site: &Site) -> Result<u64> {
    let total = || -> Result<u64> {
        let members = site.lab.members().iter();
        members
            .map(|member| {
                read_number(
                    &format!(
                        "/proc/{}/io",
                        member.observer().get("/1.0")?["environment"]["server_pid"]
                    ),
                    "write_bytes:",
                )
            })
            .sum()
    };
    let before = total()?;
    sleep(MINUTE);
    Ok((total()? - before) / 1024 / 3)
}

fn successor(site: &Site) -> Result<()> {
    let (mut ours, mut by_hand) = (Vec::new(), Vec::new());
    for round in 0..ROUNDS {
        let since = Instant::now();
        site.incus(&format!("launch {VERSION_1} raw --storage {POOL}"))?;
        by_hand.push(since.elapsed());
        site.incus("delete --force raw")?;
        site.incus(&format!("delete --force web-g{round}"))?;
        let since = Instant::now();
        wait_until("the successor runs", MINUTE, || {
            Ok(site.observer.has_process(&format!("web-g{}", round + 1)))
        })?;
        ours.push(since.elapsed());
        site.wait_until_settled()?;
    }
    let (ours, by_hand) = (median(ours), median(by_hand));
    println!(
        "deleted workload     its successor runs after {ours:.2?}, {:.2} of {by_hand:.2?} for `incus launch`",
        ratio(ours, by_hand)
    );
    Ok(())
}

/// Measures one pass of the agent over 10,000 simulated workloads.
pub(super) fn large(context: &Context) -> Result<()> {
    let simulator = scale::ten_thousand(context)?;
    let agent = SimulatedAgent::start(context, &simulator, "bench-agent-large", "")?;
    let pass = || agent.wait_for_pass().and_then(|()| cpu(agent.pid()));
    let before = pass()?;
    let (time, memory) = (pass()? - before, peak(agent.pid())?);
    let reads = agent.proxy.seen().len() - agent.proxy.mutations().len();
    println!(
        "10,000 workloads     a pass takes {time:.0?} of CPU (aim: 300ms), {memory:.0} MiB (aim: 80), {reads} reads (aim: 3)"
    );
    Ok(())
}

/// Returns the CPU time of the main thread, which is the agent's only thread.
fn cpu(pid: u32) -> Result<Duration> {
    read_number(&format!("/proc/{pid}/schedstat"), "").map(Duration::from_nanos)
}

/// Returns the peak memory of a process in MiB.
pub(super) fn peak(pid: u32) -> Result<f64> {
    Ok(read_number(&format!("/proc/{pid}/status"), "VmHWM:")? as f64 / 1024.0)
}
