//! Decides what happens to the workloads of a failed member.
//!
//! An exclusive workload may still run on a member that Incus lists as offline. So it restarts elsewhere only if all
//! its disks are on a shared pool, and only after the member is *fenced*: there is evidence that the machine is off.

pub mod lease;
mod outlook;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::agent::FleetView;
use crate::app::observation::Workload;
use crate::app::rollout::{Inputs, placement};
use crate::app::spec::{Placement, VolumeClass};
use crate::value::moment::Moment;

pub use outlook::{Fate, Outlook};

/// The author of a [`FenceRecord`] that follows from a dead lease.
pub const SANLOCK: &str = "sanlock";

/// The profile `fence.<member>`: the confirmation that a member is off, by a person or by sanlock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceRecord {
    pub by: String,
    pub at: Moment,
    /// The member's last heartbeat. The confirmation doesn't count for a later outage, which has a later heartbeat.
    pub outage: String,
}

impl FenceRecord {
    pub const KEY: &str = "user.homelab-ops.fence";

    pub fn profile_name(member: &str) -> String {
        format!("fence.{member}")
    }

    pub fn member_of(profile: &str) -> Option<&str> {
        profile.strip_prefix("fence.")
    }

    pub fn evidence(&self) -> String {
        format!("{} has confirmed that its member is off", self.by)
    }
}

/// Returns the record that fences a member in its current outage.
pub fn fence<'a>(view: &FleetView<'a>, member: &str) -> Option<&'a FenceRecord> {
    view.fleet
        .fences
        .get(member)
        .filter(|fence| view.outages.get(member) == Some(&fence.outage))
}

/// Returns the TCP endpoints at the own addresses of the apps that run only on `member`.
pub fn endpoints(fleet: &crate::store::Fleet, member: &str) -> Vec<std::net::SocketAddrV4> {
    let is_only_there = |app: &str| {
        let slots = fleet
            .apps
            .get(app)
            .into_iter()
            .flat_map(|record| record.work.slots.values());
        let members: BTreeSet<Option<&str>> = slots
            .flat_map(|slot| &slot.workloads)
            .map(|one| one.member.as_deref())
            .collect();
        members == BTreeSet::from([Some(member)])
    };
    let mut endpoints = Vec::new();
    for (_, service) in fleet.with_addresses().filter(|(app, _)| is_only_there(app)) {
        let ports = service
            .ports
            .iter()
            .filter(|port| port.protocol == crate::service::Transport::Tcp);
        endpoints.extend(
            ports.filter_map(|port| {
                Some(std::net::SocketAddrV4::new(service.address?, port.listen))
            }),
        );
    }
    endpoints
}

/// Returns the member on which an exclusive workload can restart, or else why it must wait for its own member.
pub(crate) fn destination(inputs: &Inputs<'_>, workload: &Workload) -> Result<String, String> {
    let (spec, home) = (inputs.spec, workload.member.as_deref().unwrap_or_default());
    if spec.stack.is_some() {
        return Err(format!("its stack is on {home}"));
    }
    // Only an app with replicated volumes has its root disk on the shared pool.
    let is_shared = |volume: &crate::app::spec::Volume| volume.class == VolumeClass::Replicated;
    if spec.volumes.is_empty()
        || !spec.volumes.values().all(is_shared)
        || workload.place.machine().is_some()
    {
        return Err(format!("its disk is on {home}"));
    }
    if let Some(tie) = crate::moves::ties(spec).first() {
        return Err(format!("it uses {tie} of {home}"));
    }
    // `placement.member` doesn't count, because it may name the failed member.
    let placement = spec.group().map(Placement::in_group);
    let chosen = placement::choose_within(inputs, &workload.place, placement.as_ref());
    chosen
        .ok()
        .flatten()
        .ok_or_else(|| "no other member can take it".to_owned())
}

/// Returns the apps that can restart on another member only once `member` is fenced.
pub fn waiting_apps(view: &FleetView<'_>, member: &str) -> Vec<String> {
    apps_with(&Outlook::of(view, member), Fate::needs_confirmation)
}

fn apps_with(outlook: &Outlook, matches: fn(&Fate) -> bool) -> Vec<String> {
    let found = outlook.workloads.iter().filter(|(.., fate)| matches(fate));
    Vec::from_iter(found.map(|(app, ..)| app.clone()).collect::<BTreeSet<_>>())
}

/// Returns what a person should do about a member that is not online.
pub fn next_step(view: &FleetView<'_>, member: &str) -> String {
    let outlook = Outlook::of(view, member);
    let apps = apps_with(&outlook, Fate::needs_confirmation);
    let step = match fence(view, member).filter(|_| apps.is_empty()) {
        Some(fence) => format!(
            "{} has confirmed that the member is off. Repair it, and switch it on again.",
            fence.by
        ),
        None if apps.is_empty() => "Check the member's power and network. `incus cluster list` shows why the member is not online.".to_owned(),
        None => format!(
            "Check the member's power and network. If it is really off, run `homelabctl fence-confirm {member}`, so that {} can restart on another member.",
            apps.join(", ")
        ),
    };
    match apps_with(&outlook, Fate::is_automatic_failover).join(", ") {
        automatic if automatic.is_empty() => step,
        automatic => format!("The agent is about to restart {automatic} on another member. {step}"),
    }
}

/// Returns the advice for a workload that is out of reach and must not run twice.
pub(crate) fn advice(view: &FleetView<'_>, app: &str, workload: &Workload) -> String {
    let member = workload.member.as_deref().unwrap_or_default();
    match Outlook::of_app(view, app, member)
        .into_iter()
        .find(|(_, name, _)| *name == workload.name)
    {
        Some((.., fate @ Fate::Waits(_))) => format!("It {fate}. Bring that member back."),
        Some((.., fate)) => format!("It {fate}."),
        None => "Bring its member back.".to_owned(),
    }
}
