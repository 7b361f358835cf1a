//! Reads the mounts of a virtual machine through incus-agent. `domain_workloads::guest` compares them with the
//! declaration.

use core::time::Duration;

use domain_fleet::observation::Probe;
use domain_spec::app::AppSpec;
use domain_spec::value::issue::Issue;
use domain_workloads::guest::{Expectations, Guest};
use incus::exec::exec_recorded;
use incus::instance::{self, Command};
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::Cluster;

pub(super) const SILENT: &str = "incus-agent in the virtual machine doesn't answer";

const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// How long to wait for incus-agent after the guest has passed its health check.
const START_TIME: Duration = Duration::from_secs(15);

/// Reads the guest's mount table. Returns `None` if Incus did not answer.
async fn read(cluster: &Cluster, workload: &str) -> Option<Guest> {
    let command = Command {
        command: vec!["cat".to_owned(), "/proc/mounts".to_owned()],
        ..Command::default()
    };
    let running = Box::pin(exec_recorded(
        &cluster.client,
        &cluster.project,
        workload,
        &command,
    ));
    match timeout(READ_TIMEOUT, running).await.ok()? {
        Ok(outcome) => Some(Guest::Answers {
            mounts: Some(outcome.stdout).filter(|table| !table.is_empty()),
        }),
        Err(error) => error.is_guest_silent().then_some(Guest::Silent),
    }
}

pub(super) async fn is_silent(cluster: &Cluster, workload: &str) -> bool {
    read(cluster, workload).await == Some(Guest::Silent)
}

/// Reports the guest as healthy if it meets all expectations. Returns `None` if Incus did not answer.
pub(crate) async fn probe(
    cluster: &Cluster,
    workload: &str,
    expected: &Expectations,
) -> Option<Probe> {
    let unmet = expected.unmet_by(&read(cluster, workload).await?);
    Some(
        unmet
            .first()
            .map_or(Probe::Healthy, |one| Probe::Unhealthy(one.reason(workload))),
    )
}

/// Returns a warning for each expectation that the guest of a healthy virtual machine doesn't meet. Returns `None` if
/// Incus did not answer.
pub async fn warnings(
    cluster: &Cluster,
    spec: &AppSpec,
    workload: &str,
    expected: Expectations,
) -> Option<Vec<Issue>> {
    let machine = cluster
        .client
        .send(instance::get(&cluster.project, workload))
        .await
        .ok()?;
    let expected = expected.with_cloud_init(spec, &machine.expanded_devices?);
    if expected.is_empty() {
        return Some(Vec::new());
    }
    let until = Instant::now() + START_TIME;
    loop {
        let unmet = expected.unmet_by(&read(cluster, workload).await?);
        if unmet.is_empty() || Instant::now() >= until {
            return Some(unmet.iter().map(|one| one.issue(workload)).collect());
        }
        sleep(Duration::from_secs(1)).await;
    }
}
