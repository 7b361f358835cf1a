//! Answers one request to the console. Only the sign-in page and its files come from here; all else comes from the gate.

use std::io;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use futures_util::stream;
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::time::timeout;

use super::{Front, Visitor};
use crate::console::{Call, MAX_BODY_BYTES};
use crate::page;
use crate::server::routes::{TEXT, with_headers};
use crate::server::{REQUEST_TIMEOUT, host, lock};

type Body = UnsyncBoxBody<Bytes, io::Error>;

/// The status and the message of a request that doesn't reach the gate.
type Refusal = (StatusCode, &'static str);

impl Front {
    pub(super) async fn respond(
        &self,
        request: Request<Incoming>,
        visitor: &Visitor,
    ) -> Response<Body> {
        let routed = self.route(request, visitor).await;
        routed.unwrap_or_else(|(status, message)| whole(status, TEXT, message))
    }

    async fn route(
        &self,
        request: Request<Incoming>,
        visitor: &Visitor,
    ) -> Result<Response<Body>, Refusal> {
        let (parts, body) = request.into_parts();
        let text = |name: &str| {
            parts
                .headers
                .get(name)
                .and_then(|value| value.to_str().ok())
        };
        if !host::is_allowed(text("host"), Some(&lock(&self.0.hosts))) {
            return Err((
                StatusCode::MISDIRECTED_REQUEST,
                "This host name is not in `console.hosts`. Add it there, or use the member's address.",
            ));
        }
        let (method, path) = (&parts.method, parts.uri.path());
        if let (&Method::GET | &Method::HEAD, Some((content_type, body))) =
            (method, page::console_asset(path))
        {
            return Ok(whole(StatusCode::OK, content_type, body));
        }
        // A foreign page has no key, and gets no CORS headers either. Unlike `Origin`, this header survives a proxy.
        if text("sec-fetch-site").is_some_and(|site| !["same-origin", "none"].contains(&site)) {
            return Err((
                StatusCode::FORBIDDEN,
                "The console answers no page of another origin.",
            ));
        }
        let key =
            text(header::AUTHORIZATION.as_str()).and_then(|value| value.strip_prefix("Bearer "));
        let with_key = |body: String| {
            let key = key.ok_or((
                StatusCode::UNAUTHORIZED,
                "This request needs a key. `homelabctl console link NAME` creates one.",
            ))?;
            Ok(Call::Request {
                key: key.to_owned(),
                body,
            })
        };
        let is_json = text(header::CONTENT_TYPE.as_str())
            .is_some_and(|one| one.starts_with("application/json"));
        let call = match (method, path) {
            (&Method::GET, "/metrics") => with_key(r#""metrics""#.to_owned())?,
            (&Method::GET, "/status.json") => with_key(r#""json""#.to_owned())?,
            (&Method::POST, "/api" | "/sign-in") if !is_json => {
                return Err((StatusCode::UNSUPPORTED_MEDIA_TYPE, "Send JSON."));
            }
            (&Method::POST, "/api") => with_key(read(body).await?)?,
            (&Method::POST, "/sign-in") => Call::SignIn {
                code: serde_json::from_str(&read(body).await?).unwrap_or_default(),
            },
            _ => return Err((StatusCode::NOT_FOUND, "Not found.")),
        };
        let answer = self.call(&call).await;
        let (status, content_type, body) = answer.map_err(|_| {
            (
                StatusCode::SERVICE_UNAVAILABLE,
                "The console is restarting. Try again in a moment.",
            )
        })?;
        visitor
            .has_key
            .fetch_or(status.is_success(), Ordering::Relaxed);
        Ok(with_headers(status, content_type, streamed(body)))
    }
}

async fn read(body: Incoming) -> Result<String, Refusal> {
    let collected = timeout(
        REQUEST_TIMEOUT,
        Limited::new(body, MAX_BODY_BYTES).collect(),
    )
    .await;
    let bytes = collected
        .ok()
        .and_then(Result::ok)
        .map(|all| all.to_bytes());
    let text = bytes.and_then(|bytes| String::from_utf8(bytes.into()).ok());
    text.ok_or((
        StatusCode::BAD_REQUEST,
        "The request must be UTF-8 text of at most 16 KiB.",
    ))
}

fn whole(status: StatusCode, content_type: &'static str, text: &'static str) -> Response<Body> {
    let body = Full::from(text).map_err(|never| match never {});
    with_headers(
        status,
        HeaderValue::from_static(content_type),
        body.boxed_unsync(),
    )
}

fn streamed(reader: impl AsyncRead + Send + Unpin + 'static) -> Body {
    let chunks = stream::try_unfold(reader, |mut reader| async {
        let mut chunk = Vec::with_capacity(MAX_BODY_BYTES);
        let count = reader.read_buf(&mut chunk).await?;
        Ok((count > 0).then(|| (Frame::data(chunk.into()), reader)))
    });
    StreamBody::new(chunks).boxed_unsync()
}
