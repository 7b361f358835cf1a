//! TCP and HTTP probes of the service in an instance. They bypass the Incus API and connect to the instance's address,
//! so they also test the network path. They use plain HTTP only, because the network is assumed to be trusted.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, USER_AGENT};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::error::TransportError;
use crate::transport::{Duplex, UpgradedStream, to_socket};

/// The number of bytes that are kept from the body of an error response.
const BODY_SIZE: usize = 2 << 10;

/// The size limit of a response's headers. It bounds the memory of a probe.
const HEAD_SIZE: usize = 64 << 10;

static IS_CONFINED: AtomicBool = AtomicBool::new(false);

/// Makes each later probe of another machine time out without sending a packet. Tests with a simulated Incus call this,
/// because the real network may answer for their invented addresses.
pub fn confine_to_loopback() {
    IS_CONFINED.store(true, Ordering::Relaxed);
}

/// The response to an HTTP probe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub status: StatusCode,
    /// The first 2 KiB of the body of an error response, or as much as arrived in time. Empty for 2xx and 3xx.
    pub body: String,
}

/// The way to a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Via {
    /// A TCP connection that ends at the service.
    Direct,
    /// A TCP connection to a proxy device that leads to the service.
    Proxy,
    /// The Unix socket of a proxy device that leads to the service.
    Socket(PathBuf),
}

/// Returns the socket addresses of `host:port`, or none if the name can't be resolved.
pub async fn resolve(address: &str) -> Vec<SocketAddr> {
    tokio::net::lookup_host(address)
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// Checks that `address` accepts a TCP connection within `limit`.
pub async fn connect(
    address: SocketAddr,
    via: &Via,
    limit: Duration,
) -> Result<(), TransportError> {
    let until = Instant::now() + limit;
    let mut stream = open(address, via, limit, until).await?;
    if *via == Via::Direct {
        return Ok(());
    }
    // A proxy device accepts every connection. It then closes the connection if the target refuses.
    match timeout_at(until - limit / 4, stream.read_u8()).await {
        Ok(Ok(_)) => return Ok(()),
        Ok(Err(_)) => return Err(TransportError::Connect(ErrorKind::ConnectionRefused.into())),
        Err(_) => {}
    }
    // Either the target waits for its client, or the device still waits for the target. Only a connected device reads
    // our end of the stream, and then closes its own.
    stream.shutdown().await.map_err(TransportError::Connect)?;
    let closed = timeout_at(until, stream.read_u8()).await;
    closed
        .map(drop)
        .map_err(|_| TransportError::ConnectTimeout(limit))
}

/// Sends a GET on a new connection, without following redirects. `limit` covers both connecting and the response.
pub async fn get(
    address: SocketAddr,
    via: &Via,
    path: &str,
    limit: Duration,
) -> Result<Answer, TransportError> {
    let until = Instant::now() + limit;
    let stream = open(address, via, limit, until).await?;
    exchange(stream, address, path, (limit, until)).await
}

/// Like [`get`], on a connection that Incus has made.
pub async fn get_over(
    stream: UpgradedStream,
    address: SocketAddr,
    path: &str,
    limit: Duration,
) -> Result<Answer, TransportError> {
    exchange(
        Box::new(stream),
        address,
        path,
        (limit, Instant::now() + limit),
    )
    .await
}

async fn exchange(
    stream: Box<dyn Duplex>,
    address: SocketAddr,
    path: &str,
    (limit, until): (Duration, Instant),
) -> Result<Answer, TransportError> {
    let request = Request::get(path)
        .header(HOST, address.to_string())
        .header(USER_AGENT, "homelab")
        .body(Empty::<Bytes>::new())
        .map_err(TransportError::Unwritable)?;
    let answering = async {
        let (mut sender, driver) = http1::Builder::new()
            .max_buf_size(HEAD_SIZE)
            .handshake(TokioIo::new(stream))
            .await
            .map_err(TransportError::Broken)?;
        // `driver` runs the HTTP connection. Dropping the `JoinSet` aborts that task and so closes the connection.
        let mut drivers = JoinSet::new();
        drivers.spawn(driver);
        let response = sender
            .send_request(request)
            .await
            .map_err(TransportError::Broken)?;
        Ok((response, sender, drivers))
    };
    let (response, _sender, _drivers) = timeout_at(until, answering)
        .await
        .unwrap_or(Err(TransportError::AnswerTimeout(limit)))?;
    let status = response.status();
    let is_error = !status.is_success() && !status.is_redirection();
    let mut body = Vec::new();
    if is_error {
        // Return the status even if the body fails or times out.
        let _ = timeout_at(until, collect(response, &mut body)).await;
    }
    Ok(Answer {
        status,
        body: String::from_utf8_lossy(&body).into_owned(),
    })
}

async fn open(
    address: SocketAddr,
    via: &Via,
    limit: Duration,
    until: Instant,
) -> Result<Box<dyn Duplex>, TransportError> {
    let connecting = async {
        if let Via::Socket(path) = via {
            return to_socket(path).await;
        }
        if IS_CONFINED.load(Ordering::Relaxed) && !address.ip().is_loopback() {
            return core::future::pending().await;
        }
        let connected = TcpStream::connect(address).await;
        Ok(Box::new(connected.map_err(TransportError::Connect)?) as _)
    };
    timeout_at(until, connecting)
        .await
        .unwrap_or(Err(TransportError::ConnectTimeout(limit)))
}

async fn collect(response: Response<Incoming>, body: &mut Vec<u8>) {
    let mut incoming = response.into_body();
    while let Some(Ok(frame)) = incoming.frame().await {
        if let Some(data) = frame.data_ref() {
            let room = BODY_SIZE - body.len();
            body.extend_from_slice(&data[..data.len().min(room)]);
        }
        if body.len() == BODY_SIZE {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::UnixListener;

    use super::*;

    #[tokio::test]
    async fn a_proxy_device_that_still_waits_for_its_target_is_no_success() {
        for is_connected in [true, false] {
            let folder = tempfile::tempdir().expect("a folder");
            let path = folder.path().join("proxy");
            let proxy = UnixListener::bind(&path).expect("a socket");
            let serving = tokio::spawn(async move {
                let (mut client, _) = proxy.accept().await.expect("a client");
                if !is_connected {
                    core::future::pending::<()>().await;
                }
                client.read_u8().await.expect_err("the end of the stream");
            });
            let address = SocketAddr::from(([192, 0, 2, 7], 80));
            let answer = connect(address, &Via::Socket(path), Duration::from_secs(4)).await;
            serving.abort();
            assert_eq!(answer.is_ok(), is_connected, "{answer:?}");
        }
    }
}
