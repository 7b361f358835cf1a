//! Runs a command in an instance with its input and output attached, as `incus exec` does. It uses a control websocket,
//! plus either one websocket for a terminal or one each for stdin, stdout and stderr. Binary messages carry data, and a
//! text message ends a stream. Incus kills the command when the control socket closes.

use std::future::pending;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::{join, try_join, try_join_all};
use serde_json::json;
use tokio::sync::Notify;
use tokio::sync::mpsc::{Receiver, Sender};

use super::{exit_code, return_code};
use crate::client::Client;
use crate::error::{Error, TransportError};
use crate::instance::{self, Command};
use crate::operation::Operation;
use crate::request::{escape, path};
use crate::transport::{WebsocketReader, WebsocketWriter};

/// The size of a terminal, in characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WindowSize {
    pub width: u16,
    pub height: u16,
}

/// A message for a running command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Control {
    /// Resizes the command's terminal.
    Resize(WindowSize),
    /// Sends the signal with this Linux number.
    Signal(u8),
}

/// The channels that connect the caller to a command.
pub struct Streams {
    /// The size of the command's terminal, or `None` to use pipes. A terminal sends all output to `stdout`.
    pub terminal: Option<WindowSize>,
    /// The command's input. Dropping the sender signals EOF.
    pub stdin: Receiver<Bytes>,
    pub stdout: Sender<Bytes>,
    pub stderr: Sender<Bytes>,
    pub control: Receiver<Control>,
}

/// Runs a command, forwards all its output, and then returns its exit code. Dropping the future kills the command.
///
/// # Errors
/// Fails if the command cannot be started or a connection breaks. A non-zero exit code is not an error.
pub async fn exec_attached(
    client: &Client,
    project: &str,
    name: &str,
    command: &Command,
    streams: Streams,
) -> Result<i64, Error> {
    let body = json!({
        "wait-for-websocket": true,
        "interactive": streams.terminal.is_some(),
        "width": streams.terminal.map_or(0, |size| size.width),
        "height": streams.terminal.map_or(0, |size| size.height),
    });
    let request = instance::exec_with(project, name, command, body);
    let doing = request.doing().to_owned();
    let operation = client.send(request).await?;
    let open = async |stream: &str| {
        let path = socket_path(&operation, stream);
        client.websocket(&doing, &path).await
    };
    // Open the control socket first, because Incus starts the command as soon as the other sockets are open.
    let (endpoint, control) = open("control").await?;
    let (mut control, _) = control.split();
    let (input, terminal) = open("0").await?.1.split();
    let Streams {
        stdin,
        stdout,
        stderr,
        control: commands,
        ..
    } = streams;
    let mut outputs = Vec::new();
    if streams.terminal.is_some() {
        outputs.push(copy_output(terminal, stdout));
    } else {
        outputs.push(copy_output(open("1").await?.1.split().1, stdout));
        outputs.push(copy_output(open("2").await?.1.split().1, stderr));
    }
    let hang_up = Notify::new();
    let copying = async {
        let copied = try_join_all(outputs).await;
        // With a terminal, Incus finishes the operation only after stdin has ended, so end stdin now.
        if streams.terminal.is_some() {
            hang_up.notify_one();
        }
        Ok(copied)
    };
    // Wait for the operation while the output is copied. Incus deletes a finished operation after five seconds, and the
    // caller may take longer to read the output.
    let waiting = async {
        match client.follow(&doing, &operation).await {
            // Exit code -1 means that Incus could not start the command, so return the error instead of the code.
            Err(error) if matches!(&error, Error::OperationFailed { operation, .. } if return_code(operation) == Some(-1)) => {
                Err(error)
            }
            ended => exit_code(client, &doing, &operation, ended).await,
        }
    };
    let sending = join(
        copy_input(stdin, input, &hang_up),
        send_controls(commands, &mut control),
    );
    let (code, copied) = tokio::select! {
        ended = try_join(waiting, copying) => ended?,
        never = sending.then(|_| pending()) => never,
    };
    copied.map(|_| code).map_err(|cause| Error::Interrupted {
        doing: doing.clone(),
        endpoint,
        cause,
    })
}

async fn copy_output(
    mut socket: WebsocketReader,
    output: Sender<Bytes>,
) -> Result<(), TransportError> {
    while let Some(data) = socket.next().await? {
        // If the receiver is gone, discard the output, so that the command doesn't block.
        let _ = output.send(data).await;
    }
    Ok(())
}

/// Copies the input to the command. Ignores send errors, because a command may exit without reading its input.
async fn copy_input(mut input: Receiver<Bytes>, mut socket: WebsocketWriter, hang_up: &Notify) {
    let copying = async {
        while let Some(data) = input.recv().await
            && socket.send_binary(data).await.is_ok()
        {}
    };
    tokio::select! {
        () = copying => {}
        () = hang_up.notified() => {}
    }
    let _ = socket.send_text("").await;
    // Keep the socket open. Closing it with unread pings would reset the connection, and Incus would lose the end of
    // the input.
    pending().await
}

async fn send_controls(mut commands: Receiver<Control>, socket: &mut WebsocketWriter) {
    while let Some(command) = commands.recv().await {
        let message = match command {
            Control::Resize(WindowSize { width, height }) => json!({
                "command": "window-resize",
                "args": { "width": width.to_string(), "height": height.to_string() },
            }),
            Control::Signal(signal) => json!({ "command": "signal", "signal": signal }),
        };
        // Ignore errors, because Incus closes this socket when the command exits.
        let _ = socket.send_text(&message.to_string()).await;
    }
}

/// Returns the URL path of the operation's websocket for `stream`, such as `control`. The path includes the websocket's
/// secret. If the operation lists no such secret, the secret stays empty and Incus rejects the connection.
fn socket_path(operation: &Operation, stream: &str) -> String {
    let secrets = operation.metadata.get("fds");
    let secret = secrets.and_then(|secrets| secrets[stream].as_str());
    let path = path(&["operations", &operation.id, "websocket"]);
    format!("{path}?secret={}", escape(secret.unwrap_or_default()))
}
