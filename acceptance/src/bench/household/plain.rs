//! The baselines of the household: its own containers and volumes, started and copied through the raw Incus API.

use std::fs;
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::{Value, json};

use crate::bench::median;
use crate::lab::{Lab, POOL};
use crate::scenarios::auto_failover::site::lock;
use crate::scenarios::large_household::site::{POLL, Site, text};

const STARTS_AT_ONCE: usize = 4;
const COPIES_AT_ONCE: usize = 2;
const COPY_ROUNDS: u32 = 3;

/// Lets all containers of a member pass without a lease. Only the member's `nft -i` may change the owned table.
const END_LEASES: &str = "nft delete table bridge homelab && if [ -p /run/homelab-nft ]; then \
    echo 'flush set bridge homelab-owned guarded' >/run/homelab-nft && sleep 1; fi";

/// The unit of the times in `/proc/PID/stat`.
const TICK: Duration = Duration::from_millis(10);

/// The process ids of the members' daemons.
pub(super) struct Daemons(Vec<u64>);

impl Daemons {
    pub(super) fn of(lab: &Lab) -> Result<Daemons> {
        let pids = lab.members().iter().map(|member| {
            let server = member.observer().get("/1.0")?;
            server["environment"]["server_pid"]
                .as_u64()
                .context("the daemon has no pid")
        });
        pids.collect::<Result<_>>().map(Daemons)
    }

    /// Returns the processor time of the daemons, and of the programs that they have run, such as `btrfs`.
    pub(super) fn processor_time(&self) -> Result<Duration> {
        let mut ticks = 0;
        for pid in &self.0 {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
            let (_, fields) = stat.rsplit_once(')').context("a process without a name")?;
            // These are `utime`, `stime`, `cutime` and `cstime`.
            for field in fields.split_whitespace().skip(11).take(4) {
                ticks += field.parse::<u32>()?;
            }
        }
        Ok(TICK * ticks)
    }
}

/// Stops the agents for good, and waits until Incus has finished their requests. Returns the workloads of the units.
pub(super) fn take_over(site: &Site) -> Result<Vec<Value>> {
    let observer = site.lab.observer();
    let workloads = Vec::from_iter(site.workloads(&observer)?.into_values());
    site.ctl(&observer, "hold agent")?.succeeded()?;
    for agent in observer.workloads("agent")? {
        observer.stop(&agent.name)?;
    }
    site.eventually("Incus is idle", POLL, || {
        let operations = observer.get("/1.0/operations")?;
        ensure!(operations["running"].is_null(), "it runs {operations}");
        Ok(())
    })?;
    // An agent may have stopped in the middle of a copy.
    for name in workloads.iter().map(|one| text(&one["name"])) {
        if observer.instance(&name)?["status"] == "Frozen" {
            observer.change_state(&name, &json!({ "action": "unfreeze" }))?;
        }
    }
    Ok(workloads)
}

/// Returns the processor time that Incus needs for a snapshot of each volume, and its refresh on another member.
pub(super) fn copy(site: &Site, workloads: &[Value]) -> Result<Duration> {
    let (observer, daemons) = (site.lab.observer(), Daemons::of(&site.lab)?);
    let volumes = format!("/1.0/storage-pools/{POOL}/volumes/custom");
    let members = site.lab.members();
    let round = |round: u32| {
        let before = daemons.processor_time()?;
        for_each(workloads, COPIES_AT_ONCE, |workload| {
            let (volume, home) = (
                text(&workload["devices"]["data"]["source"]),
                text(&workload["location"]),
            );
            let index = members.iter().position(|member| member.name() == home);
            let standby = members[(index.context("an unknown member")? + 1) % members.len()].name();
            let snapshot = json!({ "name": format!("plain-{round}") });
            observer.post(
                &format!("{volumes}/{volume}/snapshots?target={home}"),
                &snapshot,
            )?;
            let source = json!({ "type": "copy", "pool": POOL, "name": volume, "location": home, "refresh": round > 0 });
            let copy = json!({ "name": format!("plain-{volume}"), "source": source });
            observer.post(&format!("{volumes}?target={standby}"), &copy)
        })?;
        Ok(daemons.processor_time()? - before)
    };
    // The first copy is a full one.
    round(0)?;
    Ok(median((1..=COPY_ROUNDS).map(round).collect::<Result<_>>()?))
}

/// Stops the workloads, and returns how long Incus needs to start them all.
pub(super) fn start(site: &Site, workloads: &[Value]) -> Result<Duration> {
    let observer = site.lab.observer();
    // Without an agent, the lease cuts a container off, and its start would wait for DHCP in vain.
    for_each(workloads, STARTS_AT_ONCE, |workload| {
        let (name, hooks) = (
            text(&workload["name"]),
            text(&workload["config"]["raw.lxc"]),
        );
        let others = Vec::from_iter(hooks.lines().filter(|line| !line.contains("homelab-lease")));
        observer.stop(&name)?;
        observer.set_instance_keys(&name, &json!({ "raw.lxc": others.join("\n") }))
    })?;
    for member in site.lab.members() {
        member.run(&["sh", "-c", END_LEASES], "")?;
    }
    let since = Instant::now();
    for_each(workloads, STARTS_AT_ONCE, |workload| {
        observer.change_state(&text(&workload["name"]), &json!({ "action": "start" }))
    })?;
    let took = since.elapsed();
    for name in workloads.iter().map(|one| text(&one["name"])) {
        let address = observer.instance_address(&name);
        address.context("a start has waited for DHCP, so it is no baseline")?;
    }
    Ok(took)
}

/// Runs `work` for each workload, on that many threads.
fn for_each(
    workloads: &[Value],
    threads: usize,
    work: impl Fn(&Value) -> Result<()> + Sync,
) -> Result<()> {
    let queue = Mutex::new(workloads.iter());
    let worker = || std::iter::from_fn(|| lock(&queue).next()).try_for_each(&work);
    thread::scope(|scope| {
        let workers = Vec::from_iter((0..threads).map(|_| scope.spawn(worker)));
        workers.into_iter().try_for_each(|worker| {
            worker
                .join()
                .map_err(|_| anyhow!("a request has panicked"))?
        })
    })
}
