//! Defines the record of `homelabctl shutdown`, which prepares the whole cluster to be powered off.
//!
//! Without a quorum, Incus can't read a workload's stop signal or its grace period, so the last member to shut down
//! would kill its apps. `homelabctl shutdown` therefore stops all workloads while there is a quorum, and marks them as
//! if Incus had stopped them itself. The next boot is then the same as one after a power cut.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::AppType;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::needs::Order;
use crate::observation::{Status, Workload};
use crate::report::Finding;
use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::view::FleetView;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShutdownRecord {
    pub by: String,
    pub since: Moment,
    /// The start time of each running agent, by machine. A changed start time proves a boot, even if the clocks are
    /// wrong.
    pub agents: BTreeMap<String, String>,
    /// The workloads to stop, each with its start time before the shutdown.
    pub workloads: BTreeMap<String, String>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for ShutdownRecord {
    const PROFILE: &'static str = "shutdown";
    const KEY: &'static str = "user.homelab-ops.shutdown";
    /// An unreadable record blocks everything, because the members may go down at any moment.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockFleet;
    type Subject = ();
}

impl ShutdownRecord {
    /// Whether other operations must wait. They don't in a fleet without an agent, because nothing would delete the
    /// record after the boot.
    pub fn suspends_operations(&self) -> bool {
        !self.agents.is_empty()
    }

    /// Whether the agent should end the shutdown, because a member has booted.
    pub fn is_over(&self, view: &FleetView<'_>) -> bool {
        let has_booted = |(machine, start): (&String, &String)| {
            self.agents.get(machine).is_some_and(|then| then != start)
        };
        !self.suspends_operations() || agent_starts(view).iter().any(has_booted)
    }

    /// Returns the workloads that the shutdown has stopped, and that have not run since. Each app comes after those
    /// that it may depend on. Omits workloads that a rollout or a move has taken out of service.
    pub fn stopped<'a>(&self, view: &'a FleetView<'_>) -> Vec<&'a Workload> {
        let mut stopped = Vec::new();
        for app in start_order(view).items() {
            let (record, observation) = (&view.fleet.apps[app], &view.apps[app.as_str()]);
            if record.must_stay_off() || view.fleet.switching_move(app).is_some() {
                continue;
            }
            stopped.extend(observation.workloads.iter().filter(|one| {
                one.status == Status::Stopped
                    && self.workloads.get(&one.name) == Some(&one.started_at)
                    && !one.released
                    && !record.rollout_record.is_pending_delete(one)
                    && record.rollout_record.stop_of(one).is_none()
            }));
        }
        stopped
    }

    pub fn finding(&self) -> Finding {
        Finding::new(
            format!("{} has prepared the shutdown of the site", self.by),
            "The apps start at the next boot. To start them now, run `homelabctl shutdown --cancel`.",
        )
        .since(self.since)
    }
}

/// Returns the shutdown record, if it is keeping the apps off now. Its existence isn't enough: in a fleet without an
/// agent, it remains after the boot.
pub fn current<'a>(view: &FleetView<'a>) -> Option<&'a ShutdownRecord> {
    let record = view.fleet.shutdown.as_ref()?;
    let mut workloads = view
        .apps
        .values()
        .flat_map(|observation| &observation.workloads);
    let is_current = record.suspends_operations()
        || workloads.all(|one| one.status != Status::Running) && !record.stopped(view).is_empty();
    is_current.then_some(record)
}

pub fn agent_starts(view: &FleetView<'_>) -> BTreeMap<String, String> {
    let agents = view
        .agents()
        .into_iter()
        .flat_map(|all| &all.observation.workloads);
    agents
        .filter(|one| one.status == Status::Running)
        .filter_map(|one| Some((one.place.machine()?.to_owned(), one.started_at.clone())))
        .collect()
}

/// Returns the order in which all apps start. The agents are left out, because Incus stops them.
pub fn start_order(view: &FleetView<'_>) -> Order {
    let is_wanted = |app: &String| {
        let spec = view.fleet.apps[app].spec();
        view.apps.contains_key(app.as_str())
            && spec.is_some_and(|spec| spec.r#type != AppType::Agent)
    };
    let units = BTreeSet::from_iter(view.apps.keys().map(|app| view.fleet.unit_of(app)));
    let mut order = view.fleet.start_order(&units);
    order.retain(is_wanted);
    order
}
