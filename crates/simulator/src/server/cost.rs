//! The processor time of requests, which all members share as they do in a lab.
//!
//! The figures were measured with Incus 7.0.2 on btrfs, with 39 instances, 72 volumes, 4 bridges and 204 profiles.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::sleep;

use super::call::Call;
use super::state::State;
use super::{Control, Incus, locked};

const CORES: usize = 2;

/// A request gives its core to the next one after this time.
const TIME_SLICE: Duration = Duration::from_millis(50);

/// The work of Incus since a test has last asked.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Work {
    pub processor_time: Duration,
    /// How many custom volumes it has shown with their config and their users.
    pub volumes: usize,
}

pub(super) struct Processor {
    cores: Semaphore,
    /// `None` until a test asks for it.
    work: Mutex<Option<Work>>,
    /// Whether requests wait for their processor time.
    is_slow: AtomicBool,
}

impl Default for Processor {
    fn default() -> Self {
        Self {
            cores: Semaphore::new(CORES),
            work: Mutex::new(None),
            is_slow: AtomicBool::new(false),
        }
    }
}

impl Control {
    /// From now on, each request takes as long as in a lab, and competes with the others.
    pub fn charge_requests(&self) {
        self.take_work();
        self.0.processor.is_slow.store(true, Ordering::Relaxed);
    }

    /// Returns the work since the last call, and counts on.
    pub fn take_work(&self) -> Work {
        locked(&self.0.processor.work)
            .replace(Work::default())
            .unwrap_or_default()
    }
}

/// Waits until the request has had its processor time.
pub(super) async fn charge(incus: &Incus, call: &Call) {
    let Processor {
        cores,
        work,
        is_slow,
    } = &incus.processor;
    if locked(work).is_none() {
        return;
    }
    let cost = of(&incus.state(), call);
    if let Some(work) = &mut *locked(work) {
        work.processor_time += cost.processor_time;
        work.volumes += cost.volumes;
    }
    let mut left = cost.processor_time;
    while is_slow.load(Ordering::Relaxed) && !left.is_zero() {
        let (_core, slice) = (cores.acquire().await, left.min(TIME_SLICE));
        sleep(slice).await;
        left -= slice;
    }
}

fn of(state: &State, call: &Call) -> Work {
    let path = Vec::from_iter(call.path.iter().skip(1).map(String::as_str));
    let (profiles, instances) = (state.profiles.len(), state.instances.len());
    let in_pool = |pool: &str| {
        let volumes = state.volumes.iter();
        volumes
            .filter(|one| !one.is_root() && one.pool == pool)
            .count()
    };
    // Incus searches all profiles and instances for the users of an object.
    let users_of_volume = 50 * profiles + 70 * instances;
    let has = |text: &str| String::from_utf8_lossy(&call.body).contains(text);
    let (microseconds, volumes) = match (call.method.as_str(), &path[..], call.is_recursive()) {
        ("GET", ["storage-pools", pool, "volumes", "custom"], true) => {
            (in_pool(pool) * users_of_volume, in_pool(pool))
        }
        ("GET", ["storage-pools", pool, "volumes", "custom"], false) => (650 * in_pool(pool), 0),
        ("GET", ["storage-pools", _, "volumes", "custom", _], _) => (10_000 + users_of_volume, 1),
        ("GET", ["storage-pools"], true) | ("GET", ["projects", _], _) => (300 * profiles, 0),
        ("GET", ["networks"], true) => (350 * profiles * state.networks.len(), 0),
        ("GET", ["networks", _], _) => (350 * profiles, 0),
        ("GET", ["profiles"], true) if call.project() != "default" => (170 * profiles, 0),
        ("GET", ["instances"], true) => (1_100 * instances, 0),
        ("GET", [_] | ["operations" | "cluster" | "networks" | "profiles", ..], _) => (2_000, 0),
        ("PUT", ["instances", _, "state"], _) if has("\"start\"") => (1_400_000, 0),
        ("POST", ["instances"], _) => (500_000, 0),
        ("POST", ["storage-pools", _, "volumes", "custom"], _) => (160_000, 0),
        ("POST", ["storage-pools", .., "snapshots"], _) => (80_000, 0),
        _ => (12_000, 0),
    };
    Work {
        processor_time: Duration::from_micros(microseconds as u64),
        volumes,
    }
}
