//! Compares the time of a blue-green rollout, minus its health trials, with the same steps as direct Incus API calls.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::json;

use super::{median, ratio};
use crate::lab::{Lab, POOL, VERSION_1, VERSION_2};
use crate::observer::Observer;
use crate::scenario::Context;
use crate::scenarios::App;

/// The number of timed rollouts, which alternate between two images. It is odd, so the median is a measured value.
const ROUNDS: usize = 5;
const REPLICAS: u32 = 2;
/// How long each new workload must stay healthy. Replicas are replaced in turn, so a rollout waits once per replica.
const MIN_HEALTHY_TIME: Duration = Duration::from_secs(2);

pub(super) fn run(context: &Context, lab: &Lab) -> Result<()> {
    let observer = lab.observer();
    let workspace = context.workspace_on(lab, "bench-rollout", "bench-rollout")?;
    let hcl = |image| App::new("bench", REPLICAS, image).hcl();
    workspace.deploy(&hcl(VERSION_1))?;
    for old in 0..REPLICAS {
        create_and_start(&observer, &raw(old, 0), VERSION_1)?;
    }
    let (mut ours, mut by_hand, mut floor) = (Vec::new(), Vec::new(), Vec::new());
    for round in 1..=ROUNDS {
        let image = if round % 2 == 1 { VERSION_2 } else { VERSION_1 };
        workspace.main(&hcl(image))?;
        ours.push(
            workspace
                .apply()?
                .succeeded()?
                .took
                .saturating_sub(MIN_HEALTHY_TIME * REPLICAS),
        );
        floor.push(workspace.expect_empty_plan()?.took);
        let since = Instant::now();
        for replica in 0..REPLICAS {
            create_and_start(&observer, &raw(replica, round), image)?;
            stop_and_delete(&observer, &raw(replica, round - 1))?;
        }
        by_hand.push(since.elapsed());
    }
    workspace.destroy()?.succeeded()?;
    for replica in 0..REPLICAS {
        stop_and_delete(&observer, &raw(replica, ROUNDS))?;
    }
    let left = observer.instances("default")?;
    ensure!(left.is_empty(), "instances are left: {left:?}");
    let [ours, by_hand, floor] = [ours, by_hand, floor].map(median);
    println!(
        "blue-green rollout   {:.0} ms without its waiting, {:.2} of {:.0} ms for the same steps by raw API (aim: at most \
         1.15); {:.2} without the {:.0} ms of an empty plan",
        ours.as_secs_f64() * 1e3,
        ratio(ours, by_hand),
        by_hand.as_secs_f64() * 1e3,
        ratio(ours.saturating_sub(floor), by_hand),
        floor.as_secs_f64() * 1e3
    );
    Ok(())
}

fn raw(replica: u32, round: usize) -> String {
    format!("raw-{replica}-g{round}")
}

fn create_and_start(observer: &Observer, name: &str, image: &str) -> Result<()> {
    let instance = json!({
        "name": name, "type": "container", "source": { "type": "image", "alias": image },
        "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
    });
    observer.post("/1.0/instances", &instance)?;
    let start = json!({ "action": "start", "timeout": 30 });
    observer.change_state(name, &start)
}

fn stop_and_delete(observer: &Observer, name: &str) -> Result<()> {
    let stop = json!({ "action": "stop", "timeout": 30 });
    observer.change_state(name, &stop)?;
    observer.remove(&format!("/1.0/instances/{name}"))
}
