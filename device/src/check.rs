//! Checks whether a container is healthy.

use std::io;
use std::net::Ipv4Addr;

use domain_devices::spec::Container;
use domain_spec::app::{CHECK_TIMEOUT, Check};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::podman::Podman;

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
