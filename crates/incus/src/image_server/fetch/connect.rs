//! Connects to an image server, directly or through a proxy, and sends one request.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, PROXY_AUTHORIZATION};
use http::{Request, Response, Uri};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::task::JoinSet;

use super::proxy::Proxy;
use crate::error::TransportError;
use crate::image_server::{Error, ProxyError};
use crate::roots;
use crate::timeout::timeout;

/// The timeout of each step of connecting. A live server needs only milliseconds.
const CONNECT_LIMIT: Duration = Duration::from_secs(5);

/// glibc waits five seconds for each of up to three DNS servers.
const LOOKUP_LIMIT: Duration = Duration::from_secs(16);

pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

type Stream = Box<dyn Duplex>;

pub(super) fn is_https(uri: &Uri) -> bool {
    uri.scheme_str() == Some("https")
}

/// Returns the host, without the brackets of an IPv6 address.
pub(super) fn host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

pub(super) fn port(uri: &Uri) -> u16 {
    uri.port_u16()
        .unwrap_or(if is_https(uri) { 443 } else { 80 })
}

/// Opens a connection for a request to `target`. If `target` is an http:// URL and there is a proxy, the connection
/// ends at the proxy. `url` is used only in error messages.
pub(super) async fn open(url: &str, target: &Uri, proxy: Option<&Proxy>) -> Result<Stream, Error> {
    let unreachable = |cause| Error::Unreachable {
        url: url.to_owned(),
        cause,
    };
    let stream = match proxy {
        None => connect(target).await.map_err(unreachable)?,
        Some(proxy) => connect_via_proxy(proxy, target)
            .await
            .map_err(|cause| Error::proxy(url, cause))?,
    };
    with_timeout(secure(target, stream))
        .await
        .map_err(unreachable)
}

async fn with_timeout<T>(
    step: impl Future<Output = Result<T, TransportError>>,
) -> Result<T, TransportError> {
    let late = Err(TransportError::ConnectTimeout(CONNECT_LIMIT));
    timeout(CONNECT_LIMIT, step).await.unwrap_or(late)
}

async fn connect(uri: &Uri) -> Result<Stream, TransportError> {
    let lookup = lookup_host((host(uri), port(uri)));
    Ok(Box::new(connect_to_any(lookup, TcpStream::connect).await?))
}

/// Tries the addresses in turn. The lookup and each address have a time limit of their own.
async fn connect_to_any<S, F: Future<Output = io::Result<S>>>(
    lookup: impl Future<Output = io::Result<impl IntoIterator<Item = SocketAddr>>>,
    dial: impl Fn(SocketAddr) -> F,
) -> Result<S, TransportError> {
    let late = Err(io::Error::other("no DNS server has answered"));
    let addresses = timeout(LOOKUP_LIMIT, lookup).await.unwrap_or(late);
    let mut result = Err(TransportError::Connect(io::Error::other(
        "the name has no address",
    )));
    for address in addresses.map_err(TransportError::Connect)? {
        result = with_timeout(async { dial(address).await.map_err(TransportError::Connect) }).await;
        if result.is_ok() {
            break;
        }
    }
    result
}

/// Performs the TLS handshake if `uri` is an HTTPS address.
async fn secure(uri: &Uri, stream: Stream) -> Result<Stream, TransportError> {
    if !is_https(uri) {
        return Ok(stream);
    }
    let configuration = roots::configuration().ok_or(TransportError::NoAuthorities)?;
    let stream = roots::handshake(configuration, host(uri), stream).await?;
    Ok(Box::new(stream))
}

/// Connects to the proxy and, for HTTPS, opens a CONNECT tunnel to the target.
async fn connect_via_proxy(proxy: &Proxy, target: &Uri) -> Result<Stream, ProxyError> {
    let unreachable = |cause| ProxyError::Unreachable {
        variable: proxy.variable.clone(),
        cause,
    };
    let stream = connect(&proxy.uri).await.map_err(unreachable)?;
    let stream = with_timeout(secure(&proxy.uri, stream))
        .await
        .map_err(unreachable)?;
    if !is_https(target) {
        return Ok(stream);
    }
    let authority = format!("{}:{}", target.host().unwrap_or_default(), port(target));
    let mut request = Request::connect(&authority).header(HOST, &authority);
    if let Some(authorization) = &proxy.authorization {
        request = request.header(PROXY_AUTHORIZATION, authorization);
    }
    let (response, _driver) = with_timeout(send(stream, request, Bytes::new()))
        .await
        .map_err(unreachable)?;
    if !response.status().is_success() {
        return Err(ProxyError::Refused {
            variable: proxy.variable.clone(),
            status: response.status(),
        });
    }
    let tunnel = hyper::upgrade::on(response).await;
    let tunnel = tunnel.map_err(|error| unreachable(TransportError::Broken(error)))?;
    Ok(Box::new(TokioIo::new(tunnel)))
}

/// Sends a request. Dropping the returned task closes the connection.
pub(super) async fn send(
    stream: Stream,
    request: http::request::Builder,
    body: Bytes,
) -> Result<(Response<Incoming>, JoinSet<hyper::Result<()>>), TransportError> {
    let request = request.body(Full::new(body));
    let request = request.map_err(TransportError::Unwritable)?;
    let handshake = http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(TransportError::Broken)?;
    let mut driver = JoinSet::new();
    driver.spawn(connection.with_upgrades());
    let response = sender.send_request(request).await;
    Ok((response.map_err(TransportError::Broken)?, driver))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_silent_dns_server_and_a_silent_address_only_delay_the_connection() {
        let [silent, alive] = [1, 2].map(|host| SocketAddr::from(([192, 0, 2, host], 443)));
        let lookup = async {
            tokio::time::sleep(Duration::from_secs(10)).await;
            Ok([silent, alive])
        };
        let dial = |address| async move {
            if address == silent {
                std::future::pending::<()>().await;
            }
            Ok(address)
        };
        assert_eq!(connect_to_any(lookup, dial).await.ok(), Some(alive));
    }
}
