//! Runs a command in an instance, waits for it to exit, and then reads and deletes its two output files.

mod attached;
mod captured;
pub mod recorded;

use serde_json::Value;

use crate::client::Client;
use crate::envelope::{self, ResponseError, malformed};
use crate::error::Error;
use crate::instance::{self, Command};
use crate::operation::{self, Operation};
use crate::request::Request;
use recorded::Stream;

pub use attached::{Control, Streams, WindowSize, exec_attached};
pub use captured::{exec_captured, exec_streamed};

/// The number of bytes that are kept from the start of stdout and of stderr.
const OUTPUT_SIZE: usize = 64 << 10;

/// The exit code and the output of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecOutcome {
    /// The exit code. 127 means that the program does not exist, and 126 that it is not executable.
    pub return_code: i64,
    /// The first 64 KiB of stdout.
    pub stdout: String,
    /// The first 64 KiB of stderr.
    pub stderr: String,
}

const OUTPUTS: [Stream; 2] = [Stream::Stdout, Stream::Stderr];

/// Runs a command and waits for it to exit. A non-zero exit code is not an error.
///
/// Incus records stdout and stderr in files on the server. This function deletes them, even after a failure.
///
/// Incus can't cancel a command, so callers should wrap it in `timeout 10 …` or similar. If the future is dropped, the
/// command keeps running and the output files stay.
pub async fn exec_recorded(
    client: &Client,
    project: &str,
    name: &str,
    command: &Command,
) -> Result<ExecOutcome, Error> {
    exec_recorded_up_to(client, project, name, command, OUTPUT_SIZE).await
}

/// Like [`exec_recorded`], but keeps `size` bytes of stdout.
pub async fn exec_recorded_up_to(
    client: &Client,
    project: &str,
    name: &str,
    command: &Command,
    size: usize,
) -> Result<ExecOutcome, Error> {
    let request = instance::exec(project, name, command);
    let doing = request.doing().to_owned();
    let operation = client.send(request).await?;
    let ended = client.follow(&doing, &operation).await;
    let outcome = outcome(client, project, name, &doing, &operation, ended, size).await;
    for output in OUTPUTS {
        let request = recorded::delete(project, name, &operation.id, output);
        // Ignore a failed delete. It only leaves a small file behind, and the caller needs the command's outcome.
        let _ = client.send(request).await;
    }
    outcome
}

async fn outcome(
    client: &Client,
    project: &str,
    name: &str,
    doing: &str,
    operation: &Operation,
    ended: Result<Operation, Error>,
    size: usize,
) -> Result<ExecOutcome, Error> {
    let return_code = exit_code(client, doing, operation, ended).await?;
    let [stdout, stderr] = OUTPUTS;
    Ok(ExecOutcome {
        return_code,
        stdout: read(
            client,
            output(project, name, &operation.id, stdout).with_size_limit(size),
        )
        .await?,
        stderr: read(client, output(project, name, &operation.id, stderr)).await?,
    })
}

/// Returns the exit code of a command. `ended` is the result of waiting for its operation.
async fn exit_code(
    client: &Client,
    doing: &str,
    operation: &Operation,
    ended: Result<Operation, Error>,
) -> Result<i64, Error> {
    Ok(match ended {
        Ok(ended) => match return_code(&ended) {
            Some(code) => code,
            // Some `/wait` responses lack the exit code, so read the operation. If that read fails, return
            // `OperationLost`, because callers would take a plain 404 to mean that the instance is missing.
            None => {
                let asked = client.send(get_return_code(operation)).await;
                asked.map_err(|cause| Error::OperationLost {
                    doing: doing.to_owned(),
                    id: operation.id.clone(),
                    cause: Box::new(cause),
                })?
            }
        },
        // The operation fails if the program does not exist, but it still has an exit code.
        Err(Error::OperationFailed {
            operation: failed, ..
        }) if return_code(&failed).is_some() => return_code(&failed).unwrap_or_default(),
        Err(error) => return Err(error),
    })
}

/// Reads an output file. Treats 404 as empty, because there is no file if the program could not start.
async fn read(client: &Client, request: Request<String>) -> Result<String, Error> {
    match client.send(request).await {
        Err(error) if error.is_not_found() => Ok(String::new()),
        answered => answered,
    }
}

fn return_code(operation: &Operation) -> Option<i64> {
    operation.metadata.get("return").and_then(Value::as_i64)
}

/// Reads a command's exit code from its operation. Fails if the operation has no exit code.
fn get_return_code(operation: &Operation) -> Request<i64> {
    operation::get_as(operation, |reply| {
        return_code(&envelope::metadata(reply)?)
            .ok_or_else(|| ResponseError::Malformed(malformed("the operation has no exit code")))
    })
}

fn output(project: &str, name: &str, id: &str, output: Stream) -> Request<String> {
    let doing = format!("reading the output of a command in instance {name}");
    Request::get(recorded::file(name, id, output), doing, envelope::text)
        .project(project)
        .with_size_limit(OUTPUT_SIZE)
}
