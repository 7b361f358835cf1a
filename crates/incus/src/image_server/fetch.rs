//! A small HTTP client for image servers and webhooks. Each request uses a new connection, through a proxy if the environment names
//! one.
//! It limits the time, the response size and the number of redirects.

mod connect;
mod proxy;

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::{
    AUTHORIZATION, HOST, LOCATION, PROXY_AUTHORIZATION, USER_AGENT, WWW_AUTHENTICATE,
};
use http::uri::Authority;
use http::{HeaderMap, Method, Request, Response, StatusCode, Uri};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use tokio::task::JoinSet;

use super::{Error, ProxyError};
use crate::envelope::Reply;
use crate::error::TransportError;
use crate::timeout::timeout;

/// The timeout of a request, including its redirects. A large server's image list has several megabytes.
const ANSWER_LIMIT: Duration = Duration::from_secs(30);

/// The maximum number of redirects, which is enough for registries and mirrors.
const REDIRECTS: usize = 5;

pub(super) const INVALID_URL: &str = "the URL is not a valid http:// or https:// address";

/// A response whose body is not read yet. Dropping it closes the connection.
pub(super) struct OpenResponse {
    pub(super) response: Response<Incoming>,
    _driver: JoinSet<hyper::Result<()>>,
}

/// An HTTP request.
pub(crate) struct FetchRequest<'a> {
    pub(crate) method: Method,
    pub(crate) url: &'a str,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    /// The maximum body size in bytes. A longer body is cut, and `Reply::truncated` is set.
    pub(crate) max_size: usize,
}

impl<'a> FetchRequest<'a> {
    pub(crate) fn get(url: &'a str, most: usize) -> Self {
        Self {
            method: Method::GET,
            url,
            headers: HeaderMap::new(),
            body: Bytes::new(),
            max_size: most,
        }
    }
}

/// Sends a request and follows redirects. An error status is returned as `Ok`.
pub(crate) fn fetch_url<'a>(question: &'a FetchRequest<'a>) -> BoxFuture<'a, Result<Reply, Error>> {
    Box::pin(async move {
        timeout(ANSWER_LIMIT, fetch_whole(question))
            .await
            .unwrap_or_else(|| {
                Err(Error::Unreachable {
                    url: question.url.to_owned(),
                    cause: TransportError::AnswerTimeout(ANSWER_LIMIT),
                })
            })
    })
}

async fn fetch_whole(question: &FetchRequest<'_>) -> Result<Reply, Error> {
    let uri = parse(question.url).ok_or_else(|| Error::unusable(question.url, INVALID_URL))?;
    let open = follow_redirects(question, uri).await?;
    collect(open.response, question.max_size)
        .await
        .map_err(|cause| Error::Unreachable {
            url: question.url.to_owned(),
            cause,
        })
}

/// Sends the request to `uri`. The URL in `question` appears only in errors.
pub(super) async fn follow_redirects(
    question: &FetchRequest<'_>,
    mut uri: Uri,
) -> Result<OpenResponse, Error> {
    let redirected = || Error::Redirected {
        url: question.url.to_owned(),
    };
    let mut headers = question.headers.clone();
    let mut has_left_server = false;
    for _ in 0..=REDIRECTS {
        let mut reply = fetch_once(question, &uri, &headers).await?;
        if has_left_server {
            // Drop `WWW-Authenticate`, so that a redirect target can't choose where the credentials are sent.
            reply.response.headers_mut().remove(WWW_AUTHENTICATE);
        }
        let location = reply.response.headers().get(LOCATION);
        let Some(location) = location.filter(|_| reply.response.status().is_redirection()) else {
            return Ok(reply);
        };
        let next = location.to_str().ok().and_then(|text| follow(&uri, text));
        let next = next.ok_or_else(redirected)?;
        if next.authority() != uri.authority() {
            headers.remove(AUTHORIZATION);
            has_left_server = true;
        }
        uri = next;
    }
    Err(redirected())
}

pub(super) fn parse(url: &str) -> Option<Uri> {
    let uri: Uri = url.parse().ok()?;
    let scheme = uri.scheme_str()?;
    (matches!(scheme, "https" | "http") && uri.host().is_some()).then_some(uri)
}

/// Resolves a `Location` header. Returns `None` if it is unsupported or leads from HTTPS to HTTP.
fn follow(from: &Uri, location: &str) -> Option<Uri> {
    let next = match location.strip_prefix('/') {
        Some(rest) if !rest.starts_with('/') => {
            let (scheme, authority) = (from.scheme_str()?, from.authority()?);
            parse(&format!("{scheme}://{authority}{location}"))?
        }
        _ => parse(location)?,
    };
    let is_downgrade = from.scheme_str() == Some("https") && next.scheme_str() != Some("https");
    (!is_downgrade).then_some(next)
}

async fn fetch_once(
    question: &FetchRequest<'_>,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<OpenResponse, Error> {
    let url = question.url;
    let proxy = proxy::choose(uri, |name| std::env::var(name).ok());
    let proxy = proxy.map_err(|cause| Error::proxy(url, cause))?;
    let stream = connect::open(url, uri, proxy.as_ref()).await?;
    let mut request = Request::builder()
        .method(&question.method)
        .uri(uri.path_and_query().map_or("/", |path| path.as_str()))
        .header(HOST, uri.authority().map_or("", Authority::as_str))
        .header(USER_AGENT, "homelab");
    for (name, value) in headers {
        request = request.header(name, value);
    }
    // For an http:// URL the proxy forwards the request itself, without a tunnel, so it needs the absolute URL.
    let forwarder = proxy.filter(|_| !connect::is_https(uri));
    if let Some(proxy) = &forwarder {
        request = request.uri(uri);
        if let Some(authorization) = &proxy.authorization {
            request = request.header(PROXY_AUTHORIZATION, authorization);
        }
    }
    let answering = connect::send(stream, request, question.body.clone());
    let (response, driver) = answering.await.map_err(|cause| Error::Unreachable {
        url: url.to_owned(),
        cause,
    })?;
    match (forwarder, response.status()) {
        (Some(proxy), status @ StatusCode::PROXY_AUTHENTICATION_REQUIRED) => {
            let variable = proxy.variable;
            Err(Error::proxy(url, ProxyError::Refused { variable, status }))
        }
        _ => Ok(OpenResponse {
            response,
            _driver: driver,
        }),
    }
}

async fn collect(response: Response<Incoming>, most: usize) -> Result<Reply, TransportError> {
    let (head, mut incoming) = response.into_parts();
    let mut body = Vec::new();
    let mut truncated = false;
    while !truncated && let Some(frame) = incoming.frame().await {
        let frame = frame.map_err(TransportError::Broken)?;
        if let Some(data) = frame.data_ref() {
            let room = most - body.len();
            truncated = data.len() > room;
            body.extend_from_slice(&data[..data.len().min(room)]);
        }
    }
    Ok(Reply {
        status: head.status,
        headers: head.headers,
        body: body.into(),
        truncated,
        peer: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_never_leads_from_https_to_http() {
        let from = |url| parse(url).expect("an address");
        let lead = |url, location| follow(&from(url), location).map(|uri| uri.to_string());
        for (url, location, expected) in [
            ("https://a/x", "https://b/y", Some("https://b/y")),
            ("https://a:5/x", "/y?z=1", Some("https://a:5/y?z=1")),
            ("http://a/x", "https://b/y", Some("https://b/y")),
            ("http://a/x", "http://b/", Some("http://b/")),
            ("https://a/x", "http://a/x", None),
            ("https://a/x", "//b/y", None),
            ("https://a/x", "y", None),
            ("https://a/x", "file:///etc/passwd", None),
            ("https://a/x", "", None),
        ] {
            assert_eq!(lead(url, location).as_deref(), expected, "{location}");
        }
    }
}
