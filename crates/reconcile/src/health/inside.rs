//! The HTTP and TCP checks for which Incus connects from inside a workload. They are needed because the provider and
//! the agents may have no route to a workload that is isolated, on the LAN or behind a VPN.

use std::net::SocketAddr;

use domain_fleet::observation::Probe;
use domain_spec::app::CHECK_TIMEOUT;
use domain_spec::app::secret::Secrets;
use incus::{UpgradedStream, port_forward, service};
use tokio::time::timeout;

use super::network::{describe_error, judge};
use crate::cluster::Cluster;

/// Sends a GET for `path`. If `path` is `None`, only connects. Returns `None` if Incus did not answer.
pub(super) async fn check(
    cluster: &Cluster,
    (workload, address): (&str, SocketAddr),
    path: Option<&str>,
    secrets: &Secrets,
) -> Option<Probe> {
    let stream = match connect(cluster, workload, address).await? {
        Ok(stream) => stream,
        Err(why) => return Some(Probe::Unhealthy(why)),
    };
    let Some(path) = path else {
        return Some(Probe::Healthy);
    };
    let request = format!("GET http://{address}{path} of {workload}");
    let answer = service::get_over(stream, address, path, CHECK_TIMEOUT).await;
    Some(match answer {
        Ok(answer) => judge(&request, &answer, secrets),
        Err(error) => Probe::Unhealthy(describe_error(&request, &error)),
    })
}

/// Returns a connection, or why the workload accepts none. Returns `None` if Incus did not answer.
pub(super) async fn connect(
    cluster: &Cluster,
    workload: &str,
    address: SocketAddr,
) -> Option<Result<UpgradedStream, String>> {
    let request = port_forward::connect_to(&cluster.project, workload, address);
    let opening = Box::pin(cluster.client.open_stream(request));
    match timeout(CHECK_TIMEOUT, opening).await.ok()? {
        Ok(stream) => Some(Ok(stream)),
        Err(error) => {
            error.status()?;
            // Strip the prefixes that Incus's own programs add to the cause.
            let text = error.to_string();
            Some(Err(match text.split_once("dial tcp ") {
                Some((_, cause)) => format!("connecting to {cause}"),
                None => text,
            }))
        }
    }
}
