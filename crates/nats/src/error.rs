//! The errors of this crate. No message has a password or the content of a document.

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Settings(String),
    #[error("the connection to the NATS server {url} has failed: {cause}")]
    Connect { url: String, cause: String },
    #[error("the NATS server has refused the user {0} or its password")]
    Login(String),
    #[error("the NATS server doesn't let the user {user} use {subject}")]
    Forbidden { user: String, subject: String },
    /// No device or bucket has subscribed to the subject, so nothing has happened.
    #[error("nothing on the NATS server answers at {0}")]
    NoResponders(String),
    #[error("no answer has come from {0} in time")]
    TimedOut(String),
    #[error("another process has changed {0} at the same time")]
    Conflict(String),
    #[error("the request to {subject} has failed: {cause}")]
    Failed { subject: String, cause: String },
}

impl Error {
    pub(crate) fn failed(subject: &str, cause: impl ToString) -> Self {
        Self::Failed {
            subject: subject.to_owned(),
            cause: cause.to_string(),
        }
    }
}
