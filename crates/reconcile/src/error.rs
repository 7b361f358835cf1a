//! What can go wrong while reconciling, named after the step that failed.
//!
//! `provider/src/diagnose.rs` turns an error and its causes into a diagnostic.

mod image;
mod member;
mod rollout;
mod store;

use core::time::Duration;

use domain_spec::value::issue::Issue;

pub use image::ImageError;
pub use member::StepError;
pub use rollout::RolloutError;
pub use store::StoreError;

/// Why an app or a member is not as declared.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A request to Incus failed. The message names the action, such as "reading member m1".
    #[error(transparent)]
    Incus(#[from] incus::Error),
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error(transparent)]
    Member(#[from] StepError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Rollout(#[from] RolloutError),
    /// The server runs an unsupported version of Incus.
    #[error("the server runs Incus {seen:?}, which is not supported")]
    Version { seen: String },
    /// The pool for replicated volumes is not shared by the members.
    #[error("the storage pool {pool} has the driver {driver}, whose volumes stay on one member")]
    NotShared { pool: String, driver: String },
    /// The preflight has found problems, and nothing was changed.
    #[error("app {app} cannot be applied: {}", summaries(issues))]
    Preflight { app: String, issues: Vec<Issue> },
    /// The user stopped the apply.
    #[error("the apply was stopped while app {app} was {phase}")]
    Stopped { app: String, phase: &'static str },
    /// The user stopped the apply, and the provider has put the app on hold.
    #[error("the apply was stopped while app {app} was {phase}")]
    Held { app: String, phase: &'static str },
    /// The timeout has expired.
    #[error("app {app} was still {phase} after {}", domain_spec::value::duration::format(*limit))]
    TimedOut {
        app: String,
        phase: &'static str,
        limit: Duration,
    },
}

/// Returns the message of an error and all its causes in one line.
pub(crate) fn describe(error: &dyn std::error::Error) -> String {
    let causes = core::iter::successors(Some(error), |error| error.source());
    Vec::from_iter(causes.map(ToString::to_string)).join(": ")
}

fn summaries(issues: &[Issue]) -> String {
    let summaries: Vec<&str> = issues.iter().map(|issue| issue.summary.as_str()).collect();
    summaries.join("; ")
}

/// Lists each issue with its advice, one per line.
pub(crate) fn describe_issues(issues: &[Issue]) -> String {
    let line = |one: &Issue| format!("{}. {}", one.summary, one.detail);
    Vec::from_iter(issues.iter().map(line)).join("\n")
}

impl Error {
    /// Fails with [`Error::Preflight`] unless `issues` is empty.
    pub(crate) fn unless_empty(app: &str, issues: Vec<Issue>) -> Result<(), Self> {
        if issues.is_empty() {
            return Ok(());
        }
        let app = app.to_owned();
        Err(Self::Preflight { app, issues })
    }

    pub fn refused(reason: String) -> Self {
        RolloutError::Refused(reason).into()
    }

    /// Returns the message and all its causes in one line.
    pub fn describe(&self) -> String {
        describe(self)
    }

    /// Like [`Self::describe`], but with the advice of a preflight and the error of a failed workload.
    pub fn describe_in_full(&self) -> String {
        match self {
            Self::Preflight { issues, .. } => describe_issues(issues),
            Self::Rollout(RolloutError::RolloutFailed { failure, .. }) => {
                format!("{}: {}", failure.candidate, failure.record.error)
            }
            other => other.describe(),
        }
    }

    fn cause(&self) -> Option<&incus::Error> {
        match self {
            Self::Member(StepError::MemberStep { cause, .. })
            | Self::Member(StepError::JoinNotBegun { cause, .. }) => Some(cause),
            Self::Store(StoreError::Unchecked { cause, .. }) => Some(cause),
            Self::Incus(cause) => Some(cause),
            _ => None,
        }
    }

    /// Whether the response was lost, so that the request may or may not have taken effect.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.cause().is_some_and(incus::Error::is_interrupted)
    }

    /// Whether no server has answered, or the answer was lost.
    pub(crate) fn is_unanswered(&self) -> bool {
        let cause = self.cause();
        cause.is_some_and(|cause| cause.is_interrupted() || cause.is_unreachable())
    }

    /// Whether Incus returned 503: the member is shutting down, or its database, pool or network is not up yet.
    pub(crate) fn is_unavailable(&self) -> bool {
        self.cause().and_then(incus::Error::status) == Some(503)
    }

    /// Whether another process has taken over the app.
    pub fn is_overtaken(&self) -> bool {
        matches!(
            self,
            Self::Store(
                StoreError::Overtaken { .. }
                    | StoreError::RecordTaken { .. }
                    | StoreError::OperationTaken { .. }
            )
        )
    }

    /// Whether a retry may succeed: after a 5xx status, a lost response or a failed connection.
    pub fn is_transient(&self) -> bool {
        let Some(cause) = self.cause() else {
            return false;
        };
        let busy = cause.status().is_some_and(|code| code >= 500);
        busy || cause.is_interrupted() || cause.is_unreachable()
    }
}

/// Treats 404 as success.
pub(crate) fn ignore_not_found<T>(result: Result<T, impl Into<Error>>) -> Result<(), Error> {
    match result.map_err(Into::into) {
        Err(Error::Incus(error)) if error.is_not_found() => Ok(()),
        result => result.map(drop),
    }
}
