//! Why a process can't read the fleet project or may not write to it.

use domain::store::entry::Refusal;

#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Another apply or another executor wrote a newer revision.
    #[error("{}", overtaken(of, *ours, *newest))]
    Overtaken { of: String, ours: u64, newest: u64 },
    /// Another executor is at the very revision that this one is at.
    #[error("another executor takes the steps of app {app} at the same time")]
    RecordTaken { app: String },
    /// Incus did not say whether another apply has continued with the app, so this one has stopped.
    #[error("checking whether another apply has taken over app {app}")]
    Unchecked {
        app: String,
        #[source]
        cause: Box<incus::Error>,
    },
    /// The fleet project does not take the change.
    #[error("publishing app {app}")]
    Refused {
        app: String,
        #[source]
        refusal: Refusal,
    },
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

/// The message differs for a lost race and for a newer revision.
fn overtaken(of: &str, ours: u64, newest: u64) -> String {
    match newest {
        // Only a tombstone's last trace goes; then nothing is left to be newer.
        0 => format!("{of} was removed meanwhile; revision {ours} stops here"),
        newest if newest == ours => {
            format!("another change of {of} was published first, as revision {ours}")
        }
        newest => format!(
            "another change of {of} was published meanwhile, as revision {newest}; revision {ours} stops here"
        ),
    }
}
