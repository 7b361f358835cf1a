//! Reads the operations and images from which `domain_workloads::rollout::waits` tells what each rollout waits for.

use std::collections::BTreeMap;

use domain_fleet::view::FleetView;
use domain_workloads::rollout::waits::{self, Activity, Task, Wait};
use incus::operation::{self, Operation, Progress};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::{clock, image};

/// Returns the waits by app. Sends two requests, and none if no rollout runs.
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
