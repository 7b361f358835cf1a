//! Reads Incus's operations and images. `domain_workloads::rollout::waits` uses them to tell what each rollout is
//! waiting for.

use std::collections::BTreeMap;

use domain_fleet::view::FleetView;
use domain_workloads::rollout::waits::{self, Activity, Task, Wait};
use incus::operation::{self, Operation, Progress};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::{clock, image};

/// Returns what each app's rollout is waiting for. Sends two requests, or none if no rollout is running.
pub async fn read(
    cluster: &Cluster,
    view: &FleetView<'_>,
) -> Result<BTreeMap<String, Wait>, Error> {
    let running = waits::running(view);
    if running.is_empty() {
        return Ok(BTreeMap::new());
    }
    let operations = cluster
        .client
        .send(operation::list(&cluster.project))
        .await?;
    let images = image::all(cluster).await?;
    let specs = running.iter().filter_map(|(_, record)| record.spec());
    let activity = Activity {
        tasks: operations
            .iter()
            .filter(|one| one.progress() == Progress::Running)
            .map(|one| (one.id.clone(), task(one)))
            .collect(),
        without_image: specs
            .filter(|spec| image::must_pull(&images, &spec.image))
            .map(|spec| spec.name.clone())
            .collect(),
    };
    Ok(waits::all(view, &activity))
}

fn task(operation: &Operation) -> Task {
    let instance = operation.instances().next().map(str::to_owned);
    Task {
        action: operation.instance_verb().zip(instance),
        since: clock::parse(&operation.created_at),
        progress: operation.progress_text().map(str::to_owned),
    }
}
