//! Notes: profiles of the fleet project that have no revisions. They are changed in place, and the last write wins.

use std::collections::BTreeMap;

use domain_fleet::data::backup::BackupSecrets;
use domain_fleet::store::status::{self, AppStatus};
use domain_fleet::unit::Unit;
use incus::profile::{self, ProfilePut};
use serde::Serialize;

use super::document;
use crate::cluster::Cluster;
use crate::error::Error;

/// Writes a note, and creates its profile if that is missing.
pub(crate) async fn write(
    cluster: &Cluster,
    name: &str,
    key: &str,
    note: &impl Serialize,
) -> Result<(), Error> {
    replace(cluster, name, document::write(key, note)?).await
}

/// Writes a note, and fails if it exists.
pub(crate) async fn create(
    cluster: &Cluster,
    name: &str,
    key: &str,
    note: &impl Serialize,
) -> Result<(), Error> {
    let request = profile::create(
        &cluster.fleet_project,
        name,
        &put(document::write(key, note)?),
    );
    Ok(cluster.client.send(request).await?)
}

fn put(config: BTreeMap<String, String>) -> ProfilePut {
    ProfilePut {
        description: "A note of homelab.".to_owned(),
        config,
        ..ProfilePut::default()
    }
}

pub(crate) async fn write_backup_secrets(
    cluster: &Cluster,
    unit: &Unit,
    secrets: &BackupSecrets,
) -> Result<(), Error> {
    let mut keys = document::write_secrets(&secrets.values);
    keys.extend(document::write(
        BackupSecrets::VERSION_KEY,
        &secrets.version,
    )?);
    super::project::create(cluster).await?;
    replace(cluster, &BackupSecrets::profile_name(unit), keys).await
}

async fn replace(
    cluster: &Cluster,
    name: &str,
    config: BTreeMap<String, String>,
) -> Result<(), Error> {
    let (client, project) = (&cluster.client, &cluster.fleet_project);
    let put = put(config);
    match client.send(profile::replace(project, name, &put)).await {
        Err(error) if error.is_not_found() => {
            Ok(client.send(profile::create(project, name, &put)).await?)
        }
        replaced => Ok(replaced?),
    }
}

/// Deletes a note, if it exists.
pub(crate) async fn delete(cluster: &Cluster, name: &str) -> Result<(), Error> {
    match cluster
        .client
        .send(profile::delete(&cluster.fleet_project, name))
        .await
    {
        Err(error) if !error.is_not_found() => Err(error.into()),
        _ => Ok(()),
    }
}

/// Writes an app's status, or deletes it if `status` is `None`. Ignores errors, as the status is only for display.
pub(crate) async fn status(cluster: &Cluster, app: &str, status: Option<&AppStatus>) {
    let name = status::profile_name(app);
    let _ = match status {
        Some(status) => write(cluster, &name, status::KEY, status).await,
        None => delete(cluster, &name).await,
    };
}
