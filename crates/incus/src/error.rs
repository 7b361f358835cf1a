//! What can go wrong, told as: what we were doing, at which endpoint, and what came back.
//!
//! `client.rs` makes these. A message says what we were doing and does not repeat its cause, which
//! is the error's source. What happens to single connections is in `error/transport.rs`.

use std::fmt;

use crate::certificate::Fingerprint;
use crate::endpoint::Endpoint;
use crate::operation::Operation;
use crate::trust::Distrust;

mod transport;

pub use transport::TransportError;

/// Why a request gave no value.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The server answered with an error.
    #[error("{doing}: {endpoint} answered with error {code}: {message}")]
    Refused {
        /// What the request was for.
        doing: String,
        /// Who answered.
        endpoint: Endpoint,
        /// The error's code.
        code: u16,
        /// The server's words.
        message: String,
    },
    /// No endpoint has answered, and nothing was carried out.
    #[error("{doing}: no Incus endpoint answers: {}", Attempts(attempts))]
    Unreachable {
        /// What the request was for.
        doing: String,
        /// What was tried, in this order.
        attempts: Vec<Attempt>,
    },
    /// The caller has withdrawn the request before it left (`Client::send_while`).
    #[error("{doing}: the request was not sent, because what it was based on is too old")]
    Withheld {
        /// What the request was for.
        doing: String,
    },
    /// The connection broke after a request that changes something was sent. It was not repeated:
    /// read the object again to see whether it was carried out.
    #[error("{doing}: the connection to {endpoint} was lost before the outcome was known")]
    Interrupted {
        /// What the request was for.
        doing: String,
        /// Where it was sent.
        endpoint: Endpoint,
        /// What happened to the connection.
        #[source]
        cause: TransportError,
    },
    /// The operation has ended and did not do its work.
    #[error("{doing}: the operation failed with code {code}: {message}")]
    OperationFailed {
        /// What the request was for.
        doing: String,
        /// The code.
        code: u16,
        /// The server's words.
        message: String,
        /// The operation as last seen.
        operation: Box<Operation>,
    },
    /// The outcome of an operation is unknown: Incus has forgotten it, or no server answers. Read the object again.
    #[error("{doing}: the outcome of operation {id} is not known")]
    OperationLost {
        /// What the request was for.
        doing: String,
        /// The operation's identifier.
        id: String,
        /// Why it is not known.
        #[source]
        cause: Box<Error>,
    },
    /// The answer is not what the API promises.
    #[error("{doing}: the answer of {endpoint} cannot be read")]
    Malformed {
        /// What the request was for.
        doing: String,
        /// Who answered.
        endpoint: Endpoint,
        /// What was wrong with the answer.
        #[source]
        cause: serde_json::Error,
    },
    /// Two clusters are taken for one: this one was named although another one was named before.
    #[error("connecting to Incus: two clusters were named for the same endpoints")]
    TwoClusters(#[source] Distrust),
    /// The stream of events has ended. Events were missed from here on: read again what matters.
    #[error("receiving events: the stream from {endpoint} ended")]
    EventsEnded {
        /// Whose events they were.
        endpoint: Endpoint,
        /// How it ended.
        #[source]
        cause: TransportError,
    },
}

/// One endpoint that was tried in vain.
#[derive(Debug)]
pub struct Attempt {
    /// The endpoint.
    pub endpoint: Endpoint,
    /// What happened.
    pub cause: TransportError,
}

impl Error {
    /// Whether a server could not take the request now, whatever it is about: its database elects a leader, for instance.
    pub fn is_busy(&self) -> bool {
        matches!(self, Self::Refused { code: 500.., .. })
    }

    /// Whether Incus has lost the folder for the devices of a running instance. It creates that folder when the instance starts.
    pub fn lacks_device_folder(&self) -> bool {
        matches!(self, Self::Refused { message, .. } if message.contains("/devices/") && message.contains("no such file or directory"))
    }

    /// Whether a server of images has refused a pull because of too many requests.
    pub fn is_rate_limit(&self) -> bool {
        self.to_string()
            .to_lowercase()
            .replace(' ', "")
            .contains("toomanyrequests")
    }

    /// The error's code, if a server gave one.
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

    /// Whether an object of that name exists already. Servers say 409 or, often, 500 with a text;
    /// with either, read again before deciding anything.
    pub fn is_conflict(&self) -> bool {
        let (Self::Refused { code, message, .. } | Self::OperationFailed { code, message, .. }) =
            self
        else {
            return false;
        };
        let told = || {
            let message = message.to_lowercase();
            // The last two are of storage pools.
            let words = [
                "already exists",
                "unique constraint",
                "already defined on",
                "is already created",
            ];
            words.iter().any(|word| message.contains(word))
        };
        // 6.0 gives failed operations code 400, and sends plain errors as 500.
        *code == 409 || matches!(code, 400 | 500) && told()
    }

    /// Whether no server answered, or only one without a database.
    pub fn is_unreachable(&self) -> bool {
        match self {
            Self::Unreachable { .. } => true,
            Self::Refused { code, message, .. } => is_outage(*code, message),
            Self::OperationLost { cause, .. } => cause.is_unreachable(),
            _ => false,
        }
    }

    /// The certificate of the first server that answers and does not know this client, whatever happened elsewhere.
    pub fn untrusting(&self) -> Option<Fingerprint> {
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

    /// The certificate of the first server that answers and cannot reach its database, or that of its cluster, whatever
    /// happened elsewhere.
    pub fn stranded(&self) -> Option<Fingerprint> {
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

    /// Whether every endpoint has answered, and none of them as a server that is in a cluster: it is in none, or does not
    /// know this client and says nothing else.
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

    /// Whether no server could be used, and none has lost its cluster's database. If no cluster was ever seen, the machines may
    /// not be installed yet.
    pub fn may_be_no_cluster(&self) -> bool {
        let in_one = |one: &Attempt| {
            let cause = &one.cause;
            matches!(cause, TransportError::NoDatabase { clustered, .. } if *clustered)
        };
        matches!(self, Self::Unreachable { attempts, .. } if !attempts.iter().any(in_one))
    }

    /// Whether the request may have been carried out although we cannot tell: read the object
    /// again before deciding anything.
    pub fn is_interrupted(&self) -> bool {
        matches!(self, Self::Interrupted { .. } | Self::OperationLost { .. })
    }
}

/// Whether an error says that the server itself is not available. Incus gives the same code when only a part of it is
/// missing, such as a storage pool whose disk is not there.
pub(crate) fn is_outage(code: u16, message: &str) -> bool {
    let is_of_a_part = message.contains("unavailable on this server")
        || message.contains("Cluster member") && message.contains("is offline");
    code == 503 && !is_of_a_part
}

struct Attempts<'a>(&'a [Attempt]);

impl fmt::Display for Attempts<'_> {
    /// An error has only one source, so this text lists all attempts with their causes.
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

    /// A first machine that took a cluster for absent would make a second one.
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
        // Of each: whether there is surely none, and whether there may be none.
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
