//! Answers one request, from the binary or from a cache of rendered documents.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use http::header::{self, HeaderName};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::Full;
use jiff::Timestamp;
use tokio::time::Instant;

use super::host;
use crate::{AgentStatus, metrics, page};

/// The time for which a rendered document is served again.
const CACHE_TIME: Duration = Duration::from_secs(1);

pub(crate) const TEXT: &str = "text/plain; charset=utf-8";

/// The headers of every answer.
const HEADERS: [(HeaderName, &str); 4] = [
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::CACHE_CONTROL, "no-store"),
    (header::REFERRER_POLICY, "no-referrer"),
];

/// What is rendered from the status.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Document {
    Page,
    Json,
    Metrics,
}

impl Document {
    pub(crate) fn content_type(self) -> &'static str {
        match self {
            Self::Page => "text/html; charset=utf-8",
            Self::Json => "application/json",
            Self::Metrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }

    pub(crate) fn render(self, status: &AgentStatus, now: Timestamp) -> Option<String> {
        match self {
            Self::Page => page::render(status, now).ok(),
            Self::Json => serde_json::to_string(status).ok(),
            Self::Metrics => metrics::render(status, now).ok(),
        }
    }
}

pub(super) struct Routes {
    status: AgentStatus,
    cache: BTreeMap<Document, (Instant, Bytes)>,
}

impl Default for Routes {
    fn default() -> Self {
        Self {
            status: AgentStatus {
                version: env!("CARGO_PKG_VERSION").to_owned(),
                ..AgentStatus::default()
            },
            cache: BTreeMap::new(),
        }
    }
}

impl Routes {
    pub(super) fn update(&mut self, status: AgentStatus) {
        self.status = status;
    }

    /// Answers `HEAD` like `GET`, because hyper omits the body.
    pub(super) fn respond<B>(&mut self, request: &Request<B>) -> Response<Full<Bytes>> {
        let (method, path) = (request.method(), request.uri().path());
        let host = request.headers().get(header::HOST);
        if !host::is_allowed(
            host.and_then(|host| host.to_str().ok()),
            self.status.hosts.as_deref(),
        ) {
            return response(
                StatusCode::MISDIRECTED_REQUEST,
                TEXT,
                "This host name is not in `status_page.hosts`. Add it there, or use the member's address.\n",
            );
        }
        if !matches!(*method, Method::GET | Method::HEAD) {
            let mut refusal = response(
                StatusCode::METHOD_NOT_ALLOWED,
                TEXT,
                "The status is read-only.\n",
            );
            refusal
                .headers_mut()
                .insert(header::ALLOW, HeaderValue::from_static("GET, HEAD"));
            return refusal;
        }
        match (path, page::asset(path)) {
            ("/", _) => self.document(Document::Page),
            ("/status.json", _) => self.document(Document::Json),
            ("/metrics", _) => self.document(Document::Metrics),
            (_, Some((content_type, body))) => response(StatusCode::OK, content_type, body),
            (_, None) => response(
                StatusCode::NOT_FOUND,
                TEXT,
                "Not found. Try /, /status.json or /metrics.\n",
            ),
        }
    }

    fn document(&mut self, document: Document) -> Response<Full<Bytes>> {
        match self.cached_or_rendered(document) {
            Some(body) => response(StatusCode::OK, document.content_type(), body),
            None => response(
                StatusCode::INTERNAL_SERVER_ERROR,
                TEXT,
                "Rendering the status has failed.\n",
            ),
        }
    }

    fn cached_or_rendered(&mut self, document: Document) -> Option<Bytes> {
        if let Some((rendered_at, body)) = self.cache.get(&document)
            && rendered_at.elapsed() < CACHE_TIME
        {
            return Some(body.clone());
        }
        let text = document.render(&self.status, Timestamp::now())?;
        // Slow visitors keep earlier versions in memory, so the spare capacity is freed.
        let body = Bytes::from(text.into_bytes().into_boxed_slice());
        self.cache.insert(document, (Instant::now(), body.clone()));
        Some(body)
    }
}

fn response(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<Bytes>,
) -> Response<Full<Bytes>> {
    with_headers(
        status,
        HeaderValue::from_static(content_type),
        Full::new(body.into()),
    )
}

pub(crate) fn with_headers<B>(
    status: StatusCode,
    content_type: HeaderValue,
    body: B,
) -> Response<B> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.extend(HEADERS.map(|(name, value)| (name, HeaderValue::from_static(value))));
    headers.insert(header::CONTENT_TYPE, content_type);
    response
}
