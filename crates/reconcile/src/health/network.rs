//! The HTTP and TCP health checks, which connect to the workload from the machine that runs the rollout.

use core::time::Duration;
use std::error::Error as _;
use std::net::{Ipv4Addr, SocketAddr};

use domain_fleet::observation::Probe;
use domain_spec::app::secret::{Secrets, redact};
use incus::error::TransportError;
use incus::service::{Answer, Via};

use super::{ProbeRoute, ProbeTarget, inside, quoted, running};
use crate::cluster::Cluster;
use crate::context::dialer::{Dialer, is_unreachable};

/// Sends a GET. 2xx and 3xx are healthy. Redirects are not followed, because they may lead to another server.
pub(super) async fn http(
    cluster: &Cluster,
    dialer: Dialer<'_>,
    target: &ProbeTarget,
    port: u16,
    path: &str,
    limit: Duration,
    secrets: &Secrets,
) -> Option<Probe> {
    let address = match address(cluster, target, port).await? {
        Ok(address) => address,
        Err(why) => return Some(Probe::Unhealthy(why)),
    };
    if target.is_from_inside {
        return inside::check(cluster, (&target.name, address), Some(path), secrets).await;
    }
    let request = format!(
        "GET http://{address}{path} of {}",
        describe_target(target, address, port)
    );
    Some(match dialer.get(address, path, limit).await {
        Ok(answer) => judge(&request, &answer, secrets),
        Err(error) => failure(dialer, &request, &error),
    })
}

pub(super) fn judge(request: &str, answer: &Answer, secrets: &Secrets) -> Probe {
    if answer.status.is_success() || answer.status.is_redirection() {
        return Probe::Healthy;
    }
    // Redact before truncating: `redact` would miss a secret that is cut in half.
    let body = redact(&answer.body, secrets);
    // Collapse a multi-line error page into one line.
    let words: Vec<&str> = body.split_whitespace().collect();
    Probe::Unhealthy(format!(
        "{request} answered {}{}",
        answer.status,
        quoted(&words.join(" "))
    ))
}

/// Checks that the port accepts a TCP connection.
pub(super) async fn tcp(
    cluster: &Cluster,
    dialer: Dialer<'_>,
    target: &ProbeTarget,
    port: u16,
    limit: Duration,
) -> Option<Probe> {
    let address = match address(cluster, target, port).await? {
        Ok(address) => address,
        Err(why) => return Some(Probe::Unhealthy(why)),
    };
    if target.is_from_inside {
        return inside::check(cluster, (&target.name, address), None, &Secrets::default()).await;
    }
    let via = if matches!(target.route, ProbeRoute::Proxied(_)) {
        Via::Proxy
    } else {
        Via::Direct
    };
    Some(match dialer.connect_via(address, via, limit).await {
        Ok(()) => Probe::Healthy,
        Err(error) => {
            let request = format!(
                "connecting to {address} of {}",
                describe_target(target, address, port)
            );
            failure(dialer, &request, &error)
        }
    })
}

/// Returns the address to check, or the reason why the workload has none. Returns `None` if Incus did not answer.
pub(super) async fn address(
    cluster: &Cluster,
    target @ ProbeTarget {
        name, nics, route, ..
    }: &ProbeTarget,
    port: u16,
) -> Option<Result<SocketAddr, String>> {
    let state = match running(cluster, target).await? {
        Ok(state) => state,
        Err(why) => return Some(Err(why)),
    };
    if let Some(address) = target.declared_address {
        return Some(Ok((address, port).into()));
    }
    if nics.attachment.is_some() {
        return Some(Ok((Ipv4Addr::LOCALHOST, port).into()));
    }
    match route {
        ProbeRoute::Forwarded(address) => return address.map(Ok),
        ProbeRoute::Proxied(address) => return Some(Ok(*address)),
        ProbeRoute::Direct | ProbeRoute::NoLease => {}
    }
    let address = state
        .service_address(|name, hwaddr| nics.is_checked(name, hwaddr))
        .map(|address| SocketAddr::new(address, port));
    Some(address.ok_or_else(|| {
        // Incus reports a negative process count for a virtual machine without incus-agent.
        let advice = if state.processes < 0 {
            "; without incus-agent, Incus can't see an address on the LAN, so set `health.address`"
        } else {
            ""
        };
        format!("{name} has no address yet on a network card that Incus gave it{advice}")
    }))
}

/// Names the workload for a message. Adds the check's port if the connection goes to another port, that of a forward or
/// a proxy device.
fn describe_target(target: &ProbeTarget, address: SocketAddr, port: u16) -> String {
    if address.port() == port {
        target.name.clone()
    } else {
        format!("{} (its port {port}, from `health.check`)", target.name)
    }
}

fn failure(dialer: Dialer<'_>, request: &str, error: &TransportError) -> Probe {
    let mut message = describe_error(request, error);
    if matches!(dialer, Dialer::Direct) && is_unreachable(error) {
        message.push_str("; the provider checks from this machine, which may have no route to the workload's network");
    }
    Probe::Unhealthy(message)
}

pub(super) fn describe_error(request: &str, error: &TransportError) -> String {
    let mut message = format!("{request}: {error}");
    let mut cause = error.source();
    while let Some(error) = cause {
        message = format!("{message}: {error}");
        cause = error.source();
    }
    message
}
