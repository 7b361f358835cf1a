//! The actions of the console. Each is a command line of `homelabctl`, so both do the same.

use core::time::Duration;

use domain_fleet::store::access::Role;
use domain_fleet::unit::Unit;
use domain_spec::value::name::check_name;
use serde::{Deserialize, Serialize};

/// The limit of a command on a device.
const MAX_COMMAND_SECONDS: u64 = 600;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Action {
    Space,
    Devices,
    Outdated,
    Destroyed,
    Snapshots(Unit),
    Crash(String),
    JobOutput { job: String, run: u64 },
    Restart(Unit),
    Stop(Unit),
    Start(Unit),
    RunJob(String),
    Backup(Unit),
    Move { unit: Unit, member: String },
    MoveHome,
    Fence(String),
    Exec(Command),
    DeviceExec(Command),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Command {
    /// The name of an app or of a device.
    pub target: String,
    /// Words as in a shell, which no shell interprets.
    pub line: String,
    pub timeout_seconds: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Changes nothing, and needs no entry in the audit trail. It ends when the browser leaves.
    Report,
    /// Goes on when the browser leaves.
    Change,
    /// Ends at this time limit, or when the browser leaves.
    Command(Duration),
}

impl Action {
    pub fn role(&self) -> Role {
        match self {
            Self::Space | Self::Devices => Role::View,
            // These reports quote the output of apps, or send requests to other servers.
            Self::Outdated
            | Self::Destroyed
            | Self::Snapshots(_)
            | Self::Crash(_)
            | Self::JobOutput { .. }
            | Self::Restart(_)
            | Self::Stop(_)
            | Self::Start(_)
            | Self::RunJob(_)
            | Self::Backup(_)
            | Self::Move { .. }
            | Self::MoveHome => Role::Operate,
            Self::Fence(_) => Role::Fence,
            Self::Exec(_) | Self::DeviceExec(_) => Role::Exec,
        }
    }

    pub fn effect(&self, is_confirmed: bool) -> Effect {
        match self {
            Self::Space
            | Self::Devices
            | Self::Outdated
            | Self::Destroyed
            | Self::Snapshots(_)
            | Self::Crash(_)
            | Self::JobOutput { .. } => Effect::Report,
            Self::Move { .. } | Self::MoveHome | Self::Fence(_) if !is_confirmed => Effect::Report,
            Self::Restart(_)
            | Self::Stop(_)
            | Self::Start(_)
            | Self::RunJob(_)
            | Self::Backup(_)
            | Self::Move { .. }
            | Self::MoveHome
            | Self::Fence(_) => Effect::Change,
            Self::Exec(command) | Self::DeviceExec(command) => {
                Effect::Command(Duration::from_secs(command.timeout_seconds))
            }
        }
    }

    /// Returns what the user must type after the dry run.
    pub fn name_to_type(&self) -> Option<&str> {
        match self {
            Self::Move { unit, .. } => Some(unit.name()),
            Self::MoveHome => Some("move"),
            Self::Fence(member) => Some(member),
            _ => None,
        }
    }

    pub fn command(&self) -> Option<&Command> {
        match self {
            Self::Exec(command) | Self::DeviceExec(command) => Some(command),
            _ => None,
        }
    }

    /// Returns the words after `homelabctl`, without a confirmation and without the user's command.
    pub fn describe(&self) -> String {
        match self {
            Self::Space => "df".to_owned(),
            Self::Devices => "device status".to_owned(),
            Self::Outdated => "outdated".to_owned(),
            Self::Destroyed => "snapshots --destroyed".to_owned(),
            Self::Snapshots(unit) => format!("snapshots {}", unit.argument()),
            Self::Crash(app) => format!("status {app}"),
            Self::JobOutput { job, run } => format!("logs {job} --run {run}"),
            Self::Restart(unit) => format!("restart {}", unit.argument()),
            Self::Stop(unit) => format!("stop {}", unit.argument()),
            Self::Start(unit) => format!("start {}", unit.argument()),
            Self::RunJob(job) => format!("run {job}"),
            Self::Backup(unit) => format!("backup {}", unit.argument()),
            Self::Move { unit, member } => {
                format!("move {} {member} --allow-stop", unit.argument())
            }
            Self::MoveHome => "move --home".to_owned(),
            Self::Fence(member) => format!("fence-confirm {member}"),
            Self::Exec(command) => format!("exec {}", command.target),
            Self::DeviceExec(Command {
                target,
                timeout_seconds,
                ..
            }) => {
                format!("device exec --timeout {timeout_seconds}s {target}")
            }
        }
    }

    /// Returns the action for a command that a problem advises, such as `homelabctl restart web`.
    pub fn of_advice(command: &str) -> Option<Self> {
        let words = Vec::from_iter(command.strip_prefix("homelabctl ")?.split(' '));
        let (verb, unit) = match words[..] {
            ["move", "--home"] => return Some(Self::MoveHome),
            [verb, "--stack", name] => (verb, Unit::Stack(name.to_owned())),
            [verb, name] => (verb, Unit::App(name.to_owned())),
            _ => return None,
        };
        check_name(unit.name()).ok()?;
        Some(match (verb, unit) {
            ("restart", unit) => Self::Restart(unit),
            ("start", unit) => Self::Start(unit),
            ("backup", unit) => Self::Backup(unit),
            ("run", Unit::App(job)) => Self::RunJob(job),
            ("fence-confirm", Unit::App(member)) => Self::Fence(member),
            _ => return None,
        })
    }

    /// Returns the arguments of `homelabctl`, or what is wrong with the request.
    pub fn arguments(&self, typed: Option<&str>) -> Result<Vec<String>, String> {
        // A valid name can't become an option or a second word.
        for name in self.names() {
            check_name(name).map_err(|error| format!("The name {name:?} {error}."))?;
        }
        let mut words = Vec::from_iter(self.describe().split(' ').map(str::to_owned));
        match (self.name_to_type(), typed) {
            (None, _) => {}
            (Some(_), None) => words.push("--dry-run".to_owned()),
            (Some(name), Some(typed)) if typed == name => words.push("--yes".to_owned()),
            (Some(name), Some(_)) => {
                return Err(format!("Nothing was changed. Type {name} to continue."));
            }
        }
        if let Some(command) = self.command() {
            words.push("--".to_owned());
            words.extend(command.words()?);
        }
        Ok(words)
    }

    fn names(&self) -> Vec<&str> {
        match self {
            Self::Space | Self::Devices | Self::Outdated | Self::Destroyed | Self::MoveHome => {
                Vec::new()
            }
            Self::Snapshots(unit)
            | Self::Restart(unit)
            | Self::Stop(unit)
            | Self::Start(unit)
            | Self::Backup(unit) => vec![unit.name()],
            Self::Crash(name)
            | Self::JobOutput { job: name, .. }
            | Self::RunJob(name)
            | Self::Fence(name) => vec![name],
            Self::Move { unit, member } => vec![unit.name(), member],
            Self::Exec(command) | Self::DeviceExec(command) => vec![&command.target],
        }
    }
}

impl Command {
    fn words(&self) -> Result<Vec<String>, String> {
        if !(1..=MAX_COMMAND_SECONDS).contains(&self.timeout_seconds) {
            return Err(format!(
                "The time limit must be from 1 to {MAX_COMMAND_SECONDS} seconds."
            ));
        }
        // The keyboard of a phone turns straight quotes into typographic ones, and two hyphens into a dash.
        if self.line.contains(['“', '”', '„', '‘', '’', '—']) {
            return Err("The command has a typographic quote or dash. Turn off smart punctuation on your keyboard, and type it again.".to_owned());
        }
        match shlex::split(&self.line) {
            None => Err("A quote in the command is not closed.".to_owned()),
            Some(words) if words.is_empty() => Err("The command is empty.".to_owned()),
            Some(words) => Ok(words),
        }
    }
}
