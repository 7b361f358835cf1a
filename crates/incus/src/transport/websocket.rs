//! Websockets to an endpoint: text messages for events, and binary streams for attached commands.

use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use tokio::time::{Instant, timeout_at};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{self, Message};

use crate::envelope::Reply;
use crate::error::TransportError;
use crate::timeout::timeout;

use super::ConnectionPool;
use super::connect::{Duplex, connect};

/// The failure to open a websocket or an SFTP connection.
pub(crate) enum UpgradeError {
    /// The server sent a plain HTTP response instead of upgrading.
    Answered(Box<Reply>),
    /// The connection failed or broke.
    Lost(TransportError),
}

impl From<TransportError> for UpgradeError {
    fn from(cause: TransportError) -> Self {
        Self::Lost(cause)
    }
}

/// A websocket that receives text messages. Reading from it also answers pings.
pub(crate) struct Messages {
    socket: WebSocketStream<Box<dyn Duplex>>,
    silence: Duration,
    heard: Instant,
}

/// The sending half of a websocket.
pub(crate) struct WebsocketWriter(SplitSink<WebSocketStream<Box<dyn Duplex>>, Message>);

/// The receiving half of a websocket. It has no timeout, because a command may print nothing for a long time.
pub(crate) struct WebsocketReader(SplitStream<WebSocketStream<Box<dyn Duplex>>>);

impl ConnectionPool {
    /// Opens a websocket that counts as lost if it receives nothing for `silence`.
    pub(crate) async fn websocket(
        &self,
        path_and_query: &str,
        silence: Duration,
    ) -> Result<Messages, UpgradeError> {
        let stream = connect(&self.endpoint, &self.trusted).await;
        let stream = stream.map_err(UpgradeError::Lost)?.io;
        let address = format!("ws://{}{path_and_query}", self.endpoint.authority());
        let handshake = tokio_tungstenite::client_async(address, stream);
        match timeout(silence, handshake).await {
            Some(Ok((socket, _))) => Ok(Messages {
                socket,
                silence,
                heard: Instant::now(),
            }),
            Some(Err(tungstenite::Error::Http(answer))) => {
                Err(UpgradeError::Answered(Box::new(refused(*answer))))
            }
            Some(Err(error)) => Err(UpgradeError::Lost(websocket(error))),
            None => Err(UpgradeError::Lost(TransportError::AnswerTimeout(silence))),
        }
    }
}

impl WebsocketWriter {
    pub(crate) async fn send_binary(&mut self, data: Bytes) -> Result<(), TransportError> {
        self.0.send(Message::Binary(data)).await.map_err(websocket)
    }

    pub(crate) async fn send_text(&mut self, text: &str) -> Result<(), TransportError> {
        self.0.send(Message::text(text)).await.map_err(websocket)
    }
}

impl WebsocketReader {
    /// Returns the next binary message, or `None` at the text message with which Incus ends a stream.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, TransportError> {
        loop {
            let message = self.0.next().await.ok_or(TransportError::Closed)?;
            match message.map_err(websocket)? {
                Message::Binary(data) => return Ok(Some(data)),
                Message::Text(_) | Message::Close(_) => return Ok(None),
                Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => {}
            }
        }
    }
}

impl Messages {
    /// Splits the websocket. The connection stays open until both halves are dropped.
    pub(crate) fn split(self) -> (WebsocketWriter, WebsocketReader) {
        let (sink, stream) = self.socket.split();
        (WebsocketWriter(sink), WebsocketReader(stream))
    }

    /// Returns the next text message. Cancel-safe: no message is lost.
    pub(crate) async fn next(&mut self) -> Result<String, TransportError> {
        loop {
            // An unreachable member leaves the connection open but stops sending pings. The timeout counts from the
            // last message, so cancelling this call does not reset it.
            let message = timeout_at(self.heard + self.silence, self.socket.next())
                .await
                .map_err(|_| TransportError::Silent(self.silence))?
                .ok_or(TransportError::Closed)?
                .map_err(websocket)?;
            self.heard = Instant::now();
            match message {
                Message::Text(text) => return Ok(text.as_str().to_owned()),
                Message::Close(_) => return Err(TransportError::Closed),
                // The websocket library answers a ping during the next read. Incus sends events only as text.
                Message::Ping(_) | Message::Pong(_) | Message::Binary(_) | Message::Frame(_) => {}
            }
        }
    }
}

/// Converts a refused websocket handshake to a [`Reply`]. The body may be incomplete.
fn refused(answer: http::Response<Option<Vec<u8>>>) -> Reply {
    let (head, body) = answer.into_parts();
    Reply {
        status: head.status,
        headers: head.headers,
        body: body.unwrap_or_default().into(),
        truncated: false,
        peer: None,
    }
}

fn websocket(error: tungstenite::Error) -> TransportError {
    TransportError::Websocket(Box::new(error))
}
