//! Serves HTTP on connections that the caller has accepted, and limits what one visitor can use.

pub(crate) mod host;
pub(crate) mod routes;
pub(crate) mod sender;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http::HeaderValue;
use http::header::CONNECTION;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, BufReader};
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::timeout;

use self::routes::Routes;
use crate::AgentStatus;

const MAX_CONNECTIONS: usize = 64;
const MAX_REQUESTS_PER_CONNECTION: usize = 100;
/// Browsers send the cookies of all ports of a host, so a request can be long.
pub(crate) const MAX_HEADER_BYTES: usize = 16 * 1024;
/// The time in which a visitor must read an answer and send the next request, or send the first one.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The web server of the status page. Its clones share the status and the limits.
#[derive(Clone, Default)]
pub struct Server {
    routes: Arc<Mutex<Routes>>,
    /// Oldest first.
    connections: Arc<Mutex<VecDeque<AbortHandle>>>,
}

impl Server {
    /// Replaces the status. Visitors see it within a second.
    pub fn update(&self, status: AgentStatus) {
        lock(&self.routes).update(status);
    }

    /// Serves one connection in a new task. At the limit, closes the oldest one, so that slow visitors can't block others.
    /// The connection begins with the line of the PROXY protocol.
    pub fn serve(&self, connection: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) {
        let mut connections = lock(&self.connections);
        connections.retain(|task| !task.is_finished());
        if connections.len() >= MAX_CONNECTIONS
            && let Some(oldest) = connections.pop_front()
        {
            oldest.abort();
        }
        let task = tokio::spawn(answer(Arc::clone(&self.routes), connection));
        connections.push_back(task.abort_handle());
    }
}

async fn answer(routes: Arc<Mutex<Routes>>, stream: impl AsyncRead + AsyncWrite + Unpin) {
    let mut stream = BufReader::new(stream);
    if sender::read(&mut stream).await.is_none() {
        return;
    }
    let requests = AtomicUsize::new(0);
    let requested = Notify::new();
    let service = service_fn(|request| {
        requested.notify_one();
        let mut response = lock(&routes).respond(&request);
        if requests.fetch_add(1, Ordering::Relaxed) + 1 >= MAX_REQUESTS_PER_CONNECTION {
            response
                .headers_mut()
                .insert(CONNECTION, HeaderValue::from_static("close"));
        }
        std::future::ready(Ok::<_, Infallible>(response))
    });
    let connection = http1::Builder::new()
        .max_buf_size(MAX_HEADER_BYTES)
        .half_close(true)
        // Without this, hyper may copy the page for each connection.
        .writev(true)
        .serve_connection(TokioIo::new(stream), service);
    let silence = async { while timeout(REQUEST_TIMEOUT, requested.notified()).await.is_ok() {} };
    // An error concerns only this visitor. Logging it would let visitors fill the log.
    tokio::select! {
        _ = connection => {}
        () = silence => {}
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
