//! What is not as declared, why, since when, and which command helps. It needs no running agent: all facts are in Incus.

mod app;

use super::role::Agents;
use super::{FleetView, RESYNC_INTERVAL};
use crate::address;
use crate::app::observation::{MemberStatus, Status, Workload};
use crate::app::spec::AppSpec;
use crate::store::run::HEARTBEAT_TIMEOUT;
use crate::value::duration;
use crate::value::moment::Moment;

/// One thing that a person should know.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Finding {
    /// What is wrong, as a sentence without its full stop.
    pub what: String,
    /// Why, as Incus or the workload has said it.
    pub reason: Option<String>,
    /// Since when.
    pub since: Option<Moment>,
    /// When the agent tries again.
    pub next_attempt: Option<Moment>,
    /// What helps.
    pub help: String,
}

impl Finding {
    fn new(what: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            help: help.into(),
            ..Self::default()
        }
    }

    fn since(mut self, since: Moment) -> Self {
        self.since = Some(since);
        self
    }
}

/// The state of a fleet or of one app.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// What is not as declared.
    pub problems: Vec<Finding>,
    /// What else a person should know.
    pub notes: Vec<Finding>,
    /// The agent that acts, and its member.
    pub acting: Option<String>,
    /// Where the address of each app leads, as sentences.
    pub addresses: Vec<String>,
}

/// The report on the fleet, or on one of its apps.
pub fn of(view: &FleetView<'_>, only: Option<&str>) -> Report {
    of_apps(view, only.as_ref().map(core::slice::from_ref))
}

/// The report on the fleet, or on some of its apps.
pub fn of_apps(view: &FleetView<'_>, only: Option<&[&str]>) -> Report {
    let mut report = Report::default();
    let agents = view.fleet.agent().and_then(|(app, record)| {
        let (seen, lead) = (view.apps.get(app)?, view.fleet.lead.as_ref());
        Some(Agents { record, seen, lead })
    });
    match agents.map(|agents| acting(&agents, view.now)) {
        Some(Ok(agent)) => report.acting = Some(agent.name_and_member()),
        Some(Err(finding)) if only.is_none() => report.problems.push(finding),
        Some(Err(finding)) => report.notes.push(finding),
        None => report.notes.push(Finding::new(
            "The fleet has no agent, so only `tofu apply` repairs apps",
            "Add a `homelab_app` with `type = \"agent\"` and `replicas = \"per-node\"`.",
        )),
    }
    if only.is_none() {
        of_cluster(view, &mut report);
    }
    for (name, record) in view
        .fleet
        .apps
        .iter()
        .filter(|(name, _)| only.is_none_or(|only| only.contains(&name.as_str())))
    {
        if let Some(seen) = view.apps.get(name.as_str()) {
            app::report(view, name, record, seen, &mut report);
            if let Some(address) = record
                .spec()
                .filter(|_| !record.is_destroyed())
                .and_then(AppSpec::address)
            {
                of_address(view, name, address, &mut report);
            }
        }
    }
    report
}

/// The agent that acts.
///
/// # Errors
/// Why none does, and what helps.
pub fn acting<'a>(agents: &Agents<'a>, now: Moment) -> Result<&'a Workload, Finding> {
    let running = agents
        .seen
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
                "No agent acts: {} has not read the cluster for {}",
                holder.name,
                in_seconds(now, lead.at)
            ),
            format!(
                "{} If it shows no error, compare the clocks of this computer and the member.",
                log(holder)
            ),
        ),
        (None, Some(agent), _) => Finding::new(
            format!(
                "No agent acts: {} runs, but has not taken over yet",
                agent.name
            ),
            format!("It should within 30 seconds. {}", log(agent)),
        ),
        (None, None, Some(primary)) => Finding::new(
            format!("No agent acts: only the one on {primary} may, and none runs there"),
            format!(
                "Start or restore member {primary} and run `homelabctl agent deploy`, or remove `primary` and run `tofu apply`."
            ),
        ),
        (None, None, None) => Finding::new(
            "No agent acts: none is running",
            "Run `tofu apply` or `homelabctl agent deploy`.",
        ),
    };
    finding.since = agents.lead.map(|lead| lead.at);
    Err(finding)
}

/// The time between two moments, in whole seconds.
pub fn in_seconds(later: Moment, earlier: Moment) -> String {
    duration::format(core::time::Duration::from_secs(
        later.since(earlier).as_secs(),
    ))
}

fn of_address(view: &FleetView<'_>, app: &str, address: std::net::Ipv4Addr, report: &mut Report) {
    let agents = view.fleet.agent().and_then(|(name, _)| view.apps.get(name));
    match agents.and_then(|agents| address::target(address, view.apps.get(app)?, agents)) {
Some(target) => report.addresses.push(format!("The address {address} of app {app} leads to {}.", target.name_and_member())),
None => report.problems.push(Finding::new(format!("No member answers for the address {address} of app {app}"),
"A member with a running replica needs an agent, and no other machine may use the address.")),
}
}

fn of_cluster(view: &FleetView<'_>, report: &mut Report) {
    for member in view.members {
        let name = &member.name;
        match member.status {
            MemberStatus::Online => {}
            MemberStatus::Evacuated => report.notes.push(Finding::new(
                format!("Member {name} is evacuated"),
                format!("When its maintenance is over, run `incus cluster restore {name}`."),
            )),
            MemberStatus::Offline | MemberStatus::Other => report.problems.push(Finding::new(
                format!("Member {name} is not online"),
                "Check its power and its network. `incus cluster list` shows the reason.",
            )),
        }
    }
    if let Some(lead) = view
        .fleet
        .lead
        .as_ref()
        .filter(|lead| lead.at.since(view.now) > RESYNC_INTERVAL)
    {
        report.notes.push(Finding::new(
            format!(
                "The clock of {} is {} ahead of this computer",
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
            "They can belong to another fleet. The agent leaves them alone.",
        ));
    }
}
