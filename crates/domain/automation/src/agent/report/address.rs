//! Reports which member answers for the address of an app.

use domain_fleet::observation::Status;
use domain_fleet::report::{Finding, Report};
use domain_fleet::view::FleetView;
use domain_protection::network_lease::outlook::is_evacuated;
use domain_protection::readiness;
use domain_workloads::address;

use super::state::unknown_members;

pub(super) fn report(
    view: &FleetView<'_>,
    app: &str,
    address: std::net::Ipv4Addr,
    report: &mut Report,
) {
    // A cut-off workload is already reported as a problem of the app, and the advice below would mislead.
    let mut workloads = view
        .apps
        .get(app)
        .into_iter()
        .flat_map(|observation| &observation.workloads);
    if workloads.any(|one| readiness::is_cut_off(view, one)) {
        return;
    }
    let agents = view.fleet.agent().and_then(|(name, _)| view.apps.get(name));
    let holders = Vec::from_iter(
        agents
            .into_iter()
            .flat_map(|agents| address::holders(address, agents)),
    );
    let target = agents.and_then(|agents| address::target(address, view.apps.get(app)?, agents));
    let subject = format!("the address {address} of app {app}");
    if holders.len() > 1 {
        report.problems.push(Finding::new(
            format!("Several members answer for {subject}: {}", holders.join(", ")),
            "Their agents don't hear each other, so clients may hear none of them. Check that the members are in one \
             network, and that no switch or hypervisor filters ARP or MAC addresses.",
        ));
    } else if let Some(target) = target {
        let target = target.name_and_member();
        report.addresses.push(format!(
            "The address {address} of app {app} leads to {target}."
        ));
    } else if let Some(member) = unknown_members(view, app).next() {
        report.problems.push(Finding::new(
format!("It is unknown whether member {member} answers for {subject}"),
format!("Incus on {member} doesn't answer, but the app may still run there. Try the address before you switch the machine off."),
));
    } else if let Some(member) = evacuated_member(view, app) {
        let name = view.fleet.unit_of(app).argument();
        report.problems.push(Finding::new(
            format!("No member answers for {subject}"),
            format!(
                "The evacuation of {member} has stopped the app. End the evacuation, or run `homelabctl move {name} MEMBER --allow-stop`."
            ),
        ));
    } else {
        report.problems.push(Finding {
            reason: view.reports.iter().find_map(|one| one.lan_error.clone()),
            ..Finding::new(
                format!("No member answers for {subject}"),
                "Check that an agent runs on a member with a running replica, and that no other machine uses the address.",
            )
        });
    }
}

/// Returns an evacuated member that has a workload of the app, if no workload runs.
pub(super) fn evacuated_member<'a>(view: &'a FleetView<'_>, app: &str) -> Option<&'a str> {
    let workloads = &view.apps.get(app)?.workloads;
    let mut members = workloads.iter().filter_map(|one| one.member.as_deref());
    members
        .find(|member| is_evacuated(view, member))
        .filter(|_| workloads.iter().all(|one| one.status != Status::Running))
}
