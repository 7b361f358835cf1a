//! Writes the gate's answer to the front, and notices when the browser has left.

use core::time::Duration;

use domain_spec::value::output::printable;
use serde::Serialize;
use status::console::Answer;
use tokio::io::AsyncWriteExt as _;
use tokio::net::UnixStream;
use tokio::time::timeout;

/// A browser that reads nothing for this long counts as gone.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);

/// The length at which a line of output is cut or broken.
pub(super) const MAX_LINE_BYTES: usize = 4096;

/// A line of a stream.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Message {
    Stdout(String),
    Stderr(String),
    /// A remark of the console itself.
    Note(String),
    Exit(i32),
}

/// Holds `None` once the browser has left.
pub(super) struct Reply(Option<UnixStream>);

impl Reply {
    pub(super) fn new(stream: UnixStream) -> Self {
        Self(Some(stream))
    }

    pub(super) async fn begin(&mut self, answer: Answer) {
        self.write(&answer.into_bytes()).await;
    }

    /// Without a message, sends an empty line, which shows that the connection still works.
    pub(super) async fn send(&mut self, messages: impl IntoIterator<Item = Message>) {
        let lines = messages
            .into_iter()
            .filter_map(|one| serde_json::to_string(&one).ok());
        self.write((Vec::from_iter(lines).join("\n") + "\n").as_bytes())
            .await;
    }

    pub(super) fn is_open(&self) -> bool {
        self.0.is_some()
    }

    async fn write(&mut self, bytes: &[u8]) {
        if let Some(stream) = &mut self.0
            && !matches!(
                timeout(WRITE_TIMEOUT, stream.write_all(bytes)).await,
                Ok(Ok(()))
            )
        {
            self.0 = None;
        }
    }
}

/// Returns a line of a program as text, without its line break and its escape sequences.
pub(super) fn text(line: &str) -> String {
    printable(line[..line.floor_char_boundary(MAX_LINE_BYTES)].trim_end_matches('\n'))
}
