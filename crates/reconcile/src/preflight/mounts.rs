//! Asks members whether they have the folders that an app mounts.
//!
//! Incus has no request for this, and checks a folder only when it adds the device to an instance. So the probe creates
//! an empty instance with two disks: the folder, and a path inside it that can't exist. The create request fails and
//! leaves nothing behind. The error names the first disk that Incus didn't find.

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::helper::Helper;
use domain_fleet::observation::Observation;
use domain_spec::app::AppSpec;
use domain_spec::value::issue::Issue;
use domain_workloads::preflight::mounts::{Probe, probes};
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use incus::instance::{self, InstancePost, Source};

use crate::cluster::Cluster;
use crate::error::Error;

/// How many probes run at a time.
const CONCURRENCY: usize = 4;

/// Returns an issue for each mounted folder that a member lacks.
pub(crate) async fn check(
    cluster: &Cluster,
    spec: &AppSpec,
    facts: &Facts,
    observation: &Observation,
) -> Result<Vec<Issue>, Error> {
    let probes = probes(spec, facts, observation).into_iter();
    let answers = stream::iter(probes.map(|probe| run(cluster, probe)).collect::<Vec<_>>());
    let issues: Vec<Option<Issue>> = answers.buffered(CONCURRENCY).try_collect().await?;
    Ok(issues.into_iter().flatten().collect())
}

pub(crate) async fn run(cluster: &Cluster, probe: Probe) -> Result<Option<Issue>, Error> {
    let Cluster {
        client, project, ..
    } = cluster;
    let post = InstancePost {
        description: Helper::Probe.description(&probe.source),
        config: BTreeMap::clone(&probe.config),
        devices: probe.devices.clone(),
        profiles: Some(Vec::new()),
        ..InstancePost::new(&probe.name, Source::Empty)
    };
    let create = instance::create(project, &post);
    let create = probe
        .member
        .iter()
        .fold(create, |request, member| request.target(member));
    match client.finish(create).await.map_err(Error::from) {
        // Incus created the probe instance without checking its disks. Delete the instance, and report no issue.
        Ok(_) => {
            client
                .finish(instance::delete(project, &probe.name))
                .await?;
            Ok(None)
        }
        Err(error) if error.is_unanswered() => Err(error),
        Err(error) => Ok(probe.check_error(&error.describe())),
    }
}
