//! Downloads a file of any size piece by piece. Errors name only the server, because a URL may hold a token.

use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use http_body_util::BodyExt as _;

use super::Error;
use super::fetch::{self, FetchRequest, OpenResponse};
use crate::error::TransportError;
use crate::timeout::timeout;

/// How long the server may send nothing.
const SILENCE_LIMIT: Duration = Duration::from_secs(60);

/// A running download. Dropping it closes the connection.
pub struct Download {
    server: String,
    open: OpenResponse,
}

impl Download {
    /// Requests `url`, and follows redirects.
    pub async fn start(url: &str) -> Result<Self, Error> {
        let uri =
            fetch::parse(url).ok_or_else(|| Error::unusable("the server", fetch::INVALID_URL))?;
        let server = uri.host().unwrap_or_default().to_owned();
        let request = FetchRequest::get(&server, 0);
        let open = unless_silent(&server, fetch::follow_redirects(&request, uri)).await??;
        match open.response.status() {
            StatusCode::OK => Ok(Self { server, open }),
            status => Err(Error::Refused {
                url: server,
                status: status.as_u16(),
            }),
        }
    }

    /// Returns the next piece, or `None` at the end of the file.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, Error> {
        while let Some(frame) = unless_silent(&self.server, self.open.response.frame()).await? {
            let frame = frame.map_err(|cause| Error::Unreachable {
                url: self.server.clone(),
                cause: TransportError::Broken(cause),
            })?;
            if let Ok(data) = frame.into_data()
                && !data.is_empty()
            {
                return Ok(Some(data));
            }
        }
        Ok(None)
    }
}

async fn unless_silent<T>(server: &str, step: impl Future<Output = T>) -> Result<T, Error> {
    timeout(SILENCE_LIMIT, step)
        .await
        .ok_or_else(|| Error::Unreachable {
            url: server.to_owned(),
            cause: TransportError::AnswerTimeout(SILENCE_LIMIT),
        })
}
