//! Connections: bytes to a [`Call`], an [`Answer`] to bytes, and the websocket of the events.
//!
//! Before: `server.rs` listens. After: `route.rs`, if the fates of the door have nothing against it.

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

use super::answer::{Answer, Refusal};
use super::call::Call;
use super::event::Filter;
use super::fate::{Asked, Fate, Fates};
use super::{Incus, Machine, route};

/// Where requests come in.
#[derive(Clone)]
pub(super) struct Door {
    pub(super) incus: Arc<Incus>,
    /// Who decides what becomes of them; without fates they are answered.
    pub(super) fates: Option<Arc<dyn Fates>>,
    /// The member whose socket this is. Without one, some member that answers is asked.
    pub(super) member: Option<String>,
    /// The machine whose https port this is. It answers instead of `incus`, because a join replaces its database.
    pub(super) machine: Option<Arc<Machine>>,
}

impl Door {
    async fn route(&self, call: &Call) -> Answer {
        match &self.machine {
            Some(machine) => machine.answer(call).await,
            None => route::answer(&self.incus, call).await,
        }
    }
}

/// A connection that breaks.
#[derive(Debug, thiserror::Error)]
#[error("the connection is cut")]
struct Cut;

/// Takes connections until it is dropped, and they end with it.
pub(super) async fn accept(listener: UnixListener, door: Door) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            // Not by chance: a test that knows the seed knows everything.
            biased;
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else { return };
                connections.spawn(serve(stream, door.clone()));
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

/// Answers the requests of one connection.
pub(super) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    door: Door,
) {
    let service = service_fn(move |request| respond(request, door.clone()));
    let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
    // The client closes its connections as it likes.
    let _ = connection.with_upgrades().await;
}

async fn respond(request: Request<Incoming>, door: Door) -> Result<Response<Full<Bytes>>, Cut> {
    if request.uri().path() == "/1.0/events" {
        return Ok(events(request, door));
    }
    let (head, body) = request.into_parts();
    let answer = match body.collect().await {
        Ok(body) => {
            let call = Call::new(&head.method, &head.uri, head.headers, body.to_bytes());
            // What was heard is done, also if nobody waits for the answer any more.
            tokio::spawn(answer(door, call)).await.map_err(|_| Cut)??
        }
        Err(error) => Refusal::new(400, error.to_string()).answer(),
    };
    Ok(response(answer))
}

/// The answer to a request, if its fate is that there is one.
async fn answer(door: Door, mut call: Call) -> Result<Answer, Cut> {
    if door.machine.as_ref().is_some_and(|one| !one.is_on()) {
        return Err(Cut);
    }
    call.asked.clone_from(&door.member);
    let Some(fates) = door.fates.clone() else {
        return Ok(door.route(&call).await);
    };
    let fate = fates.fate(&Asked(&call));
    let work = async move {
        let answer = door.route(&call).await;
        fates.done(&Asked(&call), answer.status);
        answer
    };
    match fate {
        Fate::Answered => Ok(work.await),
        Fate::Late(time) => {
            let answer = work.await;
            sleep(time).await;
            Ok(answer)
        }
        Fate::Refused(text) => Ok(Refusal::new(400, text).answer()),
        Fate::Unheard => Err(Cut),
        Fate::Unanswered => {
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
        // What cannot stand in a header was in no request either.
        if let Ok(value) = HeaderValue::from_str(&value) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}

/// Becomes a websocket, if that is what was asked for.
fn events(mut request: Request<Incoming>, door: Door) -> Response<Full<Bytes>> {
    let Door { incus, member, .. } = door;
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
    // Whoever listens hears everything from before this answer.
    let heard = incus.events.listen(Filter::of(&call));
    let upgrade = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        // A client that goes away before it is one has nothing to hear.
        if let Ok(upgraded) = upgrade.await {
            let is_cut_off = || {
                member
                    .as_deref()
                    .is_some_and(|one| !incus.state().answers(one))
            };
            heard.tell(TokioIo::new(upgraded), is_cut_off).await;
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
