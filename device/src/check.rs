//! Checks whether a container is healthy.

use std::error::Error;
use std::net::Ipv4Addr;

use bytes::Bytes;
use domain_devices::spec::Container;
use domain_spec::app::{CHECK_TIMEOUT, Check};
use http_body_util::Empty;
use hyper::Request;
use hyper::client::conn::http1;
use hyper::header::{CONNECTION, HOST};
use hyper_util::rt::TokioIo;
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

async fn http_status(port: u16, path: &str) -> Result<u16, Box<dyn Error + Send + Sync>> {
    let request = Request::get(path)
        .header(HOST, format!("localhost:{port}"))
        .header(CONNECTION, "close")
        .body(Empty::<Bytes>::new())?;
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // Dropping the answer closes the connection, so its body is never read.
    let status = async move { Ok(sender.send_request(request).await?.status().as_u16()) };
    tokio::join!(status, connection).0
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// Returns the status that a check reads from a server which sends `answer`, and never closes the connection.
    async fn status_of(answer: &str) -> Option<u16> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.expect("a listener");
        let port = listener.local_addr().expect("an address").port();
        let serve = async {
            let (mut stream, _) = listener.accept().await.expect("a connection");
            stream.read_exact(&mut [0; 4]).await.expect("a request");
            stream.write_all(answer.as_bytes()).await.expect("a write");
            stream
        };
        let check = timeout(CHECK_TIMEOUT, http_status(port, "/health?full=1"));
        tokio::join!(check, serve).0.expect("no time-out").ok()
    }

    #[tokio::test]
    async fn a_check_reads_the_final_status_and_waits_for_no_body() {
        for (answer, status) in [
            ("HTTP/1.0 200 OK\r\n\r\nendless", Some(200)),
            (
                "HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 503 Busy\r\n\r\n",
                Some(503),
            ),
            ("SSH-2.0-OpenSSH_9.2\r\n", None),
        ] {
            assert_eq!(status_of(answer).await, status, "{answer}");
        }
    }
}
