//! Lets Incus validate an app's config and devices before any workload stops, by creating and deleting a temporary
//! profile with those settings.

use domain_fleet::facts::Facts;
use domain_spec::app::AppSpec;
use domain_spec::value::issue::Issue;
use domain_workloads::preflight::dry_run::{DryRun, PREFIX, refused_together};
use incus::profile::{self, ProfilePut};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::Listing;

const BAD_REQUEST: u16 = 400;

/// Returns an issue for each setting that Incus rejects. Skips the check if a running workload has the same settings.
pub(super) async fn run(
    cluster: &Cluster,
    spec: &AppSpec,
    facts: &Facts,
    listing: &Listing,
) -> Result<Vec<Issue>, Error> {
    for leftover in facts
        .profiles
        .keys()
        .filter(|name| name.starts_with(PREFIX))
    {
        delete(cluster, leftover).await;
    }
    let trial = DryRun::of(spec);
    if trial == DryRun::default() || trial.is_already_accepted(spec, facts, &listing.instances) {
        return Ok(Vec::new());
    }
    let name = format!("{PREFIX}{}", spec.name);
    let Some(reason) = refusal(cluster, &name, &trial).await? else {
        return Ok(Vec::new());
    };
    let mut issues = Vec::new();
    for part in trial.parts(spec) {
        if let Some(reason) = refusal(cluster, &name, &part.trial).await? {
            issues.push(part.refusal(&reason));
        }
    }
    if issues.is_empty() {
        issues.push(refused_together(&reason));
    }
    Ok(issues)
}

/// Returns the error message of Incus if it rejects these settings.
async fn refusal(cluster: &Cluster, name: &str, trial: &DryRun) -> Result<Option<String>, Error> {
    let content = ProfilePut {
        description: "homelab checks the settings of an app with this profile, and deletes it."
            .to_owned(),
        config: trial.config.clone(),
        devices: trial.devices.clone(),
    };
    let create = || profile::create(&cluster.project, name, &content);
    let mut created = cluster.client.send(create()).await;
    // A conflict means that another apply of this app has left the profile behind, or is using it right now.
    if created.as_ref().is_err_and(incus::Error::is_conflict) {
        delete(cluster, name).await;
        created = cluster.client.send(create()).await;
    }
    match created {
        Ok(()) => {
            delete(cluster, name).await;
            Ok(None)
        }
        Err(incus::Error::Refused { code, message, .. }) if code == BAD_REQUEST => {
            Ok(Some(message))
        }
        // A 403 means that this client isn't allowed to create profiles, so skip the dry run. A name conflict means
        // that the settings are valid, because Incus validates the settings before it checks the profile's name.
        Err(error) if error.status() == Some(403) || error.is_conflict() => Ok(None),
        Err(error) => {
            delete(cluster, name).await;
            Err(error.into())
        }
    }
}

/// Deletes the profile. Ignores errors, because the next apply deletes leftovers.
async fn delete(cluster: &Cluster, name: &str) {
    let _ = cluster
        .client
        .send(profile::delete(&cluster.project, name))
        .await;
}
