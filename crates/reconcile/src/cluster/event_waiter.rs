//! Waiting until something happens to a workload, or a time is over.
//!
//! One stream of events serves all apps of a process. Events only wake: what happened is read from the lists, because events
//! get lost. One thing is in no list: that the guest of a virtual machine has restarted itself.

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

/// What can change the situation of a workload from outside; our own reads and patches make other events.
const WAKE_ACTIONS: [&str; 6] = [
    "instance-started",
    "instance-ready",
    "instance-shutdown",
    "instance-stopped",
    "instance-deleted",
    RESTARTED,
];

/// What tells that an instance has restarted. Incus 6.0.6 and later do not note the time of a restart that the guest of a
/// virtual machine began.
const RESTARTED: &str = "instance-restarted";

/// How many events are kept for an app that is not waiting. It looks again at once if it has missed some.
const BACKLOG: usize = 256;

/// The stream of events of a process, open as long as an app listens.
#[derive(Default)]
pub(crate) struct SharedEvents(Mutex<Weak<Stream>>);

/// Something that happened to an instance.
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
        let (sender, news) = broadcast::channel(BACKLOG);
        let reader = tokio::spawn(read(events, sender));
        let stream = Arc::new(Stream {
            receiver: news,
            reader,
        });
        *shared = Arc::downgrade(&stream);
        Some(stream)
    }
}

/// Passes the events on until the stream ends.
async fn read(mut events: EventStream, news: broadcast::Sender<InstanceEvent>) {
    while let Some(Ok(event)) = events.next().await {
        if let Some(happened) = instance_event(&event.payload) {
            // This fails while no app listens.
            let _ = news.send(happened);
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
    /// Listens from now on; without a stream of events it is the timer alone that wakes.
    pub(crate) async fn listen(cluster: &Cluster) -> Self {
        let stream = cluster.reads.events.stream(cluster).await;
        let events = stream.map(|stream| {
            let news = stream.receiver.resubscribe();
            (stream, news)
        });
        Self {
            events,
            restarted: BTreeSet::new(),
        }
    }

    /// The instances that have restarted since the last call, as far as events have told it by now.
    pub(crate) fn restarted(&mut self) -> BTreeSet<String> {
        while let Some((_, news)) = &mut self.events {
            match news.try_recv() {
                Ok(happened) => self.note(&happened),
                Err(TryRecvError::Lagged(_)) => {}
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Closed) => self.events = None,
            }
        }
        core::mem::take(&mut self.restarted)
    }

    fn note(&mut self, happened: &InstanceEvent) {
        if happened.has_restarted {
            self.restarted.insert(happened.name.clone());
        }
    }

    /// Waits for `time`, or less if something happens to an instance that `concerns` us.
    pub(crate) async fn wait(&mut self, time: Duration, concerns: impl Fn(&str) -> bool) {
        let timer = sleep(time);
        tokio::pin!(timer);
        loop {
            let Some((_, news)) = &mut self.events else {
                return timer.await;
            };
            let happened = tokio::select! {
                biased;
                () = &mut timer => return,
                happened = news.recv() => happened,
            };
            match happened {
                Ok(happened) => {
                    self.note(&happened);
                    if concerns(&happened.name) {
                        return;
                    }
                }
                Err(RecvError::Lagged(_)) => return,
                // The stream is gone, and events with it: look at once, and keep to the timer from now on.
                Err(RecvError::Closed) => {
                    self.events = None;
                    return;
                }
            }
        }
    }
}

/// The instance whose situation an event has changed.
fn instance_event(happening: &EventPayload) -> Option<InstanceEvent> {
    let EventPayload::Lifecycle(lifecycle) = happening else {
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
    fn a_guest_that_restarts_itself_is_noted_until_somebody_asks() {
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
            let happened = instance_event(&EventPayload::Lifecycle(lifecycle));
            waiter.note(&happened.expect("an event that wakes"));
        }
        assert_eq!(waiter.restarted(), BTreeSet::from(["db-g1".to_owned()]));
        assert_eq!(waiter.restarted(), BTreeSet::new());
    }
}
