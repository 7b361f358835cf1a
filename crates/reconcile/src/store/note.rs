//! Reads and writes notes: records in the fleet project that have no revision number. They are changed in place, and
//! the last write wins.

use domain_fleet::data::backup::{BackupSecrets, SecretsVersion};
use domain_fleet::store::record::{Keys, Record, decode, encode};
use domain_fleet::store::status::AppStatus;
use domain_fleet::unit::Unit;
use incus::profile::{self, ProfilePut};

use crate::cluster::Cluster;
use crate::error::Error;

/// Reads a note without the rest of the fleet. Fails if it is unreadable.
pub(crate) async fn read<R: Record>(
    cluster: &Cluster,
    subject: &R::Subject,
) -> Result<Option<R>, Error> {
    let name = R::profile_name(subject);
    let keys = match cluster
        .client
        .send(profile::get(&cluster.fleet_project, &name))
        .await
    {
        Err(error) if error.is_not_found() => return Ok(None),
        profile => profile?.config,
    };
    decode(&keys).map(Some).map_err(|reason| {
        Error::refused(format!(
            "the profile `{name}` of the fleet project can't be read: {reason}. Upgrade the provider to the version that wrote it"
        ))
    })
}

/// Writes a note, and creates its profile if that is missing.
pub(crate) async fn write<R: Record>(
    cluster: &Cluster,
    subject: &R::Subject,
    note: &R,
) -> Result<(), Error> {
    replace(cluster, &R::profile_name(subject), encode(note)?).await
}

/// Writes a note, and fails if it exists.
pub(crate) async fn create<R: Record>(
    cluster: &Cluster,
    subject: &R::Subject,
    note: &R,
) -> Result<(), Error> {
    let request = profile::create(
        &cluster.fleet_project,
        &R::profile_name(subject),
        &put(encode(note)?),
    );
    Ok(cluster.client.send(request).await?)
}

fn put(config: Keys) -> ProfilePut {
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
    super::project::create(cluster).await?;
    replace(
        cluster,
        &SecretsVersion::profile_name(unit),
        secrets.encode()?,
    )
    .await
}

async fn replace(cluster: &Cluster, name: &str, config: Keys) -> Result<(), Error> {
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
pub(crate) async fn delete<R: Record>(
    cluster: &Cluster,
    subject: &R::Subject,
) -> Result<(), Error> {
    delete_profile(cluster, &R::profile_name(subject)).await
}

pub(crate) async fn delete_profile(cluster: &Cluster, name: &str) -> Result<(), Error> {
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
    let _ = match status {
        Some(status) => write(cluster, app, status).await,
        None => delete::<AppStatus>(cluster, app).await,
    };
}
