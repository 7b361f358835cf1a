//! The errors of the client. Each message starts with the request's description (`doing`), such as "creating instance
//! web". A message omits the text of the underlying error, which `source()` returns.

use std::fmt;

use crate::certificate::Fingerprint;
use crate::endpoint::Endpoint;
use crate::operation::Operation;
use crate::trust::TrustError;

mod transport;

pub use transport::TransportError;

/// The failure of a request.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The server answered with an error.
    #[error("{doing}: {endpoint} answered with error {code}: {message}")]
    Refused {
        doing: String,
        endpoint: Endpoint,
        code: u16,
        message: String,
    },
    /// No endpoint was usable, and the request had no effect.
    #[error("{doing}: no Incus endpoint answers: {}", Attempts(attempts))]
    Unreachable {
        doing: String,
        /// The failed attempts, in order.
        attempts: Vec<Attempt>,
    },
    /// The condition of `Client::send_while` was false, so the request was not sent.
    #[error("{doing}: the request was not sent, because it was based on outdated information")]
    Withheld { doing: String },
    /// The connection broke after a write was sent. The client did not retry. Read the object again to learn whether
    /// the write took effect.
    #[error("{doing}: the connection to {endpoint} was lost before the outcome was known")]
    Interrupted {
        doing: String,
        endpoint: Endpoint,
        #[source]
        cause: TransportError,
    },
    /// The operation has failed or was cancelled.
    #[error("{doing}: the operation failed with code {code}: {message}")]
    OperationFailed {
        doing: String,
        code: u16,
        message: String,
        /// The last known state of the operation.
        operation: Box<Operation>,
    },
    /// The outcome of an operation is unknown, because Incus has deleted it or no server answers. Read the object
    /// again.
    #[error("{doing}: the outcome of operation {id} is not known")]
    OperationLost {
        doing: String,
        id: String,
        #[source]
        cause: Box<Error>,
    },
    /// The response does not match the API.
    #[error("{doing}: the response from {endpoint} cannot be read")]
    Malformed {
        doing: String,
        endpoint: Endpoint,
        #[source]
        cause: serde_json::Error,
    },
    /// `Client::expect_cluster` was called with two different clusters.
    #[error(
        "connecting to Incus: the stored state names two different clusters for the same endpoints"
    )]
    TwoClusters(#[source] TrustError),
    /// The event stream has ended. Later events are lost, so the caller must read the current state again.
    #[error("receiving events: the stream from {endpoint} ended")]
    EventsEnded {
        endpoint: Endpoint,
        #[source]
        cause: TransportError,
    },
}

/// A failed attempt to use an endpoint.
#[derive(Debug)]
pub struct Attempt {
    pub endpoint: Endpoint,
    pub cause: TransportError,
}

impl Error {
    /// Whether the server returned a 5xx error, as it does while its database elects a leader.
    pub fn is_busy(&self) -> bool {
        matches!(self, Self::Refused { code: 500.., .. })
    }

    /// Whether another operation, such as a stop or a deletion, has locked the instance.
    pub fn is_instance_busy(&self) -> bool {
        matches!(self, Self::Refused { message, .. } | Self::OperationFailed { message, .. } if message.contains("Instance is busy"))
    }

    /// Whether a copy or a migration of the instance has locked it.
    pub fn is_instance_migrating(&self) -> bool {
        matches!(self, Self::Refused { message, .. } | Self::OperationFailed { message, .. }
            if message.contains(r#"busy running a "migrate" operation"#) || message.contains("already being migrated"))
    }

    /// Whether Incus has undone a snapshot of an instance, because it was taking or deleting another one of it.
    pub fn has_overlapping_snapshot(&self) -> bool {
        matches!(self, Self::Refused { message, .. } | Self::OperationFailed { message, .. } if message.contains("snapshot record count doesn't match"))
    }

    /// Whether Incus has refused to delete an instance because it runs.
    pub fn is_instance_running(&self) -> bool {
        matches!(self, Self::Refused { message, .. } if message.contains("Instance is running"))
    }

    /// Whether Incus could not read the state of a container, because its PID 1 has just exited.
    pub fn has_invalid_pid(&self) -> bool {
        matches!(self, Self::Refused { message, .. } if message.contains("Invalid PID"))
    }

    /// Whether Incus has refused a command because the instance is frozen.
    pub fn is_instance_frozen(&self) -> bool {
        matches!(self, Self::Refused { message, .. } if message.contains("Instance is frozen"))
    }

    /// Whether Incus has answered, but can't reach incus-agent in a virtual machine.
    pub fn is_guest_silent(&self) -> bool {
        let words = [
            "VM agent isn't currently running",
            "Failed to connect to the agent",
            "Failed to connect to incus-agent",
        ];
        matches!(self, Self::Refused { message, .. } | Self::OperationFailed { message, .. } if words.iter().any(|one| message.contains(one)))
    }

    /// Whether the request failed because the host lacks the instance's folder under Incus's `devices/`. Incus creates
    /// that folder when the instance starts.
    pub fn lacks_device_folder(&self) -> bool {
        matches!(self, Self::Refused { message, .. } if message.contains("/devices/") && message.contains("no such file or directory"))
    }

    /// Whether an image server has refused a pull because of too many requests.
    pub fn is_rate_limit(&self) -> bool {
        self.to_string()
            .to_lowercase()
            .replace(' ', "")
            .contains("toomanyrequests")
    }

    /// Returns the error code, if the server sent one.
    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Refused { code, .. } | Self::OperationFailed { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Whether the object does not exist.
    pub fn is_not_found(&self) -> bool {
        self.status() == Some(404)
    }

    /// Whether a copy has failed because a running workload deleted a file that rsync had listed.
    pub fn has_vanished_files(&self) -> bool {
        matches!(self, Self::Refused { message, .. } | Self::OperationFailed { message, .. } if message.contains("vanished before they could be transferred"))
    }

    /// Whether a refresh on ZFS has failed because the source got a snapshot meanwhile. Incus sends the last changes
    /// relative to that snapshot, which it has not sent.
    pub fn has_newer_snapshot(&self) -> bool {
        matches!(self, Self::OperationFailed { message, .. } if message.contains("match incremental source"))
    }

    /// Whether a refresh on btrfs has failed because the target lacks the snapshot that the changes refer to. Incus chooses
    /// that snapshot by its name, so it may be one that comes later.
    pub fn lacks_parent_snapshot(&self) -> bool {
        matches!(self, Self::Refused { message, .. } | Self::OperationFailed { message, .. } if message.contains("cannot find parent subvolume"))
    }

    /// Whether an object of that name already exists. Incus reports this as 409 or, often, as 500 with a message. In
    /// both cases, read the object again before acting.
    pub fn is_conflict(&self) -> bool {
        let (Self::Refused { code, message, .. } | Self::OperationFailed { code, message, .. }) =
            self
        else {
            return false;
        };
        let told = || {
            let message = message.to_lowercase();
            // "already defined on" and "is already created" are Incus's messages for storage pools.
            let words = [
                "already exists",
                "unique constraint",
                "already defined on",
                "is already created",
            ];
            words.iter().any(|word| message.contains(word))
        };
        // Incus 6.0 reports a conflict as 400 in a failed operation, and as 500 in a synchronous response.
        *code == 409 || matches!(code, 400 | 500) && told()
    }

    /// Whether every endpoint either did not answer or can't reach its database.
    pub fn is_unreachable(&self) -> bool {
        match self {
            Self::Unreachable { .. } => true,
            Self::Refused { code, message, .. } => is_outage(*code, message),
            Self::OperationLost { cause, .. } => cause.is_unreachable(),
            _ => false,
        }
    }

    /// Returns the fingerprint of the first server that answered but does not trust this client.
    pub fn untrusting_server(&self) -> Option<Fingerprint> {
        match self {
            Self::Unreachable { attempts, .. } => attempts.iter().find_map(|attempt| {
                let TransportError::Untrusted { server, .. } = &attempt.cause else {
                    return None;
                };
                server.as_deref().copied()
            }),
            _ => None,
        }
    }

    /// Returns the fingerprint of the first server that answered but can't reach its database. For a cluster member,
    /// this is the fingerprint of the cluster's certificate.
    pub fn server_without_database(&self) -> Option<Fingerprint> {
        match self {
            Self::Unreachable { attempts, .. } => attempts.iter().find_map(|attempt| {
                let TransportError::NoDatabase { server, .. } = &attempt.cause else {
                    return None;
                };
                Some(**server)
            }),
            _ => None,
        }
    }

    /// Whether every endpoint answered, and each is a standalone server or does not trust this client.
    pub fn is_no_cluster(&self) -> bool {
        use TransportError::{NotClustered, Untrusted};
        let without = |one: &Attempt| matches!(one.cause, NotClustered | Untrusted { .. });
        match self {
            Self::Unreachable { attempts, .. } => {
                !attempts.is_empty() && attempts.iter().all(without)
            }
            _ => false,
        }
    }

    /// Whether the cluster may not exist yet: all endpoints failed, and no server said that it is in a cluster. Unlike
    /// [`Self::is_no_cluster`], this includes endpoints that don't answer, such as machines that aren't installed yet.
    pub fn may_be_no_cluster(&self) -> bool {
        let in_one = |one: &Attempt| {
            let cause = &one.cause;
            matches!(cause, TransportError::NoDatabase { clustered, .. } if *clustered)
        };
        matches!(self, Self::Unreachable { attempts, .. } if !attempts.iter().any(in_one))
    }

    /// Whether it is unknown if the request took effect. The caller must then read the object again before acting.
    pub fn is_interrupted(&self) -> bool {
        matches!(self, Self::Interrupted { .. } | Self::OperationLost { .. })
    }
}

/// Whether an error means that the whole server is unavailable. Incus also returns 503 if only one resource is
/// unavailable, such as a storage pool with a missing disk.
pub(crate) fn is_outage(code: u16, message: &str) -> bool {
    let is_of_a_part = message.contains("unavailable on this server")
        || message.contains("Cluster member") && message.contains("is offline");
    code == 503 && !is_of_a_part
}

struct Attempts<'a>(&'a [Attempt]);

impl fmt::Display for Attempts<'_> {
    /// Lists every attempt with its chain of causes, because `Error::source` could return only one attempt.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("none is configured");
        }
        for (index, attempt) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { "; " };
            write!(f, "{separator}{}: {}", attempt.endpoint, attempt.cause)?;
            let mut source = std::error::Error::source(&attempt.cause);
            while let Some(cause) = source {
                write!(f, ": {cause}")?;
                source = cause.source();
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(code: u16, message: &str) -> Error {
        Error::Refused {
            doing: "creating profile app.web.r7".to_owned(),
            endpoint: Endpoint::parse("unix:///run/i").expect("an endpoint"),
            code,
            message: message.to_owned(),
        }
    }

    #[test]
    fn conflicts_are_known_by_code_or_as_a_last_resort_by_text() {
        for (code, message, conflict) in [
            (409, "whatever", true),
            (500, "The profile already exists", true),
            (
                500,
                "Failed: UNIQUE constraint failed: instances.name",
                true,
            ),
            (400, "UNIQUE constraint failed", true),
            (400, "The storage pool already defined on member m2", true),
            (500, "The storage pool is already created", true),
            (500, "disk full", false),
            (404, "A snapshot already exists elsewhere", false),
            (412, "Precondition failed", false),
        ] {
            assert_eq!(refused(code, message).is_conflict(), conflict, "{message}");
        }
        assert!(refused(404, "Profile not found").is_not_found());
        assert!(refused(503, "Database is not available").is_unreachable());
        for message in [
            "Storage pool is unavailable on this server",
            "Network \"lan\" unavailable on this server",
            "Cluster member \"m2\" is offline",
        ] {
            assert!(!refused(503, message).is_unreachable(), "{message}");
        }
    }

    /// If an existing cluster were reported as absent, the first machine would bootstrap a second cluster.
    #[test]
    fn a_cluster_is_absent_only_if_no_server_says_that_it_is_in_one() {
        let outside = || TransportError::NotClustered;
        let stranger = || TransportError::Untrusted {
            shown: None,
            server: None,
        };
        let silent = || TransportError::Connect(std::io::ErrorKind::ConnectionRefused.into());
        let lost = |clustered| TransportError::NoDatabase {
            server: Box::new(Fingerprint::of_der(b"its certificate")),
            clustered,
            cause: Box::new(TransportError::AnswerTimeout(std::time::Duration::ZERO)),
        };
        // `surely` is the expected `is_no_cluster`, and `maybe` is the expected `may_be_no_cluster`.
        for (causes, surely, maybe) in [
            (vec![outside(), stranger()], true, true),
            (vec![outside(), silent()], false, true),
            (vec![outside(), lost(false)], false, true),
            (vec![lost(true), silent(), outside()], false, false),
            (vec![stranger(), lost(true)], false, false),
            (vec![], false, true),
        ] {
            let endpoint = || Endpoint::parse("https://m1").expect("an endpoint");
            let attempt = |cause| Attempt {
                endpoint: endpoint(),
                cause,
            };
            let error = Error::Unreachable {
                doing: "listing the members".to_owned(),
                attempts: causes.into_iter().map(attempt).collect(),
            };
            let answers = (error.is_no_cluster(), error.may_be_no_cluster());
            assert_eq!(answers, (surely, maybe), "{error}");
        }
    }

    #[test]
    fn messages_say_what_we_were_doing_and_where() {
        assert_eq!(
            refused(500, "disk full").to_string(),
            "creating profile app.web.r7: unix:///run/i answered with error 500: disk full"
        );
        let unreachable = Error::Unreachable {
            doing: "listing profiles".to_owned(),
            attempts: vec![
                Attempt {
                    endpoint: Endpoint::parse("unix:///run/i").expect("an endpoint"),
                    cause: TransportError::Connect(std::io::ErrorKind::NotFound.into()),
                },
                Attempt {
                    endpoint: Endpoint::parse("https://m1").expect("an endpoint"),
                    cause: TransportError::Untrusted {
                        shown: None,
                        server: None,
                    },
                },
            ],
        };
        assert_eq!(
            unreachable.to_string(),
            "listing profiles: no Incus endpoint answers: unix:///run/i: the connection failed: \
             entity not found; https://m1:8443: the server does not trust this client, which has \
             shown no certificate"
        );
    }
}
