//! Sends HTTP requests to one endpoint over pooled connections.
//! A failure reports whether the server may have received the request, so that the client can decide on a retry.

mod connect;
mod pipe;
mod sftp;
mod websocket;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use futures_util::future::BoxFuture;
use http::header::{CONTENT_TYPE, HOST};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::time::Instant;

use crate::endpoint::Endpoint;
use crate::envelope::Reply;
use crate::error::TransportError;
use crate::request::{Body, Request};
use crate::timeout::timeout;
use crate::trust::{Peer, TrustState};

use connect::connect;

pub(crate) use connect::{Duplex, to_socket};
pub use sftp::UpgradedStream;
pub(crate) use websocket::{Messages, UpgradeError, WebsocketReader, WebsocketWriter};

/// How long a connection may be idle and still be reused. Incus closes idle connections after 30 seconds.
/// If the client sent a request at that moment, it could not tell whether Incus has executed the request.
const IDLE_LIMIT: Duration = Duration::from_secs(10);

/// The maximum number of idle connections per endpoint.
const IDLE_COUNT: usize = 8;

/// An endpoint with its pool of idle connections.
pub(crate) struct ConnectionPool {
    pub(crate) endpoint: Endpoint,
    trusted: Arc<TrustState>,
    idle: Mutex<Vec<Idle>>,
}

/// The body of a request.
type Outgoing = UnsyncBoxBody<Bytes, std::io::Error>;

struct Connection {
    sender: SendRequest<Outgoing>,
    peer: Option<Peer>,
}

struct Idle {
    connection: Connection,
    since: Instant,
}

/// The failure of a request that got no response.
pub(crate) enum Failure {
    /// The server has not received the request.
    NotSent(TransportError),
    /// The connection broke. The server may have received the request.
    CutOff(TransportError),
    /// The response timed out. The server may have received the request and may still be executing it.
    TimedOut(TransportError),
}

impl ConnectionPool {
    pub(crate) fn new(endpoint: Endpoint, trusted: Arc<TrustState>) -> Self {
        Self {
            endpoint,
            trusted,
            idle: Mutex::default(),
        }
    }

    /// Sends a request and reads the response. Sends nothing if `holds()`, called after connecting, returns false.
    ///
    /// Dropping the future closes the connection, but the server may still execute the request.
    pub(crate) async fn exchange<T>(
        &self,
        request: &Request<T>,
        holds: &(dyn Fn() -> bool + Sync),
    ) -> Result<Reply, Failure> {
        let message = message(request, &self.endpoint)
            .map_err(|error| Failure::NotSent(TransportError::Unwritable(error)))?;
        let exchange = self.send(message, request.max_response_size, &request.sftp, holds);
        let limit = request.response_timeout;
        timeout(limit, exchange)
            .await
            .unwrap_or(Err(Failure::TimedOut(TransportError::AnswerTimeout(limit))))
    }

    fn send<'a>(
        &'a self,
        mut message: http::Request<Outgoing>,
        limit: usize,
        packets: &'a [Bytes],
        holds: &'a (dyn Fn() -> bool + Sync),
    ) -> BoxFuture<'a, Result<Reply, Failure>> {
        Box::pin(async move {
            // The server may have closed an idle connection. If the request was not sent, retry on the next idle
            // connection, and finally on a new one. Give up if the new connection is closed too.
            loop {
                let idle = self.take_idle();
                let is_new = idle.is_none();
                let mut connection = match idle {
                    Some(connection) => connection,
                    None => self.open().await.map_err(Failure::NotSent)?,
                };
                match connection.sender.ready().await {
                    Err(error) if is_new => return Err(not_sent(error)),
                    Err(_) => continue,
                    Ok(()) => {}
                }
                if !holds() {
                    // Close the connection instead of pooling it. While a new connection to the unix socket has sent
                    // nothing, Incus serves no other client of that socket.
                    return Err(Failure::NotSent(TransportError::Withheld));
                }
                match connection.sender.try_send_request(message).await {
                    Ok(answer) if answer.status() == http::StatusCode::SWITCHING_PROTOCOLS => {
                        let exchange = sftp::exchange(answer, packets, limit, connection.peer);
                        return exchange.await.map_err(Failure::CutOff);
                    }
                    Ok(answer) => {
                        let (reply, whole) =
                            collect(answer, connection.peer.clone(), limit).await?;
                        if whole {
                            self.put_idle(connection);
                        }
                        return Ok(reply);
                    }
                    Err(mut error) => match error.take_message() {
                        Some(_) if is_new => return Err(not_sent(error.into_error())),
                        Some(unsent) => message = unsent,
                        None => return Err(cut_off(error.into_error())),
                    },
                }
            }
        })
    }

    /// Opens a new connection and spawns the task that drives it.
    async fn open(&self) -> Result<Connection, TransportError> {
        let stream = connect(&self.endpoint, &self.trusted).await?;
        let (sender, driver) = http1::handshake(TokioIo::new(stream.io))
            .await
            .map_err(TransportError::Broken)?;
        tokio::spawn(async move {
            // Ignore a connection error here, because the request that uses the connection fails with it too.
            let _ = driver.with_upgrades().await;
        });
        Ok(Connection {
            sender,
            peer: stream.peer,
        })
    }

    fn take_idle(&self) -> Option<Connection> {
        let mut idle = self.idle();
        idle.retain(|idle| {
            // Verify the peer again, because the expected cluster may have changed since the handshake.
            let peer = idle.connection.peer.as_ref();
            idle.since.elapsed() < IDLE_LIMIT
                && !idle.connection.sender.is_closed()
                && peer.is_none_or(|peer| self.trusted.check_cluster(&peer.known).is_ok())
        });
        idle.pop().map(|idle| idle.connection)
    }

    fn put_idle(&self, connection: Connection) {
        let mut idle = self.idle();
        if idle.len() < IDLE_COUNT {
            idle.push(Idle {
                connection,
                since: Instant::now(),
            });
        }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Idle>> {
        // Ignore poisoning, because a panic can't leave the list in an invalid state.
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn message<T>(
    request: &Request<T>,
    endpoint: &Endpoint,
) -> Result<http::Request<Outgoing>, http::Error> {
    let whole = |bytes: Bytes| {
        Full::new(bytes)
            .map_err(|never| match never {})
            .boxed_unsync()
    };
    let (kind, body) = match request.body() {
        Body::Empty => (None, whole(Bytes::new())),
        Body::Json(value) => (Some("application/json"), whole(value.to_string().into())),
        Body::Raw(bytes) => (Some("application/octet-stream"), whole(bytes.clone())),
        Body::File(file) => (
            None,
            StreamBody::new(file.chunks().map_ok(Frame::data)).boxed_unsync(),
        ),
    };
    let mut message = http::Request::builder()
        .method(request.method())
        .uri(request.path_and_query())
        .header(HOST, endpoint.authority());
    if let Some(kind) = kind {
        message = message.header(CONTENT_TYPE, kind);
    }
    for (name, value) in &request.headers {
        message = message.header(name, value);
    }
    message.body(body)
}

/// The body size above which the buffer grows to [`OWN_MAPPING`] in one step.
const LARGE_ANSWER: usize = 1 << 20;

/// The buffer size for large responses. The allocator gives such a buffer its own `mmap`, so unused pages cost nothing
/// and freeing returns the memory to the system. Growing a small buffer step by step would fragment the agent's heap.
const OWN_MAPPING: usize = 64 << 20;

/// Reads up to `limit` bytes of a response. Also returns whether the body is complete, since only then can the
/// connection be reused.
async fn collect(
    answer: http::Response<Incoming>,
    peer: Option<Peer>,
    limit: usize,
) -> Result<(Reply, bool), Failure> {
    let (head, mut incoming) = answer.into_parts();
    let mut body = Vec::new();
    let mut truncated = false;
    while !truncated && let Some(frame) = incoming.frame().await {
        let frame = frame.map_err(cut_off)?;
        if let Some(data) = frame.data_ref() {
            let room = limit - body.len();
            if body.len() > LARGE_ANSWER {
                body.reserve(OWN_MAPPING.min(limit).saturating_sub(body.len()));
            }
            truncated = data.len() > room;
            body.extend_from_slice(&data[..data.len().min(room)]);
        }
    }
    let reply = Reply {
        status: head.status,
        headers: head.headers,
        body: body.into(),
        truncated,
        peer,
    };
    Ok((reply, !truncated))
}

fn not_sent(error: hyper::Error) -> Failure {
    Failure::NotSent(TransportError::Broken(error))
}

fn cut_off(error: hyper::Error) -> Failure {
    Failure::CutOff(TransportError::Broken(error))
}
