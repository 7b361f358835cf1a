//! Looks at the device itself: whether an app can start, and whether a container is healthy.

use std::io;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::path::Path;

use domain::app::spec::{CHECK_TIMEOUT, Check};
use domain::device::pass::{self, Observed};
use domain::device::spec::{AppSpec, Claim, Container};
use domain::service::Transport;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::podman::Podman;

/// Finds all that would fail after the old containers have stopped, and pulls the images.
pub(crate) async fn preflight(
    podman: &Podman,
    app: &str,
    spec: &AppSpec,
    observed: &[Observed],
) -> Result<(), String> {
    let ports = pass::new_ports(app, spec, observed);
    let mut problems = Vec::from_iter(ports.iter().filter_map(|port| bind(port).err()));
    for container in spec.containers.values() {
        for mount in container.mounts.values() {
            problems.extend(
                Path::new(&mount.source)
                    .metadata()
                    .err()
                    .map(|error| format!("the mount {}: {error}", mount.source)),
            );
        }
        problems.extend(podman.pull(&container.image).await.err());
    }
    if !problems.is_empty() {
        return Err(problems.join("; "));
    }
    podman.create_network(app).await?;
    podman.sync_storage().await
}

fn bind(claim: &Claim) -> Result<(), String> {
    let bound = match *claim {
        Claim::Port(port, Transport::Tcp) => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).map(drop)
        }
        Claim::Port(port, Transport::Udp) => {
            UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port)).map(drop)
        }
        Claim::Name(_) => Ok(()),
    };
    bound.map_err(|error| match error.kind() {
        io::ErrorKind::PermissionDenied => {
            format!("only root may open {claim}. Choose a port from 1024 on, or lower net.ipv4.ip_unprivileged_port_start")
        }
        _ => format!("{claim} is not free: {error}"),
    })
}

/// Runs the health check of a running container.
pub(crate) async fn health(podman: &Podman, id: &str, container: &Container) -> Result<(), String> {
    match &container.health.check {
        Check::Exec { command, timeout } => match podman.exec(id, command, *timeout).await? {
            (0, _) => Ok(()),
            (code, output) => Err(format!(
                "the health command has ended with {code}: {output}"
            )),
        },
        Check::Http { port, path } => {
            let published = container.published(*port).unwrap_or(*port);
            match timeout(CHECK_TIMEOUT, http_status(published, path)).await {
                Ok(Ok(200..400)) => Ok(()),
                Ok(Ok(status)) => Err(format!("GET {path} has answered {status}")),
                Ok(Err(error)) => Err(format!("GET {path} has failed: {error}")),
                Err(_) => Err(format!("GET {path} has not answered in time")),
            }
        }
        // A valid spec has neither of the last two.
        Check::Running {} | Check::Tcp { .. } | Check::Image {} | Check::HeartbeatFile { .. } => {
            Ok(())
        }
    }
}

async fn http_status(port: u16, path: &str) -> io::Result<u16> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
    stream
        .write_all(
            format!("GET {path} HTTP/1.1\r\nHost: localhost:{port}\r\nConnection: close\r\n\r\n")
                .as_bytes(),
        )
        .await?;
    let mut start = [0; "HTTP/1.1 200".len()];
    stream.read_exact(&mut start).await?;
    let status = str::from_utf8(&start)
        .ok()
        .and_then(|start| start.strip_prefix("HTTP/")?.split_once(' ')?.1.parse().ok());
    status.ok_or_else(|| io::Error::other("the answer is not HTTP"))
}
