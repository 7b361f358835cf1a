//! Runs a command without input over websockets, and collects its output.

use bytes::Bytes;
use tokio::sync::mpsc::{Receiver, Sender, channel};

use super::{ExecOutcome, OUTPUT_SIZE, Streams, exec_attached};
use crate::client::Client;
use crate::error::Error;
use crate::instance::Command;

/// Like [`exec_recorded`](super::exec_recorded), but dropping the future kills the command.
pub async fn exec_captured(
    client: &Client,
    project: &str,
    name: &str,
    command: &Command,
) -> Result<ExecOutcome, Error> {
    let (sender, output) = channel(1);
    let (outcome, stdout) = tokio::join!(
        exec_streamed(client, project, name, command, sender),
        collect(output)
    );
    Ok(ExecOutcome { stdout, ..outcome? })
}

/// Like [`exec_captured`], but sends all of the output to `stdout`.
pub async fn exec_streamed(
    client: &Client,
    project: &str,
    name: &str,
    command: &Command,
    stdout: Sender<Bytes>,
) -> Result<ExecOutcome, Error> {
    let (stderr, errors) = channel(1);
    let streams = Streams {
        terminal: None,
        stdin: channel(1).1,
        stdout,
        stderr,
        control: channel(1).1,
    };
    let (code, stderr) = tokio::join!(
        exec_attached(client, project, name, command, streams),
        collect(errors)
    );
    Ok(ExecOutcome {
        return_code: code?,
        stdout: String::new(),
        stderr,
    })
}

async fn collect(mut stream: Receiver<Bytes>) -> String {
    let mut kept = Vec::new();
    while let Some(chunk) = stream.recv().await {
        kept.extend(chunk.iter().take(OUTPUT_SIZE - kept.len()));
    }
    String::from_utf8_lossy(&kept).into_owned()
}
