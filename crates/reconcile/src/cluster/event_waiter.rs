//! Waits for an instance event or a timeout. All apps of a process share one event stream.
//!
//! Events can get lost, so they only wake the caller, which then lists the instances. Only restart events are also
//! recorded, because no list shows that a VM guest has rebooted itself.

use core::time::Duration;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use incus::event::{EventFilter, EventPayload, EventStream};
use tokio::sync::Mutex;
use tokio::sync::broadcast::{
    self,
    error::{RecvError, TryRecvError},
};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::cluster::Cluster;

/// The lifecycle events that wake a waiting rollout. Omits the events that our own GET and PATCH requests cause.
const WAKE_ACTIONS: [&str; 6] = [
    "instance-started",
    "instance-ready",
    "instance-shutdown",
    "instance-stopped",
    "instance-deleted",
    RESTARTED,
];

/// The only sign that a VM guest has rebooted itself, because Incus 6.0.6 and later don't update the VM's start time.
const RESTARTED: &str = "instance-restarted";

/// How many events are buffered for an app that is not waiting. An app that has missed events wakes at once.
const BACKLOG: usize = 256;

/// The Incus event stream that all apps of this process share. It stays open while at least one app listens.
#[derive(Default)]
struct SharedEvents(Mutex<Weak<Stream>>);

#[derive(Debug, Clone)]
struct InstanceEvent {
    name: String,
    has_restarted: bool,
}

struct Stream {
    receiver: broadcast::Receiver<InstanceEvent>,
    reader: JoinHandle<()>,
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

impl SharedEvents {
    async fn stream(&self, cluster: &Cluster) -> Option<Arc<Stream>> {
        let mut shared = self.0.lock().await;
        if let Some(stream) = shared.upgrade()
            && !stream.reader.is_finished()
        {
            return Some(stream);
        }
        let filter = EventFilter {
            project: Some(cluster.project.clone()),
            lifecycle: true,
            operations: false,
        };
        let events = cluster.client.events(filter).await.ok()?;
        let (sender, receiver) = broadcast::channel(BACKLOG);
        let reader = tokio::spawn(read(events, sender));
        let stream = Arc::new(Stream { receiver, reader });
        *shared = Arc::downgrade(&stream);
        Some(stream)
    }
}

/// Broadcasts instance events to the listening apps until Incus's event stream ends.
async fn read(mut events: EventStream, sender: broadcast::Sender<InstanceEvent>) {
    while let Some(Ok(event)) = events.next().await {
        if let Some(event) = instance_event(&event.payload) {
            // `send` fails if no app is listening, which is harmless.
            let _ = sender.send(event);
        }
    }
}

/// A listener for the workloads of one app.
pub(crate) struct EventWaiter {
    events: Option<(Arc<Stream>, broadcast::Receiver<InstanceEvent>)>,
    /// The instances that have restarted since the last call of `restarted`.
    restarted: BTreeSet<String>,
}

impl EventWaiter {
    /// Subscribes to events. If the stream can't be opened, `wait` only sleeps.
    pub(crate) async fn listen(cluster: &Cluster) -> Self {
        let stream = cluster.shared::<SharedEvents>().stream(cluster).await;
        let events = stream.map(|stream| {
            let receiver = stream.receiver.resubscribe();
            (stream, receiver)
        });
        Self {
            events,
            restarted: BTreeSet::new(),
        }
    }

    /// Returns the instances for which a restart event has arrived since the last call.
    pub(crate) fn restarted(&mut self) -> BTreeSet<String> {
        while let Some((_, receiver)) = &mut self.events {
            match receiver.try_recv() {
                Ok(event) => self.record(&event),
                Err(TryRecvError::Lagged(_)) => {}
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Closed) => self.events = None,
            }
        }
        core::mem::take(&mut self.restarted)
    }

    fn record(&mut self, event: &InstanceEvent) {
        if event.has_restarted {
            self.restarted.insert(event.name.clone());
        }
    }

    /// Waits for `time`, or until an event arrives for an instance that `concerns` accepts.
    pub(crate) async fn wait(&mut self, time: Duration, concerns: impl Fn(&str) -> bool) {
        let timer = sleep(time);
        tokio::pin!(timer);
        loop {
            let Some((_, receiver)) = &mut self.events else {
                return timer.await;
            };
            let event = tokio::select! {
                biased;
                () = &mut timer => return,
                event = receiver.recv() => event,
            };
            match event {
                Ok(event) => {
                    self.record(&event);
                    if concerns(&event.name) {
                        return;
                    }
                }
                Err(RecvError::Lagged(_)) => return,
                // The stream has closed, so events may be lost. Return now; later calls of `wait` only sleep.
                Err(RecvError::Closed) => {
                    self.events = None;
                    return;
                }
            }
        }
    }
}

/// Converts an event that should wake a rollout. Returns `None` for other events.
fn instance_event(payload: &EventPayload) -> Option<InstanceEvent> {
    let EventPayload::Lifecycle(lifecycle) = payload else {
        return None;
    };
    if !WAKE_ACTIONS.contains(&lifecycle.action.as_str()) {
        return None;
    }
    Some(InstanceEvent {
        name: lifecycle.object().to_owned(),
        has_restarted: lifecycle.action == RESTARTED,
    })
}

#[cfg(test)]
mod tests {
    use incus::event::Lifecycle;

    use super::*;

    #[test]
    fn reports_a_guest_restart_once() {
        let mut waiter = EventWaiter {
            events: None,
            restarted: BTreeSet::new(),
        };
        for (action, source) in [
            (RESTARTED, "/1.0/instances/db-g1?project=p"),
            ("instance-started", "/1.0/instances/web-g0"),
        ] {
            let lifecycle = Lifecycle {
                action: action.to_owned(),
                source: source.to_owned(),
                ..Lifecycle::default()
            };
            let event = instance_event(&EventPayload::Lifecycle(lifecycle));
            waiter.record(&event.expect("an event that wakes"));
        }
        assert_eq!(waiter.restarted(), BTreeSet::from(["db-g1".to_owned()]));
        assert_eq!(waiter.restarted(), BTreeSet::new());
    }
}
