//! TCP and HTTP probes of the service in an instance. They bypass the Incus API and connect to the instance's address,
//! so they also test the network path. They use plain HTTP only, because the network is assumed to be trusted.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, USER_AGENT};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::error::TransportError;
use crate::transport::{Duplex, to_socket};

/// The number of bytes that are kept from the body of an error response.
const BODY_SIZE: usize = 2 << 10;

/// The response to an HTTP probe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub status: StatusCode,
    /// The first 2 KiB of the body of an error response, or as much as arrived in time. Empty for 2xx and 3xx.
    pub body: String,
}

/// Checks that `address` accepts a TCP connection within `limit`. `proxy` is the socket of a proxy device that forwards
/// to `address`.
pub async fn connect(
    address: SocketAddr,
    proxy: Option<&Path>,
    limit: Duration,
) -> Result<(), TransportError> {
    let until = Instant::now() + limit;
    let mut stream = open(address, proxy, limit, until).await?;
    // A proxy device accepts every connection, and then closes it if the target refuses.
    if proxy.is_some() && matches!(timeout_at(until, stream.read_u8()).await, Ok(Err(_))) {
        return Err(TransportError::Connect(ErrorKind::ConnectionRefused.into()));
    }
    Ok(())
}

/// Sends a GET on a new connection, without following redirects. `limit` covers both connecting and the response.
pub async fn get(
    address: SocketAddr,
    proxy: Option<&Path>,
    path: &str,
    limit: Duration,
) -> Result<Answer, TransportError> {
    let until = Instant::now() + limit;
    let request = Request::get(path)
        .header(HOST, address.to_string())
        .header(USER_AGENT, "homelab")
        .body(Empty::<Bytes>::new())
        .map_err(TransportError::Unwritable)?;
    let stream = open(address, proxy, limit, until).await?;
    let answering = async {
        let (mut sender, driver) = http1::handshake(TokioIo::new(stream))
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
    proxy: Option<&Path>,
    limit: Duration,
    until: Instant,
) -> Result<Box<dyn Duplex>, TransportError> {
    let connecting = async {
        if let Some(proxy) = proxy {
            return to_socket(proxy).await;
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
