//! One read of the whole fleet: its records, members and workloads.

pub mod agents;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_spec::value::moment::{InZone, Moment};

use crate::health::HealthReport;
use crate::observation::{ListedInstance, Member, MemberStatus, Observation, Status};
use crate::store::Fleet;
use agents::Agents;

/// The longest time between two passes of the agent.
pub const RESYNC_INTERVAL: Duration = Duration::from_secs(30);

/// A snapshot of all apps and members, from one read of the cluster.
#[derive(Debug)]
pub struct FleetView<'a> {
    /// The specs and records that are stored in the fleet project.
    pub fleet: &'a Fleet,
    /// The observed state of each app that is registered in the fleet project, by app name.
    pub apps: BTreeMap<&'a str, Observation>,
    /// The containers of each job in the project of the workloads, also of a destroyed one.
    pub jobs: BTreeMap<&'a str, Observation>,
    /// The orphaned instances: their config keys name an app that has no entry in the fleet project.
    pub strays: Vec<&'a str>,
    /// The stopped helper instances that run start hooks on a member.
    pub hook_runners: Vec<&'a ListedInstance>,
    /// The members; none where Incus is not clustered.
    pub members: &'a [Member],
    /// The members that run an older Incus than another member.
    pub blocked: &'a BTreeSet<String>,
    /// The members that vote in the cluster's database.
    pub voters: &'a BTreeSet<String>,
    /// The last heartbeat of each offline member.
    pub outages: &'a BTreeMap<String, String>,
    /// The reports of the running agents that have findings.
    pub reports: &'a [HealthReport],
    /// The project of the workloads.
    pub project: &'a str,
    pub now: Moment,
    pub in_zone: InZone,
}

impl FleetView<'_> {
    /// Returns the agents, if the fleet has an agent app.
    pub fn agents(&self) -> Option<Agents<'_>> {
        let (app, record) = self.fleet.agent()?;
        Some(Agents {
            record,
            observation: self.apps.get(app)?,
            lead: self.fleet.lead.as_ref(),
        })
    }

    /// Whether the agent's `maintenance` window is open; `None` if none is declared.
    pub fn is_in_maintenance(&self) -> Option<bool> {
        let window = self.fleet.agent_settings()?.maintenance.as_ref()?;
        Some((self.in_zone)(self.now, &window.timezone).is_some_and(|time| window.is_open(time)))
    }

    /// Whether an evacuated member doesn't answer. Incus lists it as Evacuated even if it is switched off, for example
    /// after `cluster.healing_threshold` has evacuated a dead member.
    pub fn is_evacuated_and_silent(&self, member: &Member) -> bool {
        let mut workloads = self.apps.values().flat_map(|app| &app.workloads);
        member.status == MemberStatus::Evacuated
            && workloads.any(|one| {
                one.status == Status::Unknown && one.member.as_ref() == Some(&member.name)
            })
    }
}

pub fn is_offline(view: &FleetView<'_>, member: &str) -> bool {
    view.members
        .iter()
        .any(|one| one.name == member && one.status == MemberStatus::Offline)
}
