//! A minimal websocket client for the event stream of Incus. It doesn't answer pings, so the server closes the stream
//! after about 30 seconds. No scenario listens that long.

use std::io::{BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::http::Head;

/// The timeout for the next event.
const EVENT_TIMEOUT: Duration = Duration::from_secs(20);

/// The websocket opcode of a text frame.
const TEXT: u8 = 1;

#[derive(Debug)]
pub struct EventListener {
    stream: BufReader<UnixStream>,
}

impl EventListener {
    /// Opens the stream. It delivers every event that happens after this returns.
    pub fn start(socket: &Path, path: &str) -> Result<EventListener> {
        let listening = || format!("listening to {path} at {}", socket.display());
        let mut stream = UnixStream::connect(socket).with_context(listening)?;
        stream.set_read_timeout(Some(EVENT_TIMEOUT))?;
        // A fixed key is enough, because the key only guards against caching proxies.
        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: lab\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        );
        stream
            .write_all(request.as_bytes())
            .with_context(listening)?;
        let mut stream = BufReader::new(stream);
        let head = Head::read(&mut stream).with_context(listening)?;
        let head = head
            .context("the server closed the connection without a response")
            .with_context(listening)?;
        ensure!(head.status() == 101, "{}: {}", listening(), head.status());
        ensure!(
            head.header("sec-websocket-accept") == Some("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="),
            "{}: the response has the wrong Sec-WebSocket-Accept",
            listening()
        );
        Ok(EventListener { stream })
    }

    pub fn next_event(&mut self) -> Result<Value> {
        loop {
            let (kind, content) = self.frame().context("waiting for an event")?;
            if kind == TEXT {
                return serde_json::from_slice(&content).context("reading an event");
            }
        }
    }

    /// Reads one frame, and returns its opcode and payload. The length has one of three encodings.
    fn frame(&mut self) -> Result<(u8, Vec<u8>)> {
        let [first, length] = self.bytes()?;
        let length = match length {
            126 => u64::from(u16::from_be_bytes(self.bytes()?)),
            127 => u64::from_be_bytes(self.bytes()?),
            short => u64::from(short),
        };
        ensure!(length < 1 << 20, "a frame of {length} bytes is too large");
        let mut content = Vec::new();
        (&mut self.stream).take(length).read_to_end(&mut content)?;
        ensure!(content.len() as u64 == length, "the stream ended");
        Ok((first & 0x0f, content))
    }

    fn bytes<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        self.stream.read_exact(&mut bytes)?;
        Ok(bytes)
    }
}
