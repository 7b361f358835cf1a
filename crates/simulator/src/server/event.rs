//! The event stream: lifecycle and operation events, sent to each listener over a websocket.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::broadcast::{self, Receiver, Sender};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};

use super::call::Call;
use super::operation::now;

/// The number of events buffered for a listener. A listener that falls further behind is disconnected.
const BACKLOG: usize = 8192;

/// The interval between websocket pings.
const KEEPALIVE: Duration = Duration::from_secs(10);

/// The broadcast channel to all listeners.
pub(super) struct Events(Sender<Arc<Event>>);

#[derive(Debug)]
struct Event {
    kind: &'static str,
    project: String,
    text: String,
}

/// The events that a listener has subscribed to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Filter {
    /// Empty means all event types.
    kinds: Vec<String>,
    /// `None` means all projects.
    project: Option<String>,
}

/// A subscription that buffers events until its websocket is ready.
pub(super) struct Subscription {
    filter: Filter,
    receiver: Receiver<Arc<Event>>,
}

impl Default for Events {
    fn default() -> Self {
        Self(broadcast::channel(BACKLOG).0)
    }
}

impl Events {
    /// Sends a lifecycle event for the object with the URL `source`. Pass `name` only for an instance. If
    /// `is_asked_for` is true, the event names root as its `requestor`.
    pub(super) fn lifecycle(
        &self,
        action: &str,
        source: &str,
        (project, location): (&str, &str),
        name: Option<&str>,
        is_asked_for: bool,
    ) {
        let mut metadata = json!({ "action": action, "source": source });
        if is_asked_for {
            let requestor = json!({ "username": "root", "protocol": "unix", "address": "@" });
            metadata["requestor"] = requestor;
        }
        if let Some(name) = name {
            metadata["name"] = json!(name);
            metadata["project"] = json!(project);
        }
        self.send("lifecycle", project, location, &metadata);
    }

    /// Sends an event for an operation that started or ended.
    pub(super) fn operation(&self, project: &str, location: &str, operation: &Value) {
        self.send("operation", project, location, operation);
    }

    fn send(&self, kind: &'static str, project: &str, location: &str, metadata: &Value) {
        // Skip the serialisation in the common case of no listeners.
        if self.0.receiver_count() == 0 {
            return;
        }
        let event = json!({
            "type": kind, "timestamp": now(), "metadata": metadata, "location": location, "project": project,
        });
        // Sending fails only if the last listener has just disconnected.
        let _ = self.0.send(Arc::new(Event {
            kind,
            project: project.to_owned(),
            text: format!("{event}\n"),
        }));
    }

    pub(super) fn listen(&self, filter: Filter) -> Subscription {
        Subscription {
            filter,
            receiver: self.0.subscribe(),
        }
    }
}

impl Filter {
    pub(super) fn of(call: &Call) -> Self {
        let kinds = call.query.get("type").map(|kinds| kinds.split(','));
        Self {
            kinds: kinds.into_iter().flatten().map(str::to_owned).collect(),
            project: (!call.all_projects()).then(|| call.project().to_owned()),
        }
    }

    fn wants(&self, event: &Event) -> bool {
        let of_kind = self.kinds.is_empty() || self.kinds.iter().any(|kind| kind == event.kind);
        let of_project = self
            .project
            .as_ref()
            .is_none_or(|one| *one == event.project);
        of_kind && of_project
    }
}

impl Subscription {
    /// Forwards events to the websocket until either side closes it. While the listener's member is cut off, events are
    /// dropped and the connection stays open.
    pub(super) async fn forward_to(
        mut self,
        stream: impl AsyncRead + AsyncWrite + Unpin,
        is_cut_off: impl Fn() -> bool,
    ) {
        // Clients send only control frames, and tungstenite zeroes the whole buffer for each read.
        let config = WebSocketConfig::default().read_buffer_size(256);
        let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
        let (mut to, mut from) = socket.split();
        // The first ping is sent immediately, as in Incus.
        let mut keepalive = tokio::time::interval(KEEPALIVE);
        loop {
            let message = tokio::select! {
                biased;
                _ = keepalive.tick() => Message::Ping(b"keepalive".as_slice().into()),
                event = self.receiver.recv() => match event {
                    Ok(_) if is_cut_off() => continue,
                    Ok(event) if self.filter.wants(&event) => Message::text(event.text.as_str()),
                    Ok(_) => continue,
                    // The listener fell behind, or the server stopped.
                    Err(_) => return,
                },
                heard = from.next() => match heard {
                    Some(Ok(_)) => continue,
                    Some(Err(_)) | None => return,
                },
            };
            if to.send(message).await.is_err() {
                return;
            }
        }
    }
}
