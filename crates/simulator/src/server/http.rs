//! Serves HTTP connections: parses a [`Call`], applies injected faults, writes the [`Answer`], and upgrades a
//! connection to a websocket or to SFTP.

use std::sync::Arc;

use bytes::Bytes;
use http::header::{CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, UPGRADE};
use http::{HeaderValue, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::UnixListener;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

use super::answer::{Answer, ApiError};
use super::call::Call;
use super::event::Filter;
use super::fate::{Fate, FaultInjector, RequestView};
use super::instance::{requested_key, sftp};
use super::{Incus, Machine, cost, route};

/// One socket or port of the server.
#[derive(Clone)]
pub(super) struct Listener {
    pub(super) incus: Arc<Incus>,
    /// The fault injector. Without one, every request is handled normally.
    pub(super) fates: Option<Arc<dyn FaultInjector>>,
    /// The member that owns this socket. With `None`, requests go to any reachable member.
    pub(super) member: Option<String>,
    /// The simulated machine that listens on this HTTPS port. If set, requests go to the machine and not to `incus`.
    pub(super) machine: Option<Arc<Machine>>,
}

impl Listener {
    async fn route(&self, call: &Call) -> Answer {
        match &self.machine {
            Some(machine) => machine.answer(call).await,
            None => {
                cost::charge(&self.incus, call).await;
                route::answer(&self.incus, call).await
            }
        }
    }
}

/// The error that makes hyper close the connection without a response.
#[derive(Debug, thiserror::Error)]
#[error("the connection is cut")]
struct Cut;

/// Accepts connections. Dropping the future closes all of them.
pub(super) async fn accept(listener: UnixListener, door: Listener) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            // Poll in a fixed order, so that seeded tests are reproducible.
            biased;
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else { return };
                connections.spawn(serve(stream, door.clone()));
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

pub(super) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    door: Listener,
) {
    let service = service_fn(move |request| respond(request, door.clone()));
    let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
    // The client may close the connection at any time.
    let _ = connection.with_upgrades().await;
}

async fn respond(
    mut request: Request<Incoming>,
    door: Listener,
) -> Result<Response<Full<Bytes>>, Cut> {
    if request.uri().path() == "/1.0/events" {
        return Ok(events(request, door));
    }
    let upgrade = hyper::upgrade::on(&mut request);
    let (head, body) = request.into_parts();
    let answer = match body.collect().await {
        Ok(body) => {
            let call = Call::new(&head.method, &head.uri, head.headers, body.to_bytes());
            if let [_, _, name, last] = &call.path[..]
                && last == "sftp"
            {
                let (incus, of) = (Arc::clone(&door.incus), requested_key(&call, name));
                tokio::spawn(async move {
                    // The upgrade fails unless the answer accepts it.
                    let stream = TokioIo::new(upgrade.await.ok()?);
                    sftp::serve(&incus, &of, stream).await.ok()
                });
            }
            // Spawn, so that the request completes even if the client disconnects.
            tokio::spawn(answer(door, call)).await.map_err(|_| Cut)??
        }
        Err(error) => ApiError::new(400, error.to_string()).answer(),
    };
    Ok(response(answer))
}

/// Handles a request according to its [`Fate`]. Returns `Cut` if the connection should break.
async fn answer(door: Listener, mut call: Call) -> Result<Answer, Cut> {
    if door.machine.as_ref().is_some_and(|one| !one.is_on()) {
        return Err(Cut);
    }
    call.asked.clone_from(&door.member);
    let Some(fates) = door.fates.clone() else {
        return Ok(door.route(&call).await);
    };
    let fate = fates.fate(&RequestView(&call));
    let work = async move {
        let answer = door.route(&call).await;
        fates.done(&RequestView(&call), answer.status);
        answer
    };
    match fate {
        Fate::Answered => Ok(work.await),
        Fate::Late(time) => {
            let answer = work.await;
            sleep(time).await;
            Ok(answer)
        }
        Fate::Refused(text) => Ok(ApiError::new(400, text).answer()),
        Fate::RequestLost => Err(Cut),
        Fate::ResponseLost => {
            work.await;
            Err(Cut)
        }
        Fate::Held(time) => {
            tokio::spawn(async move {
                sleep(time).await;
                work.await;
            });
            Err(Cut)
        }
    }
}

fn response(answer: Answer) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(answer.body));
    *response.status_mut() =
        StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    for (name, value) in answer.headers {
        if let Ok(value) = HeaderValue::from_str(&value) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}

/// Upgrades the request to the event websocket. Returns 400 if it is not an upgrade request.
fn events(mut request: Request<Incoming>, door: Listener) -> Response<Full<Bytes>> {
    let Listener { incus, member, .. } = door;
    let Some(key) = request.headers().get(SEC_WEBSOCKET_KEY) else {
        let mut answer = Answer::raw(Bytes::from_static(b"Bad Request\n"));
        answer.status = 400;
        return response(answer);
    };
    let accepted = derive_accept_key(key.as_bytes());
    let call = Call::new(
        request.method(),
        request.uri(),
        request.headers().clone(),
        Bytes::new(),
    );
    // Subscribe before responding, so that the client misses no event after the response.
    let heard = incus.events.listen(Filter::of(&call));
    let upgrade = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        // The upgrade fails if the client has already disconnected.
        if let Ok(upgraded) = upgrade.await {
            let is_cut_off = || {
                member
                    .as_deref()
                    .is_some_and(|one| !incus.state().answers(one))
            };
            heard.forward_to(TokioIo::new(upgraded), is_cut_off).await;
        }
    });
    let mut response = Response::new(Full::default());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
    if let Ok(accepted) = HeaderValue::from_str(&accepted) {
        headers.insert(SEC_WEBSOCKET_ACCEPT, accepted);
    }
    response
}
