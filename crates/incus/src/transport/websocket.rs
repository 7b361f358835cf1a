//! A websocket over the same streams as requests: texts that come, until the end or silence.
//!
//! `event.rs` reads the texts. `exec/attached.rs` splits a websocket, and sends and receives bytes.

use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{self, Message};

use crate::envelope::Reply;
use crate::error::TransportError;

use super::Link;
use super::connect::{Duplex, connect};

/// Why no websocket came about.
pub(crate) enum NoWebsocket {
    /// The server gave a plain answer instead.
    Answered(Reply),
    /// The connection did not come about, or broke.
    Lost(TransportError),
}

/// The texts that come over a websocket. Pings are answered on the way.
pub(crate) struct Messages {
    socket: WebSocketStream<Box<dyn Duplex>>,
    silence: Duration,
    heard: Instant,
}

/// The sending half of a websocket.
pub(crate) struct WebsocketWriter(SplitSink<WebSocketStream<Box<dyn Duplex>>, Message>);

/// The receiving half of a websocket. It may be silent for ever, as a command may be.
pub(crate) struct WebsocketReader(SplitStream<WebSocketStream<Box<dyn Duplex>>>);

impl Link {
    /// Opens a websocket that counts as lost when nothing is heard for so long.
    pub(crate) async fn websocket(
        &self,
        path_and_query: &str,
        silence: Duration,
    ) -> Result<Messages, NoWebsocket> {
        let stream = connect(&self.endpoint, &self.trusted).await;
        let stream = stream.map_err(NoWebsocket::Lost)?.io;
        let address = format!("ws://{}{path_and_query}", self.endpoint.authority());
        let handshake = tokio_tungstenite::client_async(address, stream);
        match timeout(silence, handshake).await {
            Ok(Ok((socket, _))) => Ok(Messages {
                socket,
                silence,
                heard: Instant::now(),
            }),
            Ok(Err(tungstenite::Error::Http(answer))) => {
                Err(NoWebsocket::Answered(refused(*answer)))
            }
            Ok(Err(error)) => Err(NoWebsocket::Lost(websocket(error))),
            Err(_) => Err(NoWebsocket::Lost(TransportError::AnswerTimeout(silence))),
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
    /// The next bytes; `None` at the text message with which Incus ends a stream.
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
    /// Both halves. The connection stays open until both are dropped.
    pub(crate) fn split(self) -> (WebsocketWriter, WebsocketReader) {
        let (sink, stream) = self.socket.split();
        (WebsocketWriter(sink), WebsocketReader(stream))
    }

    /// The next text. Safe to drop: nothing is lost.
    pub(crate) async fn next(&mut self) -> Result<String, TransportError> {
        loop {
            // A member that is cut off leaves the connection open and sends no pings. The time also runs between calls, so
            // short waits add up.
            let message = timeout_at(self.heard + self.silence, self.socket.next())
                .await
                .map_err(|_| TransportError::Silent(self.silence))?
                .ok_or(TransportError::Closed)?
                .map_err(websocket)?;
            self.heard = Instant::now();
            match message {
                Message::Text(text) => return Ok(text.as_str().to_owned()),
                Message::Close(_) => return Err(TransportError::Closed),
                // A ping is answered by the next read; the rest carries nothing for us.
                Message::Ping(_) | Message::Pong(_) | Message::Binary(_) | Message::Frame(_) => {}
            }
        }
    }
}

/// The answer of a server that opens no websocket. Only the beginning of its body is here.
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
