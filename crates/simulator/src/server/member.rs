//! Simulates unreachable members: hanging requests, the Offline status, elections and loss of quorum. The durations
//! were measured on a real cluster of three members (Incus 6.0.4).

mod boot;
pub(super) mod service;

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::answer::ApiError;
use super::call::Call;
use super::instance::{Power, power};
use super::state::{Config, Key, State};
use super::{Incus, Machine};

pub(super) use boot::come_back;

/// How long a member must be unreachable before the cluster reports it as Offline.
const OFFLINE_AFTER: Duration = Duration::from_secs(20);

/// How long a request hangs on an unreachable member.
const HANGS: Duration = Duration::from_secs(20);

/// How long the election of a new database leader takes. Requests that need the database wait meanwhile.
const ELECTION: Duration = Duration::from_secs(9);

/// How long the cluster reports every member as Offline after an election.
const ALL_OFFLINE_AFTER_ELECTION: Duration = Duration::from_secs(4);

/// How long a request waits for a database without quorum.
const WITHOUT_QUORUM: Duration = Duration::from_secs(10);

/// The key that tells a member which instances to restart after a power cut.
const POWER: &str = "volatile.last_state.power";

#[derive(Default)]
pub(super) struct Member {
    pub(super) name: String,
    pub(super) config: Config,
    pub(super) groups: Vec<String>,
    pub(super) failure_domain: String,
    /// The member's machine, if the member belongs to a `Lan`.
    machine: Weak<Machine>,
    pub(super) is_evacuated: bool,
    /// When the member became unreachable.
    pub(super) silent_since: Option<Instant>,
    /// Whether the member has no power, and so boots when it comes back.
    is_off: bool,
    booted_at: Option<Instant>,
    /// Whether the member's local pools have no space left.
    pub(super) is_full: bool,
    pub(super) has_gpu: bool,
}

impl Member {
    pub(super) fn new(name: String, machine: Weak<Machine>) -> Self {
        Self {
            name,
            groups: vec!["default".to_owned()],
            failure_domain: "default".to_owned(),
            machine,
            booted_at: Some(Instant::now()),
            ..Self::default()
        }
    }

    /// Returns the member's address. A member without a `Machine` gets a fake one: `m2` has `192.0.2.2:8443`.
    pub(super) fn address(&self) -> String {
        match self.machine.upgrade() {
            Some(machine) => machine.address.clone(),
            None => format!("192.0.2.{}:8443", self.name.trim_start_matches('m')),
        }
    }

    /// Returns when the member has booted; `None` while it has no power.
    pub(super) fn boot(&self) -> Option<Instant> {
        self.booted_at.filter(|_| !self.is_off)
    }

    pub(super) fn is_offline(&self) -> bool {
        self.silent_since
            .is_some_and(|since| since.elapsed() >= OFFLINE_AFTER)
    }

    /// Whether the scheduler may choose this member. An unreachable member is still chosen until it is Offline.
    pub(super) fn takes_instances(&self) -> bool {
        !self.is_evacuated && !self.is_offline()
    }
}

impl State {
    pub(super) fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.name == name)
    }

    pub(super) fn machine(&self, member: &str) -> Option<Arc<Machine>> {
        self.member(member)?.machine.upgrade()
    }

    /// Returns the request's target member, or else the member that received the request.
    pub(super) fn requested_member<'a>(&'a self, call: &'a Call) -> &'a str {
        let named = call.target().or(call.asked.as_deref());
        named.unwrap_or(self.first())
    }

    /// Whether the member at this location is reachable. A standalone server always is.
    pub(super) fn answers(&self, location: &str) -> bool {
        self.member(location)
            .is_none_or(|member| member.silent_since.is_none())
    }

    /// Returns the database voters. In a cluster of two, only the first member votes.
    fn voters(&self) -> &[Member] {
        let voters = if self.members.len() < 3 { 1 } else { 3 };
        &self.members[..voters.min(self.members.len())]
    }

    pub(super) fn leader(&self) -> Option<&str> {
        let mut voters = self.voters().iter();
        let leader = voters.find(|member| member.silent_since.is_none());
        leader.map(|member| member.name.as_str())
    }

    fn has_quorum(&self) -> bool {
        let voters = self.voters();
        let answering = voters.iter().filter(|one| one.silent_since.is_none());
        answering.count() > voters.len() / 2
    }

    pub(super) fn roles(&self, index: usize) -> &'static [&'static str] {
        let name = self.members.get(index).map(|member| member.name.as_str());
        match index < self.voters().len() {
            true if name == self.leader() => &["database-leader", "database"],
            true => &["database"],
            false if self.members.len() == 2 => &["database-standby"],
            false => &[],
        }
    }

    /// Returns the `status` and `message` that the cluster reports for a member.
    pub(super) fn status(&self, member: &Member) -> (&'static str, &'static str) {
        let is_confused = self
            .election_ends
            .is_some_and(|end| Instant::now() < end + ALL_OFFLINE_AFTER_ELECTION);
        // Incus lists an evacuated member as such even if it is switched off.
        if member.is_evacuated {
            ("Evacuated", "Unavailable due to maintenance")
        } else if is_confused || member.is_offline() {
            ("Offline", "No heartbeat for 20s")
        } else {
            ("Online", "Fully operational")
        }
    }
}

/// Waits for the election of a database leader, if one is running. Fails after a delay if the cluster has no quorum, or
/// if `asked`, the member that received the request, is cut off.
pub(super) async fn database(incus: &Incus, asked: Option<&str>) -> Result<(), ApiError> {
    let (election_ends, is_there) = {
        let state = incus.state();
        let is_cut_off = asked.is_some_and(|member| !state.answers(member));
        (state.election_ends, state.has_quorum() && !is_cut_off)
    };
    if !is_there {
        sleep(WITHOUT_QUORUM).await;
        return Err(no_database());
    }
    if let Some(end) = election_ends {
        sleep_until(end).await;
    }
    Ok(())
}

pub(super) fn no_database() -> ApiError {
    ApiError::new(503, "Database is not available")
}

/// Hangs for a while if the member is unreachable, then fails unless the member has come back.
pub(super) async fn reach(incus: &Incus, location: &str) -> Result<(), ApiError> {
    if incus.state().answers(location) {
        return Ok(());
    }
    sleep(HANGS).await;
    // The member may have been removed meanwhile.
    let state = incus.state();
    if state.has_member(location) && state.answers(location) {
        Ok(())
    } else {
        Err(does_not_answer(location))
    }
}

/// Delays the caller if a member is unreachable but not yet Offline. Incus delays instance listings in the same way.
pub(super) async fn wait_for_silent_members(incus: &Incus) {
    let is_waited_for = |one: &Member| one.silent_since.is_some() && !one.is_offline();
    let waits = incus.state().members.iter().any(is_waited_for);
    if waits {
        sleep(HANGS).await;
    }
}

fn does_not_answer(location: &str) -> ApiError {
    ApiError::new(500, format!("Failed to connect to member \"{location}\""))
}

/// Waits until the member becomes unreachable, then returns the error with which its running operations fail.
pub(super) async fn lost(incus: &Incus, location: &str) -> ApiError {
    let mut cuts = incus.cuts.subscribe();
    loop {
        // The sender lives as long as the server, so this cannot fail.
        let _ = cuts.changed().await;
        if !incus.state().answers(location) {
            return does_not_answer(location);
        }
    }
}

/// Makes a member unreachable. If `power` is false, also stops its instances.
pub(super) fn cut_off(incus: &Incus, name: &str, power: bool) {
    {
        let mut state = incus.state();
        let leads = state.leader() == Some(name);
        let mut members = state.members.iter_mut();
        let Some(member) = members.find(|member| member.name == name) else {
            return;
        };
        member.silent_since.get_or_insert_with(Instant::now);
        member.is_off |= !power;
        if leads {
            state.election_ends = Some(Instant::now() + ELECTION);
        }
        for of in state.located(name) {
            state.change(&of, |instance| {
                instance.busy = None;
                if !power && instance.power != Power::Stopped {
                    // Keep `volatile.last_state.power`, so that the member restarts the instance later.
                    (instance.power, instance.pid) = (Power::Stopped, 0);
                }
            });
        }
    }
    incus.cuts.send_replace(());
}

/// Stops a member's instances as its shutdown does, and powers the member off.
pub(super) fn shut_down(incus: &Incus, name: &str) {
    let mut running = incus.state().located(name);
    running.retain(|of| incus.state().instances[of].power != Power::Stopped);
    for of in running {
        power::crash(incus, &of, "");
        incus
            .state()
            .change(&of, |instance| instance.set(POWER, "RUNNING"));
    }
    cut_off(incus, name, false);
}

/// Powers a member off and skips the delays: the member is Offline at once, and the election is over.
pub(super) fn go_offline(incus: &Incus, name: &str) {
    cut_off(incus, name, false);
    let mut state = incus.state();
    state.election_ends = None;
    if let Some(member) = state.members.iter_mut().find(|one| one.name == name) {
        member.silent_since = Some(Instant::now() - OFFLINE_AFTER);
    }
}

impl State {
    fn located(&self, member: &str) -> Vec<Key> {
        let instances = self.instances.iter();
        let here = instances.filter(|(_, instance)| instance.location == member);
        here.map(|(of, _)| of.clone()).collect()
    }
}
