//! Measures how many requests Incus receives per workload when one process applies many apps.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use domain_spec::app::{AppSpec, AppType, Replicas};
use futures_util::stream::{self, StreamExt as _};
use simulator::server::{Fate, FaultInjector, RequestView};
use tokio::time::Instant;

use crate::fixtures::declare;
use crate::process::{apply_to, cluster};
use crate::site::Site;

/// The number of apps that are applied concurrently. It equals OpenTofu's default `-parallelism`.
const AT_A_TIME: usize = 10;

/// The delay added to every response. It imitates the time that a real cluster takes to answer a list request.
const LIST: Duration = Duration::from_millis(20);

/// How long the simulator takes to create or start a container, in milliseconds.
const CHANGE: u64 = 800;

#[derive(Default)]
struct Counter(Mutex<BTreeMap<String, usize>>);

impl FaultInjector for Counter {
    fn fate(&self, asked: &RequestView<'_>) -> Fate {
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *counts.entry(kind(&asked.line())).or_default() += 1;
        Fate::Late(LIST)
    }
}

/// Replaces names and IDs in a request line with `NAME`, as in `GET /1.0/instances/NAME/state`, to group requests.
fn kind(line: &str) -> String {
    let is_name = |part: &&str| {
        let is_ours = ["many-", "app.", "work.", "status."];
        let is_id = part.len() == 36 || part.len() == 64;
        is_id || is_ours.iter().any(|start| part.starts_with(start))
    };
    let line = line.split("project=").next().unwrap_or_default();
    let parts = line
        .split('/')
        .map(|part| if is_name(&part) { "NAME" } else { part });
    parts.collect::<Vec<_>>().join("/")
}

fn spec(name: &str, replicas: u32) -> AppSpec {
    let replicas = Replicas::Count(replicas);
    let mut spec = declare(name, AppType::GenericStateless, replicas, "good");
    spec.health.min_healthy_time = Duration::ZERO;
    spec.health.healthy_deadline = Duration::from_secs(300);
    spec
}

/// Applies all `specs` in one process, and returns the average number of requests per workload.
async fn measure(specs: &[AppSpec], workloads: f64) -> f64 {
    let mut site = Site::start(CHANGE, &["good"]).await;
    let counter = Arc::new(Counter::default());
    let door = site.faulty_socket(counter.clone());
    let (cluster, began) = (cluster(&door), Instant::now());
    let applies = stream::iter(specs).map(|spec| apply_to(&cluster, spec));
    let ended: Vec<_> = applies.buffer_unordered(AT_A_TIME).collect().await;
    assert!(ended.iter().all(Result::is_ok), "{ended:?}");
    let counts = counter.0.lock().unwrap_or_else(PoisonError::into_inner);
    for (kind, count) in counts.iter() {
        eprintln!("{:7.2} {kind}", *count as f64 / workloads);
    }
    let requests = counts.values().sum::<usize>() as f64 / workloads;
    eprintln!("{requests:7.2} for each, {:?}", began.elapsed());
    requests
}

#[test]
fn ninety_new_apps_share_their_lists() {
    crate::with_paused_clock(|| async {
        let specs = (0..90).map(|one| spec(&format!("many-{one}"), 1));
        let requests = measure(&specs.collect::<Vec<AppSpec>>(), 90.0).await;
        assert!(requests <= 35.0, "{requests}");
    });
}

#[test]
fn ninety_new_replicas_are_made_at_the_same_time() {
    crate::with_paused_clock(|| async {
        let requests = measure(&[spec("many", 90)], 90.0).await;
        assert!(requests <= 7.0, "{requests}");
    });
}
