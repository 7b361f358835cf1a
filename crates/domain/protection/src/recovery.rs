//! Decides what happens to the workloads of a failed member.
//!
//! An exclusive workload, such as a database, must never run twice, but it may still run on a member that Incus lists
//! as offline. So it restarts elsewhere only if all its disks are on a shared pool, and only after the member is
//! *fenced*: there is evidence that the machine is off.

pub mod lease;
mod outlook;
mod stack;

use std::collections::BTreeSet;

use domain_fleet::observation::Workload;
use domain_fleet::report::in_seconds;
use domain_fleet::store::fence::{FenceRecord, is_confirmed};
use domain_fleet::unit::Unit;
use domain_fleet::view::{FleetView, is_offline};
use domain_workloads::rollout::relocation::ties;

use crate::{autostart, failover, report};

pub use outlook::{Fate, Outlook};
pub use stack::StackRecovery;

/// Returns the record that fences a member in its current outage.
pub fn fence<'a>(view: &FleetView<'a>, member: &str) -> Option<&'a FenceRecord> {
    view.fleet
        .fences
        .get(member)
        .filter(|fence| view.outages.get(member) == Some(&fence.outage))
}

/// Returns the TCP endpoints at the `service.address` of each app that runs only on `member`.
pub fn endpoints(fleet: &domain_fleet::store::Fleet, member: &str) -> Vec<std::net::SocketAddrV4> {
    let is_only_there = |app: &str| {
        let slots = fleet
            .apps
            .get(app)
            .into_iter()
            .flat_map(|record| record.rollout_record.slots.values());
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
            .filter(|port| port.protocol == domain_spec::service::Transport::Tcp);
        endpoints.extend(
            ports.filter_map(|port| {
                Some(std::net::SocketAddrV4::new(service.address?, port.listen))
            }),
        );
    }
    endpoints
}

/// Returns the apps that can restart on another member only once `member` is fenced.
pub fn waiting_apps(view: &FleetView<'_>, member: &str) -> Vec<String> {
    apps_with(&Outlook::of(view, member), Fate::needs_confirmation)
}

/// Returns the units that run on another member, and whose copy is on `member`. They can't fail over while it is down.
pub fn units_with_copy_on(view: &FleetView<'_>, outlook: &Outlook, member: &str) -> BTreeSet<Unit> {
    let units = outlook.workloads.iter().filter_map(|(app, _, fate)| {
        let Fate::Stays(home) = fate else {
            return None;
        };
        let unit = view.fleet.unit_of(app);
        view.fleet.standby(&unit)?;
        (failover::newest_copy(view.fleet, &unit, home)?.member == member).then_some(unit)
    });
    units.collect()
}

fn apps_with(outlook: &Outlook, matches: fn(&Fate) -> bool) -> Vec<String> {
    let found = outlook.workloads.iter().filter(|(.., fate)| matches(fate));
    Vec::from_iter(found.map(|(app, ..)| app.clone()).collect::<BTreeSet<_>>())
}

/// Returns advice for the user about a member that is not online.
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
pub fn advice(view: &FleetView<'_>, app: &str, workload: &Workload) -> String {
    let member = workload.member.as_deref().unwrap_or_default();
    match Outlook::of_app(view, app, member)
        .into_iter()
        .find(|(_, name, _)| *name == workload.name)
    {
        Some((.., fate @ Fate::Waits(_))) => {
            let restore = restore_advice(view, &view.fleet.unit_of(app), member);
            format!(
                "It {fate}. Bring that member back.{}",
                restore.unwrap_or_default()
            )
        }
        Some((.., fate)) => format!("It {fate}."),
        None => "Bring its member back.".to_owned(),
    }
}

/// Says how a unit without a standby starts from its backup while `home` is offline. The text begins with a space.
fn restore_advice(view: &FleetView<'_>, unit: &Unit, home: &str) -> Option<String> {
    let fleet = view.fleet;
    let (backup, names) = (report::last_backup(fleet, unit)?, unit.apps(fleet));
    let apps = names
        .iter()
        .filter_map(|app| Some((app, view.apps.get(app.as_str())?)));
    let is_possible = is_offline(view, home)
        && fleet.standby(unit).is_none()
        && fleet.specs_of(unit).flat_map(ties).next().is_none()
        && autostart::record::stays_off(fleet, unit, home, apps);
    let fence = if is_confirmed(view, home) {
        String::new()
    } else {
        format!("switch {home} off, run `homelabctl fence-confirm {home}`, and then ")
    };
    is_possible.then(|| {
        format!(
            " To start {unit} on another member from its backup, which is {} old, {fence}run `homelabctl restore {}`.",
            in_seconds(view.now, backup.at),
            unit.argument()
        )
    })
}
