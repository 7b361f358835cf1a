//! Sends one request to Podman's socket. Each has a connection of its own, so Podman may restart between two.

use core::time::Duration;
use std::path::Path;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::header::{CONNECTION, HOST};
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::Value as Json;
use tokio::net::UnixStream;

/// The oldest version of the API that has all our calls.
const BASE: &str = "/v4.0.0/libpod";

/// It covers a stop, and a slow memory card.
const TIMEOUT: Duration = Duration::from_secs(5 * 60);

const MAX_ANSWER_BYTES: usize = 8 << 20;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("{0}")]
    NotFound(String),
    #[error("{0}")]
    Failed(String),
}

pub(super) struct Call {
    method: Method,
    path: String,
    body: Bytes,
    timeout: Duration,
    limit: usize,
}

impl Call {
    pub(super) fn new(method: Method, path: impl Into<String>) -> Self {
        Self {
            method,
            path: path.into(),
            body: Bytes::new(),
            timeout: TIMEOUT,
            limit: MAX_ANSWER_BYTES,
        }
    }

    pub(super) fn get(path: impl Into<String>) -> Self {
        Self::new(Method::GET, path)
    }

    pub(super) fn post(path: impl Into<String>) -> Self {
        Self::new(Method::POST, path)
    }

    pub(super) fn json(self, body: &Json) -> Self {
        self.body(body.to_string().into_bytes())
    }

    pub(super) fn body(self, body: Vec<u8>) -> Self {
        Self {
            body: body.into(),
            ..self
        }
    }

    pub(super) fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Sets the size limit of the answer.
    pub(super) fn limit(self, limit: usize) -> Self {
        Self { limit, ..self }
    }

    pub(super) async fn send(self, socket: &Path) -> Result<Response<Bytes>, Error> {
        let limit = self.timeout;
        let response = match tokio::time::timeout(limit, self.exchange(socket)).await {
            Ok(answer) => {
                answer.map_err(|error| Error::Failed(format!("{}: {error}", socket.display())))?
            }
            Err(_) => {
                return Err(Error::Failed(format!(
                    "no answer within {} seconds",
                    limit.as_secs()
                )));
            }
        };
        let status = response.status();
        // Podman answers 304 if a container has started or stopped already.
        if status.is_success() || status == StatusCode::NOT_MODIFIED {
            return Ok(response);
        }
        let error: Json = serde_json::from_slice(response.body()).unwrap_or_default();
        let message = error["message"]
            .as_str()
            .map_or_else(|| status.to_string(), str::to_owned);
        Err(if status == StatusCode::NOT_FOUND {
            Error::NotFound(message)
        } else {
            Error::Failed(message)
        })
    }

    async fn exchange(
        self,
        socket: &Path,
    ) -> Result<Response<Bytes>, Box<dyn std::error::Error + Send + Sync>> {
        let request = Request::builder()
            .method(self.method)
            .uri(format!("{BASE}/{}", self.path));
        let request = request
            .header(HOST, "podman")
            .header(CONNECTION, "close")
            .body(Full::new(self.body))?;
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(UnixStream::connect(socket).await?))
                .await?;
        let answer = async move {
            let (head, body) = sender.send_request(request).await?.into_parts();
            Ok(Response::from_parts(
                head,
                Limited::new(body, self.limit).collect().await?.to_bytes(),
            ))
        };
        // An error of the connection also reaches the answer.
        tokio::join!(answer, connection).0
    }
}
