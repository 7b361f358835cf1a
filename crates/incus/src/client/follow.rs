//! Waits for operations to finish, and hides how old and new servers differ in reporting the outcome.

use std::future::Future;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::error::Error;
use crate::operation::{self, Operation, Progress};
use crate::request::Request;

use super::Client;

/// The minimum time between two wait requests, in case the server answers early.
const WAIT_PAUSE: Duration = Duration::from_millis(200);

/// The result of [`Client::finish_until`].
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// The operation has succeeded.
    Finished(Operation),
    /// The operation is still running. The caller can follow it later or cancel it.
    Running(Operation),
}

impl Client {
    /// Sends a request and waits for its operation to finish.
    pub async fn finish(&self, request: Request<Operation>) -> Result<Operation, Error> {
        let doing = request.doing().to_owned();
        let operation = self.send(request).await?;
        self.follow(&doing, &operation).await
    }

    /// Like [`Client::finish`], but returns the running operation when `stop` completes. `stop` neither interrupts the
    /// initial request nor cancels the operation.
    pub async fn finish_until(
        &self,
        request: Request<Operation>,
        stop: impl Future<Output = ()>,
    ) -> Result<Outcome, Error> {
        let doing = request.doing().to_owned();
        let operation = self.send(request).await?;
        tokio::select! {
            biased;
            ended = self.follow(&doing, &operation) => ended.map(Outcome::Finished),
            () = stop => Ok(Outcome::Running(operation)),
        }
    }

    /// Waits for an operation to finish, without a timeout. Cancel-safe, because it only reads.
    ///
    /// `doing` describes the operation in errors, like [`Request::doing`].
    pub async fn follow(&self, doing: &str, operation: &Operation) -> Result<Operation, Error> {
        let lost = |cause: Error| Error::OperationLost {
            doing: doing.to_owned(),
            id: operation.id.clone(),
            cause: Box::new(cause),
        };
        if operation.progress() != Progress::Running {
            return ended(doing, operation.clone());
        }
        loop {
            let wait = operation::wait(operation, self.limits.wait_slice);
            let not_before = Instant::now() + WAIT_PAUSE;
            let current = match self.send(wait).await {
                Ok(current) => current,
                // Older servers return an error both for a failed operation and for an expired wait. Read the operation
                // to find out which.
                Err(told @ Error::Refused { .. }) => {
                    match self.send(operation::get(operation)).await {
                        Ok(current) => current,
                        Err(gone) if gone.is_not_found() => {
                            return Err(
                                failure_from_wait(doing, operation, told).unwrap_or_else(lost)
                            );
                        }
                        Err(error) => return Err(lost(error)),
                    }
                }
                Err(error) => return Err(lost(error)),
            };
            if current.progress() != Progress::Running {
                return ended(doing, current);
            }
            sleep_until(not_before).await;
        }
    }
}

/// Converts a finished operation to `Ok` or to [`Error::OperationFailed`].
fn ended(doing: &str, operation: Operation) -> Result<Operation, Error> {
    match operation.progress() {
        Progress::Succeeded => Ok(operation),
        Progress::Running | Progress::Failed | Progress::Cancelled => {
            let message = match operation.err.as_str() {
                "" => operation.status.clone(),
                told => told.to_owned(),
            };
            Err(Error::OperationFailed {
                doing: doing.to_owned(),
                code: operation.status_code,
                message,
                operation: Box::new(operation),
            })
        }
    }
}

/// Builds [`Error::OperationFailed`] from `told`, the error that `/wait` returned before Incus deleted the operation.
/// Returns `Err(told)` if `told` only says that the wait timed out or that the operation was not found.
fn failure_from_wait(doing: &str, operation: &Operation, told: Error) -> Result<Error, Error> {
    match told {
        Error::Refused { code, message, .. }
            if !message.contains("deadline exceeded")
                && !message.contains("peration not found") =>
        {
            Ok(Error::OperationFailed {
                doing: doing.to_owned(),
                code,
                message,
                operation: Box::new(operation.clone()),
            })
        }
        told => Err(told),
    }
}
