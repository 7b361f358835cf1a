//! The agent's decisions in one pass (one iteration of its control loop): whether this agent is the acting agent, the
//! only one that changes apps, and which task each app needs.
//!
//! The crate `agent` reads the cluster, calls [`Agent::pass`], and executes the result with `reconcile`.

mod boot;
pub mod delays;
pub mod duties;
pub mod event;
pub mod firewall;
mod jobs;
mod members;
mod moves;
mod networks;
pub mod order;
pub mod outcomes;
mod priority;
mod protection;
pub mod report;
mod restarts;
pub mod role;
pub mod schedule;
mod shutdown;
mod spread;
mod stagger;
pub mod stops;
mod task;
pub mod tasks;
mod timers;
mod updates;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::{Member, MemberStatus, Status, Workload};
use domain_fleet::store::fence::FenceRecord;
use domain_fleet::store::history::Author;
use domain_fleet::store::hold::Hold;
use domain_fleet::store::network_lease::LeaseMember;
use domain_fleet::store::notify::NotifyRecord;
use domain_fleet::store::record::Record as _;
use domain_fleet::store::run;
use domain_fleet::store::run::Run;
use domain_fleet::store::sanlock::LeaseRecord;
use domain_fleet::view::agents::Agents;
use domain_fleet::view::{FleetView, RESYNC_INTERVAL};
use domain_protection::network_lease::Hearing;

use order::Order;
use priority::Running;
use role::Role;
use schedule::{Action, Schedule, TaskKey, Version};
use stops::Stops;
use timers::Timers;

/// The time between two passes while the cluster cannot be read or a member does not answer.
pub const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The time between two passes while a member doesn't answer, but Incus doesn't list it as Offline yet.
const OUTAGE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The agent doesn't count a read that takes this long as evidence that a member or a process has failed. The database
/// leader may have changed during the read, and the other members and processes are slow too.
pub const SLOW_READ: Duration = Duration::from_secs(5);

/// The timeout of a read. Added to the interval between two heartbeats, it gives the 90 s after which the acting agent
/// loses its role.
pub const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// The state that an agent keeps between passes. Losing it only delays the agent's actions.
#[derive(Debug, Default)]
pub struct Agent {
    /// The name of the instance in which the agent runs.
    instance: String,
    timers: Timers,
    /// The timers that detect failures and trigger takeovers. Their clock is paused during slow reads.
    evidence: Timers,
    /// The uptime at the end of the last read.
    read_at: Duration,
    /// Whether the read of this pass was slow.
    is_slow: bool,
    running: Running,
    /// Whether the last pass postponed a task that was due.
    has_waiting_tasks: bool,
    /// The members that were not Online in the last complete read.
    away: BTreeSet<String>,
    /// The members that were Online in any complete read.
    seen_online: BTreeSet<String>,
    /// The offline members that may still be booting after a power cut of the site.
    booting: BTreeSet<String>,
    /// The offline members that have announced a shutdown, and may still be rebooting.
    rebooting: BTreeSet<String>,
    /// Tracks which instances have stopped, according to Incus's lifecycle events.
    pub stops: Stops,
    schedule: Schedule,
    /// The voters of network leases that the agent hears on the LAN. Set it before each pass.
    pub hearing: Hearing,
}

/// The reason why the agent discards a read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnreliableRead {
    #[error("the API of this member is blocked or slow: it did not answer within 60 s")]
    TimedOut,
    /// Incus lists all members as Offline for some seconds after its database leader has failed.
    #[error("the cluster does not list this member as Online")]
    NotOnline,
    /// No listed workload is this agent: its instance is a copy, its member was removed, or the list is incomplete.
    #[error("the fleet does not list this agent")]
    NotListed,
}

/// The decisions of one pass.
#[derive(Debug)]
pub struct Pass {
    /// The name of the agent app.
    pub app: String,
    /// This agent's own workload.
    pub own: Workload,
    /// Whether the agent still has to mark its instance as ready.
    pub is_first: bool,
    /// Whether this agent acts, follows, or claims the role of the acting agent.
    pub role: Role,
    /// The tasks that may run. The agent cancels all other tasks.
    pub orders: BTreeMap<TaskKey, Order>,
    /// The names of the profiles that are no longer needed, such as an expired hold.
    pub expired: Vec<String>,
    /// Whether apps are down after a boot or during a failover. The agent postpones the reads for the status page while
    /// they are.
    pub is_recovering: bool,
    /// The longest time until the next pass.
    pub wait: Duration,
}

impl Pass {
    /// Whether restarting this agent would fail a rollout of the agent app. This includes repairs, such as on a new
    /// member, which publish no new revision.
    pub fn is_rolling_out(&self, view: &FleetView<'_>) -> bool {
        let Self { app, own, .. } = self;
        let slot = view
            .fleet
            .apps
            .get(app)
            .and_then(|record| record.rollout_record.slots.get(&own.place));
        view.fleet.is_changing(app)
            || slot.is_some_and(|slot| {
                slot.generation == own.generation && slot.serving != Some(own.generation)
            })
    }
}

/// Checks that the read lists the agent's own `member` as Online.
pub fn validate_read(members: &[Member], member: Option<&str>) -> Result<(), UnreliableRead> {
    let is_online = |name: &str| {
        members
            .iter()
            .any(|one| one.name == name && one.status == MemberStatus::Online)
    };
    member
        .is_none_or(is_online)
        .then_some(())
        .ok_or(UnreliableRead::NotOnline)
}

impl Agent {
    /// Creates the state of the agent that runs in `instance`.
    pub fn new(instance: &str) -> Self {
        Self {
            instance: instance.to_owned(),
            ..Self::default()
        }
    }

    /// Restarts all timers and backoffs. Call it after a read that has failed.
    pub fn reset_timers(&mut self) {
        (self.timers, self.evidence) = Default::default();
        self.schedule = Schedule::default();
    }

    /// Records a read that timed out. As with a slow read, its duration doesn't count as evidence of a failure.
    pub fn skip_read(&mut self, uptime: Duration) {
        self.read_at = uptime;
    }

    /// Records the result of a task that a pass has ordered.
    pub fn finish(&mut self, key: TaskKey, version: Version, action: Action, uptime: Duration) {
        self.running.end(&key);
        self.schedule.finish(key, version, action, uptime);
    }

    /// Whether a task is due, and waits for others to end.
    pub fn has_waiting_tasks(&self) -> bool {
        self.has_waiting_tasks
    }

    /// Returns the tasks that have begun, and not ended.
    pub fn running(&self) -> impl Iterator<Item = &TaskKey> {
        self.running.keys()
    }

    /// Decides what to do. `took` is the duration of the read, and `uptime` is the agent's monotonic clock.
    ///
    /// # Errors
    /// If the read is incomplete. The agent changes nothing then.
    pub fn pass(
        &mut self,
        view: &FleetView<'_>,
        took: Duration,
        uptime: Duration,
    ) -> Result<Pass, UnreliableRead> {
        let mut apps = view.apps.iter();
        let found = apps.find_map(|(app, observation)| {
            Some((*app, observation, observation.workload(&self.instance)?))
        });
        let (app, observation, own) = found.ok_or(UnreliableRead::NotListed)?;
        let record = view.fleet.apps.get(app).ok_or(UnreliableRead::NotListed)?;
        validate_read(view.members, own.member.as_deref())?;
        self.is_slow = took >= SLOW_READ;
        let elapsed = uptime.saturating_sub(core::mem::replace(&mut self.read_at, uptime));
        self.timers.begin_pass(uptime);
        self.evidence.advance(if self.is_slow {
            Duration::ZERO
        } else {
            elapsed
        });
        self.stops.observe(view);
        self.forget_stops_of_shutdown(view);
        let limits = self.member_limits(view, observation);
        // Poll again soon if a member stops answering, because Incus sends no event when it marks a member Offline.
        if observation
            .workloads
            .iter()
            .any(|one| one.status == Status::Unknown)
            && self.away.is_empty()
        {
            self.timers.wake_in(OUTAGE_POLL_INTERVAL);
        }
        let lead = view.fleet.lead.as_ref();
        let role = role::role(
            &Agents {
                record,
                observation,
                lead,
            },
            own,
            view.fleet.rebooting(),
            (&mut self.evidence, self.is_slow),
            view.now,
        );
        let (mut orders, mut expired) = (BTreeMap::new(), Vec::new());
        if matches!(role, Role::Act(_)) {
            orders = match &view.fleet.shutdown {
                Some(record) => self.shutdown_orders(view, record),
                None => self.orders(view, &limits),
            };
            self.admit(view, &mut orders, took, uptime);
            expired = self.expired(view);
            // A slow read combines lists from different moments, so a new fence record could look as if its outage were
            // already over.
            expired.retain(|_| !self.is_slow);
        }
        Ok(Pass {
            app: app.to_owned(),
            own: own.clone(),
            is_first: !observation.ready.contains(&own.name),
            role,
            orders,
            expired,
            is_recovering: self.is_recovering(view),
            wait: self
                .timers
                .next()
                .min(self.evidence.next())
                .min(RESYNC_INTERVAL),
        })
    }

    fn author(&self, view: &FleetView<'_>) -> Author {
        Author {
            name: self.instance.clone(),
            at: view.now,
        }
    }

    fn expired(&mut self, view: &FleetView<'_>) -> Vec<String> {
        let holds = view
            .fleet
            .holds
            .iter()
            .filter(|(_, hold)| hold.is_expired(view.now));
        let mut expired: Vec<String> = holds.map(|(id, _)| Hold::profile_name(id)).collect();
        expired.extend(view.fleet.expired_joins());
        expired.extend(view.fleet.expired_uploads());
        expired.extend(view.fleet.expired_update_records());
        let is_silent = view
            .fleet
            .agent_settings()
            .is_some_and(|settings| settings.notify.is_none());
        expired.extend(
            (is_silent && view.fleet.notifications.is_some())
                .then(|| NotifyRecord::PROFILE.to_owned()),
        );
        let is_removed = |name: &&String| view.members.iter().all(|member| member.name != **name);
        let removed = view.fleet.leases.keys().filter(is_removed);
        expired.extend(removed.map(|member| LeaseRecord::profile_name(member)));
        let removed = view.fleet.lease_members.keys().filter(is_removed);
        expired.extend(removed.map(|member| LeaseMember::profile_name(member)));
        let fences = view.fleet.fences.keys();
        expired.extend(
            fences
                .filter(|member| domain_protection::recovery::fence(view, member).is_none())
                .map(|member| FenceRecord::profile_name(member)),
        );
        for (id, run) in &view.fleet.runs {
            let is_old = view.now.since(run.since) > run::RETENTION;
            if is_old
                && self.evidence.has_lasted(
                    format!("run {id} is at {}", run.counter),
                    run::HEARTBEAT_TIMEOUT,
                )
            {
                expired.push(Run::profile_name(id));
            }
        }
        expired
    }
}
