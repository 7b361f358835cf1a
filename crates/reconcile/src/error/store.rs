//! Why a process can't read the fleet project or may not write to it.

use domain_fleet::store::entry::Refusal;
use domain_fleet::store::record::EncodeError;

#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// This process lost a race: another process has already published the same revision number or a higher one.
    #[error("{}", overtaken(of, *ours, *newest))]
    Overtaken { of: String, ours: u64, newest: u64 },
    /// Another process has written the next record of a move or a rolling reboot.
    #[error(
        "another command or the agent has taken over {of}. `homelabctl status` shows what runs now"
    )]
    OperationTaken { of: String },
    /// Another process has written the next rollout record for the same revision.
    #[error("another process is changing app {app} at the same time")]
    RecordTaken { app: String },
    /// A request was not sent, because the check whether another process has taken over the app failed.
    #[error("checking whether another apply has taken over app {app}")]
    Unchecked {
        app: String,
        #[source]
        cause: Box<incus::Error>,
    },
    /// This process may not publish the next revision.
    #[error("publishing app {app}")]
    Refused {
        app: String,
        #[source]
        refusal: Refusal,
    },
    /// Another operation must end first, and nothing was changed.
    #[error("{}", .0.refusal())]
    Busy(domain_fleet::operation::Operation),
    /// Another operation has interrupted a copy or a backup. The agent retries the copy or backup.
    #[error("{0}")]
    Disturbed(String),
    /// A document in the fleet project cannot be read.
    #[error("reading {profile} of the fleet project")]
    Unreadable {
        profile: String,
        #[source]
        cause: serde_json::Error,
    },
    /// The secrets of an app are not in the fleet project.
    #[error("the secrets of app {app} are not in the fleet project")]
    LostSecrets { app: String },
    /// A machine has joined, and an app's secrets for it are not stored yet.
    #[error("app {app} has no secrets for member {machine} yet")]
    NoSecretsYet { app: String, machine: String },
}

/// Formats the message of `StoreError::Overtaken`. `ours` and `newest` are revision numbers.
fn overtaken(of: &str, ours: u64, newest: u64) -> String {
    match newest {
        // 0 means that no revision exists: the resource was destroyed, and its tombstone has expired since.
        0 => format!("{of} was removed meanwhile; revision {ours} is abandoned"),
        newest if newest == ours => {
            format!("another change of {of} was published first, as revision {ours}")
        }
        newest => format!(
            "another change of {of} was published meanwhile, as revision {newest}; revision {ours} is abandoned"
        ),
    }
}

impl From<EncodeError> for super::Error {
    fn from(EncodeError { key, cause }: EncodeError) -> Self {
        StoreError::Unreadable {
            profile: key,
            cause,
        }
        .into()
    }
}
