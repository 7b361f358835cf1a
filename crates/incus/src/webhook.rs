//! Calls webhooks. Their URLs are secrets, so no error contains one.

use http::{HeaderValue, Method, StatusCode};

use crate::error::TransportError;
use crate::image_server::fetch::{FetchRequest, fetch_url};
use crate::image_server::{self, ProxyError};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the receiver is out of reach")]
    Unreachable(#[source] TransportError),
    #[error(transparent)]
    Proxy(ProxyError),
    #[error("the receiver has answered with {0}")]
    Refused(StatusCode),
    #[error("the URL or its redirect is not valid")]
    InvalidUrl,
    #[error("the header {0} is not valid")]
    InvalidHeader(&'static str),
}

pub async fn get(url: &str) -> Result<(), Error> {
    send(&FetchRequest::get(url, 0)).await
}

pub async fn post(
    url: &str,
    headers: &[(&'static str, String)],
    body: String,
) -> Result<(), Error> {
    let mut request = FetchRequest {
        method: Method::POST,
        body: body.into(),
        ..FetchRequest::get(url, 0)
    };
    for (name, value) in headers {
        request.headers.insert(
            *name,
            HeaderValue::from_str(value).map_err(|_| Error::InvalidHeader(name))?,
        );
    }
    send(&request).await
}

async fn send(request: &FetchRequest<'_>) -> Result<(), Error> {
    match fetch_url(request).await {
        Ok(reply) if reply.status.is_success() => Ok(()),
        Ok(reply) => Err(Error::Refused(reply.status)),
        Err(image_server::Error::Unreachable { cause, .. }) => Err(Error::Unreachable(cause)),
        Err(image_server::Error::Proxy { cause, .. }) => Err(Error::Proxy(cause)),
        Err(_) => Err(Error::InvalidUrl),
    }
}
