//! The event stream of Incus: `/1.0/events`. Use events only to react sooner than polling would. Incus sends no event
//! when a member dies, sends some events twice, and does not replay missed events.

use std::fmt;

use serde::Deserialize;
use serde_json::Value;

use crate::endpoint::Endpoint;
use crate::envelope::malformed;
use crate::error::Error;
use crate::operation::Operation;
use crate::request::escape;
use crate::transport::Messages;

/// Which events to receive.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventFilter {
    /// The project whose events to receive; `None` means all of them.
    pub project: Option<String>,
    /// Whether to receive lifecycle events, such as `instance-started`.
    pub lifecycle: bool,
    /// Whether to receive the progress of operations.
    pub operations: bool,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Event {
    /// The time of the event, as the server formatted it.
    pub timestamp: String,
    /// The project of the object; empty if it has none.
    pub project: String,
    /// The member on which the event occurred.
    pub location: String,
    pub payload: EventPayload,
}

#[derive(Debug, Clone, PartialEq)]
pub enum EventPayload {
    Lifecycle(Lifecycle),
    Operation(Box<Operation>),
    /// An event of another type, with the name of that type.
    Other(String),
}

/// A lifecycle event. `Debug` omits the context.
#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Lifecycle {
    /// The action, such as `instance-started`.
    pub action: String,
    /// The object's URL, such as `/1.0/instances/web`.
    pub source: String,
    /// The object's name. Older servers omit it.
    pub name: String,
    /// Further details, which depend on the action.
    pub context: Value,
    /// The client whose request caused the event.
    pub requestor: Option<Requestor>,
}

/// A client of Incus.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Requestor {
    /// The user of the socket, or the fingerprint of the client certificate.
    pub username: String,
    /// The client's address; `@` for the unix socket.
    pub address: String,
}

impl fmt::Display for Requestor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match crate::Fingerprint::parse(&self.username) {
            // `incus config trust list` shows as many digits.
            Ok(fingerprint) => write!(f, "certificate {:.12}", fingerprint.to_string())?,
            Err(_) => f.write_str(&self.username)?,
        }
        match self.address.parse::<std::net::SocketAddr>() {
            Ok(address) => write!(f, " from {}", address.ip()),
            Err(_) => Ok(()),
        }
    }
}

impl Lifecycle {
    /// Returns the object's name. It is taken from `source`, because older servers omit `name`.
    pub fn object(&self) -> &str {
        let path = self.source.split('?').next().unwrap_or_default();
        path.rsplit('/').next().unwrap_or_default()
    }
}

#[derive(Deserialize)]
struct Wire {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    timestamp: String,
    #[serde(default)]
    project: String,
    #[serde(default)]
    location: String,
    #[serde(default)]
    metadata: Value,
}

pub struct EventStream {
    endpoint: Endpoint,
    messages: Messages,
    ended: bool,
}

impl EventFilter {
    pub(crate) fn path_and_query(&self) -> String {
        let kinds = [
            (self.lifecycle, "lifecycle"),
            (self.operations, "operation"),
        ];
        let kinds: Vec<&str> = kinds
            .into_iter()
            .filter_map(|(wanted, kind)| wanted.then_some(kind))
            .collect();
        let project = match &self.project {
            Some(project) => format!("project={}", escape(project)),
            None => "all-projects=true".to_owned(),
        };
        format!("/1.0/events?type={}&{project}", kinds.join(","))
    }
}

impl EventStream {
    pub(crate) fn new(endpoint: Endpoint, messages: Messages) -> Self {
        Self {
            endpoint,
            messages,
            ended: false,
        }
    }

    /// Returns the next event. Cancel-safe: no event is lost.
    ///
    /// When the stream ends, this returns one error and then `None`. The caller must then open a new stream and read
    /// the current state again. A malformed event returns an error but does not end the stream.
    pub async fn next(&mut self) -> Option<Result<Event, Error>> {
        if self.ended {
            return None;
        }
        Some(match self.messages.next().await {
            Ok(text) => parse(&text).map_err(|cause| Error::Malformed {
                doing: "receiving an event".to_owned(),
                endpoint: self.endpoint.clone(),
                cause,
            }),
            Err(cause) => {
                self.ended = true;
                Err(Error::EventsEnded {
                    endpoint: self.endpoint.clone(),
                    cause,
                })
            }
        })
    }
}

fn parse(text: &str) -> Result<Event, serde_json::Error> {
    let wire: Wire = serde_json::from_str(text)?;
    let happening = match wire.kind.as_str() {
        "lifecycle" => EventPayload::Lifecycle(serde_json::from_value(wire.metadata)?),
        "operation" => EventPayload::Operation(serde_json::from_value(wire.metadata)?),
        "" => return Err(malformed("the event has no type")),
        _ => EventPayload::Other(wire.kind),
    };
    Ok(Event {
        timestamp: wire.timestamp,
        project: wire.project,
        location: wire.location,
        payload: happening,
    })
}

impl fmt::Debug for Lifecycle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lifecycle")
            .field("action", &self.action)
            .field("source", &self.source)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for EventStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the events of {}", self.endpoint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_print_as_addresses() {
        for (filter, address) in [
            (
                EventFilter {
                    project: None,
                    lifecycle: true,
                    operations: true,
                },
                "/1.0/events?type=lifecycle,operation&all-projects=true",
            ),
            (
                EventFilter {
                    project: Some("a b".to_owned()),
                    lifecycle: true,
                    operations: false,
                },
                "/1.0/events?type=lifecycle&project=a%20b",
            ),
        ] {
            assert_eq!(filter.path_and_query(), address);
        }
    }

    #[test]
    fn events_are_read_by_their_type() {
        let event = parse(
            r#"{"type":"lifecycle","timestamp":"2026-01-01T00:00:00Z","location":"m1","project":"p",
                "metadata":{"action":"instance-started","source":"/1.0/instances/web","context":null,
                "requestor":{"protocol":"unix"}}}"#,
        )
        .expect("an event");
        assert_eq!(event.location, "m1");
        assert_eq!(event.project, "p");
        let EventPayload::Lifecycle(lifecycle) = event.payload else {
            panic!("no lifecycle event");
        };
        assert_eq!(lifecycle.action, "instance-started");
        assert_eq!(lifecycle.source, "/1.0/instances/web");

        let event = parse(r#"{"type":"operation","metadata":{"id":"u","status_code":200}}"#);
        let EventPayload::Operation(operation) = event.expect("an event").payload else {
            panic!("no operation event");
        };
        assert_eq!(operation.id, "u");

        let event = parse(r#"{"type":"logging","metadata":{"level":"info"}}"#);
        assert_eq!(
            event.expect("an event").payload,
            EventPayload::Other("logging".to_owned())
        );
        for nonsense in ["", "[]", "{}", r#"{"type":"lifecycle","metadata":3}"#] {
            assert!(parse(nonsense).is_err(), "{nonsense}");
        }
    }

    #[test]
    fn a_requestor_has_a_short_fingerprint_and_no_port() {
        let shown = |username: &str, address: &str| {
            Requestor {
                username: username.to_owned(),
                address: address.to_owned(),
            }
            .to_string()
        };
        assert_eq!(
            shown(&"fa25".repeat(16), "10.0.0.5:40112"),
            "certificate fa25fa25fa25 from 10.0.0.5"
        );
        assert_eq!(shown("root", "@"), "root");
    }
}
