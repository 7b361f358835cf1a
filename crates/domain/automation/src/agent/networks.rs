//! Chooses the acting agent's tasks for private networks. Each runs at an interval, and whenever its version changes.

use core::time::Duration;

use domain_fleet::observation::Status;
use domain_fleet::view::FleetView;
use domain_workloads::networking::names::{Zone, visible_networks};

use super::order::Task;
use super::schedule::TaskKey;

pub(super) const PROBE_INTERVAL: Duration = Duration::from_secs(60);

/// Returns two tasks for each private network: one syncs its names, and one checks it. They are separate, so that the
/// names never wait for a probe of a dead member.
pub(super) fn tasks(view: &FleetView<'_>) -> Vec<(TaskKey, String, Option<Task>)> {
    let mut tasks = Vec::new();
    for (network, _) in view
        .fleet
        .networks
        .iter()
        .filter(|(_, record)| record.project == view.project)
    {
        let readers = view
            .apps
            .iter()
            .chain(&view.jobs)
            .filter(|(name, _)| visible_networks(view.fleet, name).contains(network));
        let running = readers
            .flat_map(|(_, observation)| &observation.workloads)
            .filter(|one| one.status == Status::Running);
        let starts = Vec::from_iter(running.map(|one| (&one.name, &one.started_at)));
        let version = format!("{:?} {starts:?}", Zone::of(network, view));
        tasks.push((
            TaskKey::Names(network.clone()),
            version,
            Some(Task::SyncNames(network.clone())),
        ));
        let version = format!("{:?}", view.members);
        tasks.push((
            TaskKey::Network(network.clone()),
            version,
            Some(Task::CheckNetwork(network.clone())),
        ));
    }
    tasks
}
