//! Builds the status report of a fleet: each problem with its cause, start time and a command to fix it. All facts
//! come from Incus, so the report needs no running agent.

mod address;
mod app;
pub mod health;
mod state;

use domain_fleet::observation::{MemberStatus, Status, Workload};
use domain_fleet::report::object::Object;
use domain_fleet::report::{Finding, Report, in_seconds};
use domain_fleet::store::Progress;
use domain_fleet::store::run::HEARTBEAT_TIMEOUT;
use domain_fleet::store::unreadable::Blocked;
use domain_fleet::view::agents::Agents;
use domain_fleet::view::{FleetView, RESYNC_INTERVAL};
use domain_protection::volume_findings::VolumeFindings;
use domain_spec::app::AppSpec;
use domain_spec::value::moment::Moment;
use domain_workloads::networking::probe;

pub use state::AppState;

/// Returns the full report that `homelabctl status` prints for the fleet.
pub fn complete(view: &FleetView<'_>, volume_findings: &VolumeFindings) -> Report {
    let mut report = for_fleet(view, None);
    domain_protection::report::add(&mut report, view, volume_findings, None);
    report
}

/// Returns the report for the fleet, or for one app.
pub fn for_fleet(view: &FleetView<'_>, only: Option<&str>) -> Report {
    for_apps(view, only.as_ref().map(core::slice::from_ref))
}

/// Returns the report for the fleet, or for some apps.
pub fn for_apps(view: &FleetView<'_>, only: Option<&[&str]>) -> Report {
    let mut report = Report::default();
    match view.agents().map(|agents| acting(&agents, view.now)) {
        Some(Ok(agent)) => report.acting = Some(agent.name_and_member()),
        Some(Err(finding)) if only.is_none() => report.problems.push(*finding),
        Some(Err(finding)) => report.notes.push(*finding),
        None => report.notes.push(Finding::new(
            "The fleet has no agent, so only `tofu apply` repairs apps",
            "Add a `homelab_app` with `type = \"agent\"` and `replicas = \"per-node\"`.",
        )),
    }
    if only.is_none() {
        report_cluster(view, &mut report);
        report.notes.extend(view.fleet.first_stop_notes());
    }
    report
        .problems
        .splice(..0, view.fleet.findings_that_block(&Blocked::Fleet));
    if let Some(shutdown) = domain_fleet::store::shutdown::current(view) {
        report.problems.insert(0, shutdown.finding());
        return report;
    }
    for (name, record) in view
        .fleet
        .apps
        .iter()
        .filter(|(name, _)| only.is_none_or(|only| only.contains(&name.as_str())))
    {
        if let Some(seen) = view.apps.get(name.as_str()) {
            report.add_about(&Object::App(name.clone()), |report| {
                let known = report.problems.len();
                app::report(view, name, record, seen, report);
                let is_changing = matches!(&report.problems[known..], [only] if only.is_change);
                if let Some(address) = record
                    .spec()
                    .filter(|_| !record.is_destroyed() && record.stopped().is_none())
                    .and_then(AppSpec::address)
                {
                    address::report(view, name, address, report);
                    // While an exclusive app is being replaced, no member answers for its address. That is expected, so
                    // don't report it.
                    if is_changing {
                        report.problems.truncate(known + 1);
                    }
                }
            });
        }
    }
    super::firewall::report::add_published(&mut report, view, only);
    report.problems.extend(probe::findings(view, only));
    crate::job::report::add(&mut report, view, only);
    report
}

/// Returns the acting agent, or a finding that explains why no agent acts.
pub fn acting<'a>(agents: &Agents<'a>, now: Moment) -> Result<&'a Workload, Box<Finding>> {
    let running = agents
        .observation
        .workloads
        .iter()
        .filter(|one| one.status == Status::Running);
    let primary = agents.primary();
    let mut able =
        running.filter(|one| primary.is_none_or(|primary| one.place.machine() == Some(primary)));
    let log =
        |agent: &Workload| format!("Read its log: `incus console {} --show-log`.", agent.name);
    let mut finding = match (agents.holder().zip(agents.lead), able.next(), primary) {
        (Some((holder, lead)), ..) if now.since(lead.at) <= HEARTBEAT_TIMEOUT => return Ok(holder),
        (Some((holder, lead)), ..) => Finding::new(
            format!(
                "No agent acts: agent {} has not read the cluster for {}",
                holder.name,
                in_seconds(now, lead.at)
            ),
            format!(
                "{} If the log shows no error, compare the clocks of this computer and the agent's member.",
                log(holder)
            ),
        ),
        (None, Some(agent), _) => Finding::new(
            format!(
                "No agent acts: agent {} runs, but has not taken over yet",
                agent.name
            ),
            format!("It should take over within 30 seconds. {}", log(agent)),
        ),
        (None, None, Some(primary)) => Finding::new(
            format!("No agent acts: only the one on {primary} may act, and no agent runs there"),
            format!(
                "Start or restore member {primary} and run `homelabctl agent deploy`, or remove `primary` from the \
                 agent's declaration and run `tofu apply`."
            ),
        ),
        (None, None, None) => Finding::new(
            "No agent acts: none is running",
            "Run `tofu apply` or `homelabctl agent deploy`.",
        ),
    };
    finding.since = agents.lead.map(|lead| lead.at);
    if agents.record.last_good().is_none()
        && matches!(agents.record.progress(), Progress::WithApply(_))
    {
        finding.is_change = true;
        "An apply is creating the agents. Run `tofu apply` again if it has ended."
            .clone_into(&mut finding.help);
    }
    Err(Box::new(finding))
}

fn report_cluster(view: &FleetView<'_>, report: &mut Report) {
    for member in view.members {
        let name = &member.name;
        report.add_about(&Object::Member(name.clone()), |report| match member.status {
            MemberStatus::Online if view.blocked.contains(name) => report.notes.push(Finding::new(
                format!("Member {name} runs an older Incus than another member"),
                format!("Incus lists the member as Blocked, but its apps keep running. Upgrade Incus on {name}."),
            )),
            MemberStatus::Online => {}
            MemberStatus::Evacuated if view.is_evacuated_and_silent(member) => report.notes.push(Finding::new(
                format!("Member {name} is evacuated, and doesn't answer"),
                format!("Unless you have switched it off, check its power and network. Then run `homelabctl evacuate {name} --end`."),
            )),
            MemberStatus::Evacuated => report.notes.push(Finding::new(
                format!("Member {name} is evacuated"),
                format!("When the member's maintenance is over, run `homelabctl evacuate {name} --end`. If you have declared its `state`, apply `state = \"online\"` instead."),
            )),
            MemberStatus::Offline if view.fleet.rebooting() == Some(name) => report.problems.push(Finding::new(format!("Member {name} is rebooting"), "Wait until it is back.")),
MemberStatus::Offline | MemberStatus::Other => report.problems.push(Finding::new(
                format!("Member {name} is not online"),
                domain_protection::recovery::next_step(view, name))),
 });
    }
    report.notes.extend(
        view.fleet
            .moves
            .values()
            .filter_map(|(_, record)| record.note(view)),
    );
    report.problems.extend(view.fleet.join_findings());
    report.notes.extend(
        view.fleet
            .reboot
            .iter()
            .map(|(_, record)| crate::reboot::note(record, view)),
    );
    for one in &view.fleet.unreadable {
        match &one.blocks {
            Blocked::Nothing => report.notes.push(one.finding()),
            // `for_apps` puts this finding at the top of every report.
            Blocked::Fleet => {}
            // The report of each of the unit's apps includes this finding.
            Blocked::Unit(unit) if !unit.apps(view.fleet).is_empty() => {}
            _ => report.problems.push(one.finding()),
        }
    }
    for one in view.reports.iter().filter(|one| one.lan_error.is_some()) {
        report.problems.push(Finding {
            reason: one.lan_error.clone(),
            ..Finding::new(
                format!("Agent {} can't answer for the addresses of apps", one.agent),
                "Correct the network of its member. The agent tries again every few seconds.",
            )
            .about(Object::Agent(one.agent.clone()))
        });
    }
    for one in view.reports.iter().filter(|one| one.page_error.is_some()) {
        report.problems.push(Finding {
            reason: one.page_error.clone(),
            ..Finding::new(
                format!(
                    "Agent {} can't serve the status page or the console",
                    one.agent
                ),
                "If another program uses the port, change `status_page.port` or `console.port`.",
            )
            .about(Object::Agent(one.agent.clone()))
        });
    }
    report.notes.extend(
        view.fleet
            .notifications
            .iter()
            .filter(|_| view.fleet.agent().is_some())
            .filter_map(domain_fleet::store::notify::NotifyRecord::finding),
    );
    crate::update::report::report_lookups(view, report);
    domain_fleet::store::sync::report::add(report, view.fleet, view.now);
    if let Some(lead) = view
        .fleet
        .lead
        .as_ref()
        .filter(|lead| lead.at.since(view.now) > RESYNC_INTERVAL)
    {
        report.notes.push(Finding::new(
            format!(
                "The clock of agent {} is {} ahead of this computer",
                lead.instance,
                in_seconds(lead.at, view.now)
            ),
            "Synchronise both clocks: `timedatectl set-ntp true`.",
        ));
    }
    if !view.strays.is_empty() {
        report.notes.push(Finding::new(
            format!(
                "These instances belong to no app of this fleet: {}",
                view.strays.join(", ")
            ),
            "These instances may belong to another fleet. The agent leaves them alone.",
        ));
    }
}
