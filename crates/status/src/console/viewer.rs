//! Who looks at a page of the console, and the buttons that the roles of that key allow.

use std::collections::BTreeSet;

use domain_automation::console::{Action, Effect};
use domain_fleet::store::access::Role;
use domain_fleet::store::audit::AuditEntry;
use domain_fleet::unit::Unit;

use crate::FleetStatus;
use crate::model::{App, AppState, Finding, Job, JobState, Member, MemberState, Run};

#[derive(Debug, Clone, Default)]
pub struct Viewer {
    /// The name of the key.
    pub name: String,
    /// The roles that the key has and the settings allow.
    pub roles: BTreeSet<Role>,
    /// The name of each member, and the address of its console.
    pub consoles: Vec<(String, String)>,
    /// Whether the agent has a login for the NATS server.
    pub has_devices: bool,
    /// Newest first. Only the page of the trail has it, and `None` there means that the read has failed.
    pub audit: Option<Vec<AuditEntry>>,
}

pub(crate) struct Button {
    pub(crate) label: String,
    /// The heading of its dialog.
    pub(crate) title: String,
    /// The action, as JSON.
    pub(crate) action: String,
    /// What the dialog says before a change that has no dry run. Without it, the action begins at once.
    pub(crate) warning: Option<&'static str>,
    pub(crate) name_to_type: Option<String>,
}

impl Button {
    fn new(action: &Action) -> Self {
        let (label, title, warning) = words(action);
        Self {
            label,
            title,
            action: serde_json::to_string(action).unwrap_or_default(),
            warning: (action.effect(false) == Effect::Change).then_some(warning),
            name_to_type: action.name_to_type().map(str::to_owned),
        }
    }
}

/// Returns the label, the title and the warning of an action.
fn words(action: &Action) -> (String, String, &'static str) {
    let of_unit = |verb: &str, unit: &Unit, warning| {
        let whole = if matches!(unit, Unit::Stack(_)) {
            " stack"
        } else {
            ""
        };
        (format!("{verb}{whole}"), format!("{verb} {unit}"), warning)
    };
    let plain = |label: &str| (label.to_owned(), label.to_owned(), "");
    match action {
        Action::Space => plain("What uses the space"),
        Action::Devices => plain("State of the devices"),
        Action::Outdated => plain("Check for newer images"),
        Action::Destroyed => plain("Data of destroyed apps"),
        Action::Snapshots(unit) => (
            "Snapshots".to_owned(),
            format!("Snapshots and backups of {unit}"),
            "",
        ),
        Action::Crash(app) => (
            "Full status".to_owned(),
            format!("App {app} and its last crash"),
            "",
        ),
        Action::JobOutput { job, run } => {
            ("Output".to_owned(), format!("Run {run} of job {job}"), "")
        }
        Action::Restart(unit) => of_unit(
            "Restart",
            unit,
            "Open connections may end. The volumes keep their data.",
        ),
        Action::Stop(unit) => of_unit(
            "Stop",
            unit,
            "It stays off until you start it, also after a reboot. The volumes keep their data.",
        ),
        Action::Start(unit) => of_unit(
            "Start",
            unit,
            "It also gets the changes that were applied while it was stopped.",
        ),
        Action::RunJob(job) => (
            "Run now".to_owned(),
            format!("Run job {job}"),
            "The schedule stays as it is.",
        ),
        Action::Backup(unit) => of_unit("Back up", unit, "The apps may pause for a moment."),
        Action::Move { unit, member } => (
            format!("Move to {member}"),
            format!("Move {unit} to {member}"),
            "",
        ),
        Action::MoveHome => plain("Move everything home"),
        Action::Fence(member) => (
            format!("Confirm that {member} is off"),
            format!("Confirm that {member} is off"),
            "",
        ),
        Action::Exec(_) | Action::DeviceExec(_) => plain("Run"),
    }
}

impl App {
    /// Returns what moves and is backed up as a whole.
    fn unit(&self) -> Unit {
        (self.stack.clone()).map_or_else(|| Unit::App(self.name.clone()), Unit::Stack)
    }

    pub(crate) fn is_agent(&self) -> bool {
        self.r#type == "agent"
    }

    /// Whether a finding, a change, a copy or an event is about this app or its stack.
    pub(crate) fn owns(&self, object: &str) -> bool {
        object.strip_prefix("app ") == Some(&self.name) || object == self.unit().to_string()
    }

    fn power_actions(&self, unit: Unit) -> Vec<Action> {
        match self.state {
            _ if self.is_agent() => Vec::new(),
            AppState::Stopped => vec![Action::Start(unit)],
            _ => vec![Action::Restart(unit.clone()), Action::Stop(unit)],
        }
    }
}

impl Viewer {
    pub(crate) fn may_operate(&self) -> bool {
        self.roles.contains(&Role::Operate)
    }

    pub(crate) fn may_exec(&self) -> bool {
        self.roles.contains(&Role::Exec)
    }

    pub(crate) fn describe_roles(&self) -> String {
        Vec::from_iter(self.roles.iter().map(|role| role.as_str())).join(", ")
    }

    fn buttons(&self, actions: impl IntoIterator<Item = Action>) -> Vec<Button> {
        let mut buttons = Vec::<Button>::new();
        for action in actions
            .into_iter()
            .filter(|one| self.roles.contains(&one.role()))
        {
            let button = Button::new(&action);
            if buttons.iter().all(|other| other.action != button.action) {
                buttons.push(button);
            }
        }
        buttons
    }

    /// Returns the commands of a finding's advice that the console can run. An app that fails also gets its last crash, and
    /// a restart.
    pub(crate) fn remedies(&self, finding: &Finding, fleet: Option<&FleetStatus>) -> Vec<Button> {
        let advised = finding.help.split('`').filter_map(Action::of_advice);
        let mut apps = fleet.iter().flat_map(|fleet| &fleet.apps);
        let app = apps.find(|app| finding.object.strip_prefix("app ") == Some(&app.name));
        let failing = app.filter(|app| {
            !app.is_agent() && matches!(app.state, AppState::Degraded | AppState::Down)
        });
        let crash = failing.map(|app| Action::Crash(app.name.clone()));
        let restart = failing.map(|app| Action::Restart(Unit::App(app.name.clone())));
        self.buttons(crash.into_iter().chain(advised).chain(restart))
    }

    pub(crate) fn of_app(&self, app: &App) -> Vec<Button> {
        let own = app.power_actions(Unit::App(app.name.clone()));
        self.buttons(own.into_iter().chain([Action::Crash(app.name.clone())]))
    }

    /// Returns the actions that an app's page offers after the usual ones.
    pub(crate) fn more_of_app(&self, app: &App, fleet: &FleetStatus) -> Vec<Button> {
        let mut actions = Vec::new();
        if app.stack.is_some() {
            let peers = fleet.apps.iter().filter(|other| other.stack == app.stack);
            actions.extend(peers.flat_map(|peer| peer.power_actions(app.unit())));
        }
        if fleet.backups.iter().any(|one| app.owns(&one.object)) {
            actions.push(Action::Backup(app.unit()));
        }
        let is_free = |member: &&Member| {
            let mut homes = app.workloads.iter().map(|one| one.member.as_ref());
            member.state == MemberState::Online && homes.all(|home| home != Some(&member.name))
        };
        if !app.is_agent() {
            actions.push(Action::Snapshots(app.unit()));
            actions.extend(
                fleet
                    .members
                    .iter()
                    .filter(is_free)
                    .map(|member| Action::Move {
                        unit: app.unit(),
                        member: member.name.clone(),
                    }),
            );
        }
        self.buttons(actions)
    }

    pub(crate) fn of_job(&self, job: &Job) -> Vec<Button> {
        let name = job.name.clone();
        if job.state != JobState::Running {
            return self.buttons([Action::RunJob(name)]);
        }
        let mut buttons = self.buttons([Action::Stop(Unit::App(name))]);
        for button in &mut buttons {
            button.title = format!("Stop job {}", job.name);
            button.warning = Some("The run ends where it is. The schedule stays as it is.");
        }
        buttons
    }

    pub(crate) fn of_run(&self, job: &Job, run: &Run) -> Vec<Button> {
        let number = run.id.as_ref().and_then(|id| id.parse().ok());
        self.buttons(number.map(|run| Action::JobOutput {
            job: job.name.clone(),
            run,
        }))
    }

    pub(crate) fn of_member(&self, member: &Member) -> Vec<Button> {
        let is_open = member.state == MemberState::Offline && member.fenced_by.is_none();
        self.buttons(is_open.then(|| Action::Fence(member.name.clone())))
    }

    pub(crate) fn tools(&self) -> Vec<Button> {
        let usual = [Action::Space, Action::Outdated, Action::Destroyed].into_iter();
        self.buttons(usual.chain(self.has_devices.then_some(Action::Devices)))
    }
}
