//! Lists the features that stop working without agents, for the plan that destroys the agent app.

use domain_fleet::store::Fleet;

/// Returns one sentence for each address, copy and schedule that needs an agent.
pub fn ended_by_destroy(fleet: &Fleet) -> Vec<String> {
    let addresses = fleet.with_addresses().filter_map(|(app, service)| {
        Some(format!(
            "App {app} no longer answers at its address {}.",
            service.address?
        ))
    });
    let mut ended = Vec::from_iter(addresses);
    for unit in fleet.protected_units() {
        if fleet.standby(&unit).is_some() {
            ended.push(format!(
                "The standby copy of {unit} is no longer refreshed."
            ));
        }
        if fleet.has_auto_failover(&unit) {
            ended.push(format!("The automatic failover of {unit} ends."));
        }
        ended.extend(
            fleet
                .backup(&unit)
                .map(|backup| match backup.test_every_seconds {
                    Some(_) => format!("The scheduled backups and restore tests of {unit} end."),
                    None => format!("The scheduled backups of {unit} end."),
                }),
        );
    }
    let clients = fleet
        .apps
        .iter()
        .filter(|(_, record)| record.network_of().is_some());
    ended.extend(clients.map(|(app, _)| format!("App {app} no longer starts after a boot.")));
    let jobs = fleet
        .jobs
        .values()
        .filter_map(|job| job.live_entry()?.spec.as_ref());
    ended.extend(
        jobs.filter(|job| job.schedule.is_some())
            .map(|job| format!("Job {} no longer runs on its schedule.", job.name)),
    );
    ended.extend(
        fleet
            .auto_updated()
            .map(|(spec, _)| format!("The automatic updates of app {} end.", spec.name)),
    );
    ended.extend(
        fleet
            .pending_members()
            .map(|(name, _)| format!("Machine {name} no longer joins by itself.")),
    );
    if let Some(settings) = fleet.agent_settings() {
        let own = [
            (
                settings.reboot_members,
                "The members no longer reboot for their updates.",
            ),
            (settings.notify.is_some(), "The notifications end."),
            (
                settings.status_port.is_some(),
                "The status page and its metrics end.",
            ),
        ];
        ended.extend(
            own.into_iter()
                .filter(|(is_on, _)| *is_on)
                .map(|(_, text)| text.to_owned()),
        );
    }
    ended
}
