//! Reads LXC's own log of an instance, which contains start errors and the exit code.

use domain_spec::app::Kind;
use domain_spec::app::oci::exit::{self, ExitCode};
use incus::instance;

use crate::cluster::Cluster;
use crate::error::Error;

/// Returns the log of a start that was just tried. It is empty if Incus has refused the start.
pub(crate) async fn of_start(cluster: &Cluster, name: &str, kind: Kind) -> Result<String, Error> {
    read(cluster, name, kind.start_log()).await
}

/// Returns the log of a container's last run, however long ago that began.
pub(crate) async fn of_last_run(cluster: &Cluster, name: &str) -> Result<String, Error> {
    let log = of_start(cluster, name, Kind::Container).await?;
    if exit::has_expired(&log) {
        return read(cluster, name, exit::LINKED_LOG).await;
    }
    Ok(log)
}

pub(crate) async fn exit_code(cluster: &Cluster, name: &str) -> Result<Option<ExitCode>, Error> {
    Ok(ExitCode::from_log(
        &Box::pin(of_last_run(cluster, name)).await?,
    ))
}

async fn read(cluster: &Cluster, name: &str, file: &str) -> Result<String, Error> {
    let request = instance::log_file(&cluster.project, name, file);
    match cluster.client.send(request).await {
        Err(error) if error.is_not_found() => Ok(String::new()),
        log => Ok(log?),
    }
}
