//! Records the requests that machines receive, and lets a test run code between two requests.

use std::sync::{Arc, Mutex, MutexGuard};

use serde_json::Value;
use simulator::server::{Fate, FaultInjector, RequestView};

pub(crate) struct Request {
    /// The machine and request line, such as `b: PUT /1.0/cluster`.
    pub(crate) line: String,
    pub(crate) body: Value,
}

type Act = Box<dyn FnOnce() + Send>;
type Decide = Box<dyn FnMut(&Request) -> Fate + Send>;

#[derive(Default)]
pub(crate) struct Traffic {
    /// The write requests, except those for the fleet project.
    pub(crate) writes: Vec<Request>,
    /// Chooses the outcome of each write request.
    pub(crate) on_write: Option<Decide>,
    /// A prefix and a callback. The callback runs once, after the first request whose line starts with the prefix.
    pub(crate) after: Option<(&'static str, Act)>,
}

/// Records the requests to one machine.
pub(crate) struct Port {
    pub(crate) machine: String,
    pub(crate) traffic: Arc<Mutex<Traffic>>,
}

impl Port {
    fn line(&self, asked: &RequestView<'_>) -> String {
        format!("{}: {}", self.machine, asked.line())
    }
}

impl FaultInjector for Port {
    fn fate(&self, asked: &RequestView<'_>) -> Fate {
        let line = self.line(asked);
        let others = [": GET ", "project=homelab", ": POST /1.0/projects"];
        if others.iter().any(|part| line.contains(part)) {
            return Fate::Answered;
        }
        let body = serde_json::from_slice(asked.body()).unwrap_or_default();
        let (request, mut traffic) = (Request { line, body }, lock(&self.traffic));
        let fate = traffic.on_write.as_mut().map(|decide| decide(&request));
        traffic.writes.push(request);
        fate.unwrap_or(Fate::Answered)
    }

    fn done(&self, asked: &RequestView<'_>, _: u16) {
        let after = &mut lock(&self.traffic).after;
        if let Some((_, act)) = after.take_if(|(start, _)| self.line(asked).starts_with(*start)) {
            act();
        }
    }
}

/// Locks `traffic`. Panics if a failed assertion in a server task has poisoned the mutex, so that the test fails.
pub(crate) fn lock(traffic: &Mutex<Traffic>) -> MutexGuard<'_, Traffic> {
    traffic.lock().expect("no request breaks an invariant")
}
