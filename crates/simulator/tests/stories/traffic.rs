//! Watches the requests of all processes, to find the cue of the next event.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use reconcile::clock;
use simulator::server::{Fate, FaultInjector, RequestView};
use tokio::sync::{Notify, oneshot};

use crate::process::Process;

#[derive(Default)]
pub(crate) struct Traffic {
    trap: Mutex<Option<Trap>>,
    clocks: Mutex<Clocks>,
    /// Notified when an instance or a volume may have changed.
    pub(crate) changed: Notify,
}

/// Waits for one request.
pub(crate) struct Trap {
    /// The process whose requests count. If `None`, it is the first one that sends a change with `text`.
    pub(crate) sender: Option<Arc<Process>>,
    pub(crate) text: String,
    /// How many requests pass first.
    pub(crate) passes: u64,
    /// The outcome of the request. With another than `Answered`, the trap waits for a change.
    pub(crate) fate: Fate,
    pub(crate) sprung: oneshot::Sender<Arc<Process>>,
}

#[derive(Default)]
pub(crate) struct Clocks {
    /// The error in milliseconds of each wrong clock, by [`Process::member`].
    offsets: BTreeMap<Option<String>, i64>,
    /// The member whose agent has last written the record of the acting agent.
    pub(crate) acting: String,
}

impl Clocks {
    pub(crate) fn offset(&self, machine: &Option<String>) -> i64 {
        self.offsets.get(machine).copied().unwrap_or(0)
    }

    pub(crate) fn set(&mut self, machine: Option<String>, offset: i64) {
        self.offsets.insert(machine, offset);
        self.update_jobs();
    }

    pub(crate) fn correct_all(&mut self) {
        self.offsets.clear();
        self.update_jobs();
    }

    /// The jobs of the acting agent are tasks outside [`Process::run`], so they read the clock of the thread.
    fn update_jobs(&self) {
        clock::set_offset(self.offset(&Some(self.acting.clone())));
    }
}

impl Traffic {
    pub(crate) fn set_trap(&self, trap: Option<Trap>) {
        *self.trap.lock().expect("the trap") = trap;
    }

    pub(crate) fn clocks(&self) -> MutexGuard<'_, Clocks> {
        self.clocks.lock().expect("the clocks")
    }
}

impl Trap {
    /// `change` is the request line and the body, unless the request only reads.
    fn springs(&mut self, process: &Arc<Process>, change: Option<&str>) -> bool {
        if change.is_some_and(|change| change.contains(&self.text)) {
            self.sender.get_or_insert_with(|| Arc::clone(process));
        }
        if !self
            .sender
            .as_ref()
            .is_some_and(|sender| Arc::ptr_eq(sender, process))
        {
            return false;
        }
        let is_due = self.passes == 0;
        self.passes = self.passes.saturating_sub(1);
        is_due && (change.is_some() || self.fate == Fate::Answered)
    }
}

/// The socket of one process.
pub(crate) struct Tap(pub(crate) Arc<Traffic>, pub(crate) Arc<Process>);

impl FaultInjector for Tap {
    fn fate(&self, request: &RequestView<'_>) -> Fate {
        let (Self(traffic, process), line) = (self, request.line());
        let change = (!line.starts_with("GET"))
            .then(|| format!("{line} {}", String::from_utf8_lossy(request.body())));
        match &change {
            Some(change) => tracing::debug!("{}: {change}", process.name),
            None => tracing::trace!("{}: {line}", process.name),
        }
        let mut trap = traffic.trap.lock().expect("the trap");
        if let Some(trap) = trap.take_if(|trap| trap.springs(process, change.as_deref())) {
            let _ = trap.sprung.send(Arc::clone(process));
            return trap.fate;
        }
        match process.remaining_pause() {
            // A pause reaches the jobs of an agent only through their requests.
            pause if !pause.is_zero() && process.member.is_some() => Fate::Late(pause),
            _ => Fate::Answered,
        }
    }

    fn done(&self, request: &RequestView<'_>, status: u16) {
        let (Self(traffic, process), line) = (self, request.line());
        let is_change = !line.starts_with("GET") && status < 300;
        if line.contains("/wait") || is_change && !line.contains("/profiles") {
            traffic.changed.notify_one();
        } else if is_change
            && let Some(member) = &process.member
            && String::from_utf8_lossy(request.body()).contains("user.homelab-ops.lead")
        {
            let mut clocks = traffic.clocks();
            clocks.acting.clone_from(member);
            clocks.update_jobs();
        }
    }
}
