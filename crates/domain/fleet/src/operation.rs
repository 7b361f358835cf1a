//! Decides which operations, such as applies, moves, backups and reboots, may run at the same time.
//!
//! `running.rs` derives the running operations from the records of the fleet. `rules.rs` has the single table that
//! compares a new operation with each of them. Each feature adds only its own checks, such as health and free space.

mod rules;
pub mod running;
#[cfg(test)]
pub mod tests;

use core::fmt;

use domain_spec::value::moment::Moment;

use crate::store::Fleet;
use crate::unit::Unit;

pub use rules::{Rule, rule};

/// The kind of an operation that is about to begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Apply,
    Destroy,
    /// `homelabctl sync` applies a plan.
    Sync,
    /// The agent continues a rollout, or starts or replaces a workload.
    Repair,
    /// The agent moves a replica away from the others.
    Spread,
    /// The agent begins an automatic update.
    Update,
    Move,
    /// A process continues or aborts an unfinished move, restore or failover.
    Resume,
    Restore,
    Failover,
    /// The agent cleans up on a member that has returned after a failover.
    RescueOldData,
    Copy,
    Backup,
    RestoreTest,
    /// A person begins a rolling reboot.
    RollingReboot,
    /// The agent begins a rolling reboot.
    ScheduledReboot,
    /// A rolling reboot takes its next member down.
    MemberReboot,
    /// A member that still answers leaves the cluster.
    Removal,
    Stop,
    Start,
    Restart,
    /// `homelabctl cp` reads or writes the files of an app.
    FileCopy,
    /// An apply or a person runs a job.
    Job,
    /// The agent runs a job at a time of its schedule.
    ScheduledJob,
}

/// What an operation changes or needs.
#[derive(Debug, Clone, Copy)]
pub enum Target<'a> {
    App(&'a str),
    /// An app or a stack, with its data and all its apps.
    Unit(&'a Unit),
    Member(&'a str),
    AllMembers,
    /// All apps, stacks and members.
    Fleet,
}

/// What a running operation does, as far as the rules need to know.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// A record that this release can't read. It could describe any operation.
    Unreadable,
    /// A move, a restore or a failover of the target.
    Move(Stage),
    /// Any move, restore or failover that uses a member of the target.
    MoveOnMember,
    /// An unfinished rollout or destroy.
    Rollout,
    Update,
    Copy,
    Backup,
    RestoreTest,
    /// A rolling reboot, from its first member to its last.
    RollingReboot,
    /// A member is down for a rolling reboot, or is about to go down.
    MemberReboot,
    /// A hold that `homelabctl hold` has set.
    Hold,
    /// The hold that an apply leaves after Ctrl-C.
    Interrupted,
    /// An app that `homelabctl stop` has stopped.
    Stopped,
    /// A run of a job.
    Job,
    /// `homelabctl shutdown` has stopped all apps until the next boot.
    Shutdown,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The data is copied while the apps run.
    Preparing,
    /// The entries are locked, and the apps stop.
    Stopping,
    /// The volumes are being renamed.
    Renaming,
    Starting,
    /// The apps can't start, for example because their member is offline.
    Paused,
    CleaningUp,
}

/// A running operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    pub state: State,
    /// A phrase such as "the restore of app db".
    pub name: String,
    /// The run id of the apply or CLI process that executes it.
    pub run: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Admission {
    Start,
    Wait(Operation),
    /// The caller must end or continue this operation first. The agent does so only after the apply or CLI process has
    /// ended.
    TakeOver(Operation),
}

/// Returns all running operations of the fleet.
pub fn in_progress(fleet: &Fleet, now: Moment) -> Vec<Operation> {
    running::on(fleet, Target::Fleet, now)
}

/// Returns the running operations that `kind` must wait for or take over.
pub fn conflicts(
    fleet: &Fleet,
    kind: Kind,
    targets: &[Target<'_>],
    now: Moment,
) -> Vec<(Rule, Operation)> {
    let all = targets
        .iter()
        .flat_map(|target| running::on(fleet, *target, now));
    all.map(|operation| (rule(kind, operation.state), operation))
        .filter(|(rule, _)| *rule != Rule::Start)
        .collect()
}

/// Decides whether an operation starts, waits or takes over. Waiting has priority over a takeover, and a move has
/// priority over its rollouts.
pub fn admit(fleet: &Fleet, kind: Kind, targets: &[Target<'_>], now: Moment) -> Admission {
    let all = conflicts(fleet, kind, targets, now).into_iter();
    match all.min_by_key(|(rule, one)| {
        (
            *rule != Rule::Wait,
            one.state != State::Unreadable,
            !one.is_move(),
        )
    }) {
        None => Admission::Start,
        Some((Rule::Wait, operation)) => Admission::Wait(operation),
        Some((_, operation)) => Admission::TakeOver(operation),
    }
}

/// Returns the operation that `kind` must wait for.
pub fn blocker(
    fleet: &Fleet,
    kind: Kind,
    targets: &[Target<'_>],
    now: Moment,
) -> Option<Operation> {
    match admit(fleet, kind, targets, now) {
        Admission::Wait(operation) => Some(operation),
        Admission::Start | Admission::TakeOver(_) => None,
    }
}

/// Like [`blocker`], but returns an error message, for a command that fails instead of waiting.
pub fn check(fleet: &Fleet, kind: Kind, targets: &[Target<'_>], now: Moment) -> Result<(), String> {
    blocker(fleet, kind, targets, now).map_or(Ok(()), |operation| Err(operation.refusal()))
}

impl Operation {
    pub fn is_move(&self) -> bool {
        matches!(self.state, State::Move(_))
    }

    /// Whether the operation needs a user's action to end, so that waiting for it is useless.
    pub fn needs_person(&self) -> bool {
        matches!(self.state, State::Unreadable | State::Shutdown)
    }

    pub fn is_hold(&self) -> bool {
        matches!(self.state, State::Hold | State::Interrupted)
    }

    /// Returns the error message for a command that this operation blocks, with advice.
    pub fn refusal(&self) -> String {
        let advice = match self.state {
            State::Unreadable => {
                "Use the release that has written it; `homelabctl status` has the details"
            }
            State::Shutdown => {
                "It ends with the next boot of a member, or with `homelabctl shutdown --cancel`"
            }
            State::Stopped => "Use `homelabctl start` instead",
            State::Job => {
                "Try again when `homelabctl ps` no longer shows it as running, or end it with `homelabctl stop JOB`"
            }
            _ => "Try again when `homelabctl status` no longer shows it",
        };
        format!("{self} is in the way. {advice}")
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.name)
    }
}
