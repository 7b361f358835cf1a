//! Sends the body of one response as the body of another request.

use http_body_util::BodyExt as _;
use hyper::body::Incoming;

use super::{ConnectionPool, Failure, UpgradeError, collect, message};
use crate::envelope::Reply;
use crate::error::TransportError;
use crate::request::Request;
use crate::timeout::timeout;

impl ConnectionPool {
    /// Sends a request on a new connection, and returns the body of its response without reading it.
    pub(crate) async fn download<T>(&self, request: &Request<T>) -> Result<Incoming, UpgradeError> {
        let open = async {
            let message = message(request, &self.endpoint).map_err(TransportError::Unwritable)?;
            let mut connection = self.open().await?;
            let answer = connection
                .sender
                .send_request(message)
                .await
                .map_err(TransportError::Broken)?;
            if answer.status().is_success() {
                return Ok(answer.into_body());
            }
            let (reply, _) = collect(answer, connection.peer, request.max_response_size)
                .await
                .map_err(Failure::cause)?;
            Err(UpgradeError::Answered(Box::new(reply)))
        };
        let limit = request.response_timeout;
        timeout(limit, open)
            .await
            .ok_or(TransportError::AnswerTimeout(limit))?
    }

    /// Sends a request with `body` on a new connection. Fails if `body` ends early.
    pub(crate) async fn upload<T>(
        &self,
        request: &Request<T>,
        body: Incoming,
    ) -> Result<Reply, TransportError> {
        let send = async {
            let message = message(request, &self.endpoint).map_err(TransportError::Unwritable)?;
            let mut connection = self.open().await?;
            let body = body.map_err(std::io::Error::other).boxed_unsync();
            let answer = connection
                .sender
                .send_request(message.map(|_| body))
                .await
                .map_err(TransportError::Broken)?;
            let collected = collect(answer, connection.peer, request.max_response_size).await;
            Ok(collected.map_err(Failure::cause)?.0)
        };
        let limit = request.response_timeout;
        timeout(limit, send)
            .await
            .ok_or(TransportError::AnswerTimeout(limit))?
    }
}

impl Failure {
    fn cause(self) -> TransportError {
        let (Self::NotSent(cause) | Self::CutOff(cause) | Self::TimedOut(cause)) = self;
        cause
    }
}
