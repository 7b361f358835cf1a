//! Intercepts every request of a story's processes: injects faults, logs the request, and checks the invariants.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use serde_json::Value;
use simulator::server::{Control, Fate, FaultInjector, RequestView};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::happening::ExternalEvent;
use crate::invariants::{Judge, Violation};
use crate::random::Random;
use crate::seen;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Faults {
    /// The request at which the process is killed, before or after Incus handles it.
    pub(crate) killed: Option<(u64, Moment)>,
    /// The seed for network faults: lost requests, lost responses and late responses. 0 turns them off.
    pub(crate) network_seed: u64,
    /// External events, each with the number of the request that it precedes.
    pub(crate) meanwhile: [Option<(u64, ExternalEvent)>; 2],
    /// Whether network faults include writes that Incus handles minutes late.
    pub(crate) requests_are_held: bool,
    /// Whether all members lose power when the process is killed.
    pub(crate) power_cut: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Moment {
    Before,
    After,
}

/// With network faults, one in this many requests is affected.
const RARELY: u64 = 15;

/// The longest injected delay of a response, in milliseconds. It imitates a member that has lost its network.
const LATE: u64 = 35_000;

/// The longest delay before Incus handles a held request, in milliseconds.
const HELD: u64 = 200_000;

/// Holds the log and the invariant checker (`Judge`). All processes of a story share one `Monitor`.
pub(crate) struct Monitor {
    notes: Mutex<Notes>,
    pub(crate) control: Control,
}

pub(crate) struct Notes {
    began: Instant,
    /// The log of the story.
    pub(crate) log: Vec<String>,
    pub(crate) judge: Judge,
    /// The first broken invariant.
    pub(crate) violation: Option<Violation>,
    /// The previous instance list from Incus. `Judge::see` runs again only when the list changes.
    last: Bytes,
    /// The number of requests so far, including successful reads, which are not logged.
    requests: u64,
}

/// The fault injector of one process.
pub(crate) struct Process {
    pub(crate) name: char,
    trouble: Faults,
    random: Mutex<(u64, Random)>,
    pub(crate) killed: Notify,
    witness: Arc<Monitor>,
}

impl Monitor {
    pub(crate) fn new(judge: Judge, control: Control) -> Self {
        let notes = Mutex::new(Notes {
            began: Instant::now(),
            log: Vec::new(),
            judge,
            violation: None,
            last: Bytes::new(),
            requests: 0,
        });
        Self { notes, control }
    }

    pub(crate) fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Notes {
    pub(crate) fn log(&mut self, what: &str) {
        let time = self.began.elapsed().as_secs_f32();
        self.log
            .push(format!("{time:9.2} s {:5}  {what}", self.requests));
    }

    /// Runs a check, unless an invariant is already broken.
    pub(crate) fn judge(&mut self, judge: impl FnOnce(&mut Judge) -> Result<(), Violation>) {
        if self.violation.is_none() {
            self.violation = judge(&mut self.judge).err();
            if let Some(violation) = self.violation.clone() {
                self.log(&format!("!! {}: {}", violation.invariant, violation.detail));
            }
        }
    }

    pub(crate) fn observe(&mut self, control: &Control) {
        let members = control.members().into_iter();
        self.judge.unreachable = members.filter(|one| !control.answers(one)).collect();
        let list = control.instances();
        if list != self.last {
            let seen = seen::read(&list);
            self.last = list;
            self.judge.volumes = serde_json::from_value(control.volumes()).expect("volumes");
            let forwards = serde_json::from_value(control.forwards()).expect("forwards");
            self.judge(|judge| judge.see(seen, forwards));
        }
        self.judge.note_what_serves();
    }

    /// Rereads the forwards and volumes even if no instance has changed.
    pub(crate) fn reread(&mut self, control: &Control) {
        self.last.clear();
        self.observe(control);
    }
}

impl Process {
    pub(crate) fn new(name: char, trouble: Faults, witness: Arc<Monitor>) -> Self {
        Self {
            name,
            trouble,
            random: Mutex::new((0, Random::new(trouble.network_seed))),
            killed: Notify::new(),
            witness,
        }
    }

    /// Starts the external events that are due before this request.
    fn happen(&self, number: u64) {
        let due = self.trouble.meanwhile.iter().flatten();
        for (_, happening) in due.filter(|(at, _)| *at == number) {
            let mut notes = self.witness.notes();
            notes.observe(&self.witness.control);
            tokio::spawn(happening.begin(&self.witness.control, &mut notes));
        }
    }

    fn decide(&self, changes: bool) -> Fate {
        let mut drawn = self.random.lock().unwrap_or_else(PoisonError::into_inner);
        let (number, random) = &mut *drawn;
        *number += 1;
        self.happen(*number);
        if let Some((at, moment)) = self.trouble.killed
            && *number >= at
        {
            self.killed.notify_one();
            return match moment {
                Moment::After if *number == at => Fate::ResponseLost,
                Moment::Before | Moment::After => Fate::RequestLost,
            };
        }
        if self.trouble.network_seed == 0 || random.below(RARELY) > 0 {
            return Fate::Answered;
        }
        match random.below(4) {
            0 => Fate::RequestLost,
            1 => Fate::ResponseLost,
            2 if changes && self.trouble.requests_are_held => {
                // A request that Incus handles late can undo newer changes, so tell the judge to tolerate outages.
                self.witness.notes().judge.disturb(None);
                Fate::Held(Duration::from_millis(random.below(HELD)))
            }
            _ => Fate::Late(Duration::from_millis(random.below(LATE))),
        }
    }
}

impl FaultInjector for Process {
    fn fate(&self, asked: &RequestView<'_>) -> Fate {
        let line = asked.line();
        let fate = self.decide(!line.starts_with("GET"));
        let mut notes = self.witness.notes();
        notes.requests += 1;
        notes.observe(&self.witness.control);
        if line.starts_with("GET") && fate == Fate::Answered {
            return fate;
        }
        let body: Value = serde_json::from_slice(asked.body()).unwrap_or_default();
        let told = match fate {
            Fate::Answered => String::new(),
            fate => format!("  ({fate:?})"),
        };
        notes.log(&format!("{}  {}{told}", self.name, short(&line, &body)));
        if fate != Fate::RequestLost {
            notes.judge(|judge| judge.check_request(self.name, &line, &body));
        }
        fate
    }

    fn done(&self, asked: &RequestView<'_>, status: u16) {
        let body: Value = serde_json::from_slice(asked.body()).unwrap_or_default();
        let mut notes = self.witness.notes();
        let line = asked.line();
        notes.judge.note_record(self.name, &line, &body, status);
        if !line.starts_with("GET") && (line.contains("/forwards") || line.contains("/volumes")) {
            notes.reread(&self.witness.control);
        } else {
            notes.observe(&self.witness.control);
        }
    }
}

/// Shortens a request for the log to its method, its path, and the `name` or `action` in its body.
fn short(line: &str, body: &Value) -> String {
    let line = line.replace("/1.0/", "");
    let line = line.split('?').next().unwrap_or_default();
    let detail = ["name", "action"].map(|key| body[key].as_str().unwrap_or_default());
    format!("{line} {}", detail.concat())
}
