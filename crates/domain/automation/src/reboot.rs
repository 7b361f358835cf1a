//! Decides the steps of a rolling reboot: one member at a time, and each only while everything else is healthy.
//!
//! One rolling reboot is called a round. Either `homelabctl reboot` or the agent runs it, and its [`RebootRecord`] lets
//! the other one resume it.

mod conditions;
mod os_update;
mod switchover;

use core::time::Duration;

use domain_fleet::data::standby::loan::ROUND_WAIT;
use domain_fleet::observation::{MemberStatus, Status};
use domain_fleet::operation::Kind;
use domain_fleet::report::Finding;
use domain_fleet::store::reboot::{Phase, RebootRecord, STALLED};
use domain_fleet::view::FleetView;
use domain_protection::moves::Request;

use conditions::is_allowed;

pub use conditions::{blocker, may_begin_by_itself, obstacles};
pub use os_update::{OsUpdate, due_members};
pub use switchover::leaving;

/// How often the agent asks the members whether they need a reboot, while the window is open.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// How long everything must stay healthy after a reboot. The agents need this time to check a started workload.
const SETTLE_TIME: Duration = Duration::from_secs(20);

/// How long the round waits for another agent to take the acting role.
const ROLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a member may take to go down after the user pressed Ctrl-C. If it still answers after that, its reboot
/// never started.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2 * 60);

/// What the process that runs the round has observed about the current member, the first one in the record.
#[derive(Debug, Clone, Default)]
pub struct Sighting {
    /// The time since its boot. Only IncusOS reports it.
    pub uptime: Option<Duration>,
    /// Whether it answers now.
    pub answers: bool,
    /// Whether it has stopped answering during this phase.
    pub was_down: bool,
    /// Whether this process has requested the reboot, or has asked the user to reboot the member.
    pub is_requested: bool,
    pub update: OsUpdate,
    /// How long the fleet has had no [`obstacles`].
    pub healthy_for: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Poll again soon. The text says what the round waits for.
    Wait(String),
    /// Move a unit off the member, and store the record again.
    Move(Request),
    /// Hand over the member's addresses, and reboot it.
    Reboot(String),
    /// Store this record.
    Store(RebootRecord),
    /// Delete the record.
    End,
}

pub fn next(record: &RebootRecord, view: &FleetView<'_>, seen: &Sighting) -> Next {
    let next = match (&record.phase, record.members.first()) {
        (Phase::Failed(_), _) => return Next::End,
        (Phase::Rebooting, Some(member)) => while_rebooting(record, view, member, seen),
        (_, member) => while_checking(record, view, member, seen),
    };
    let error = match next {
        next if record.is_recent(view.now) => return next,
        Next::Wait(awaited) => format!("it has waited 20 minutes: {awaited}"),
        // The round has stalled for too long. Another move or reboot now would surprise the user.
        Next::Move(_) | Next::Reboot(_) => STALLED.to_owned(),
        Next::Store(record) if record.has_more_to_reboot() => STALLED.to_owned(),
        next => return next,
    };
    Next::Store(record.in_phase(Phase::Failed(error), view.now))
}

fn while_checking(
    record: &RebootRecord,
    view: &FleetView<'_>,
    member: Option<&String>,
    seen: &Sighting,
) -> Next {
    if let Some(obstacle) = obstacles(view).into_iter().next() {
        return Next::Wait(obstacle);
    }
    if let Some(other) = member.and_then(|_| blocker(view, Kind::MemberReboot)) {
        return Next::Wait(format!("The reboot waits for {other}"));
    }
    match (&record.previous, member) {
        (Some(previous), _) if seen.healthy_for < SETTLE_TIME => Next::Wait(format!(
            "Member {previous} is back, and its apps must stay healthy for 20 seconds"
        )),
        (_, Some(member)) if !record.is_scheduled || is_allowed(view) => {
            switchover::switch_over(record, view, member)
                .unwrap_or_else(|| begin_reboot(record, view, member, seen))
        }
        _ => Next::End,
    }
}

fn begin_reboot(
    record: &RebootRecord,
    view: &FleetView<'_>,
    member: &str,
    seen: &Sighting,
) -> Next {
    // Wait for running copies. The acting agent may lose its role in the next phase, which would abort them, and the
    // next copies would have to send all data.
    match switchover::running_round(view, None) {
        Some(round) if seen.healthy_for < SETTLE_TIME + ROUND_WAIT => Next::Wait(round),
        _ => Next::Store(RebootRecord {
            agent_start: agent_start(view, member),
            ..record.in_phase(Phase::Rebooting, view.now)
        }),
    }
}

fn while_rebooting(
    record: &RebootRecord,
    view: &FleetView<'_>,
    member: &str,
    seen: &Sighting,
) -> Next {
    let elapsed = view.now.since(record.since);
    let has_booted = match (
        seen.uptime,
        record.agent_start.as_ref().zip(agent_start(view, member)),
    ) {
        // IncusOS rounds its uptime down to seconds.
        (Some(uptime), _) => uptime + Duration::from_secs(1) < elapsed,
        (None, Some((before, now))) => *before != now,
        (None, None) => seen.was_down,
    };
    if seen.answers && has_booted {
        let phase = if let Some(version) = seen.update.failed_version() {
            Phase::Failed(format!(
                "member {member} could not boot IncusOS {version}, and runs {} again",
                seen.update.running
            ))
        } else if record.is_scheduled && seen.update.needs_reboot {
            Phase::Failed(format!(
                "member {member} still needs a reboot after its reboot"
            ))
        } else {
            Phase::Checking
        };
        return Next::Store(RebootRecord {
            members: record.members[1..].to_vec(),
            previous: Some(member.to_owned()),
            ..record.in_phase(phase, view.now)
        });
    }
    if !view.members.is_empty() && view.members.iter().all(|one| one.name != member) {
        return Next::Store(record.in_phase(
            Phase::Failed(format!("member {member} was removed")),
            view.now,
        ));
    }
    if seen.answers
        && !seen.was_down
        && record
            .cancelled_at
            .is_some_and(|at| view.now.since(at) > SHUTDOWN_TIMEOUT)
    {
        return Next::End;
    }
    if seen.is_requested || record.cancelled_at.is_some() || !seen.answers {
        return Next::Wait(format!(
            "Member {member} has not come back from its reboot yet"
        ));
    }
    // Check the other members again: a process may resume the round minutes after the last check.
    if let Some(other) = view
        .members
        .iter()
        .find(|one| one.name != member && one.status != MemberStatus::Online)
    {
        return Next::Store(record.in_phase(
            Phase::Failed(format!("member {} is no longer online", other.name)),
            view.now,
        ));
    }
    // Another operation may have started after the check, but before this phase was stored.
    if blocker(view, Kind::MemberReboot).is_some() || !leaving(view, member).is_empty() {
        return Next::Store(record.in_phase(Phase::Checking, view.now));
    }
    if elapsed < ROLE_TIMEOUT
        && view
            .agents()
            .is_some_and(|agents| agents.substitute(member).is_some())
    {
        return Next::Wait(format!("The agent on {member} passes its role on"));
    }
    match switchover::running_round(view, Some(member)) {
        Some(round) if elapsed < ROUND_WAIT => Next::Wait(round),
        _ => Next::Reboot(member.to_owned()),
    }
}

/// Whether the round goes on, also between two members. Without an agent, a round ends with its command.
pub fn is_running(record: &RebootRecord, view: &FleetView<'_>) -> bool {
    !matches!(record.phase, Phase::Failed(_))
        && (view.fleet.agent().is_some() || record.is_recent(view.now))
}

pub fn note(record: &RebootRecord, view: &FleetView<'_>) -> Finding {
    let finding = match &record.phase {
        Phase::Failed(error) => Finding {
            reason: Some(error.clone()),
            ..Finding::new(
                "The rolling reboot has stopped",
                "Correct the cause, and run `homelabctl reboot`. The agent begins no round for 20 hours.",
            )
        },
        _ if !is_running(record, view) => Finding {
            reason: Some(STALLED.to_owned()),
            ..Finding::new(
                "The rolling reboot has stopped",
                "To begin a new round, run `homelabctl reboot`.",
            )
        },
        _ if record.members.is_empty() => Finding::new(
            "The rolling reboot waits for the apps of its last member",
            format!("{} has begun it.", record.by),
        ),
        Phase::Checking if let Some(other) = blocker(view, Kind::MemberReboot) => Finding::new(
            format!(
                "The rolling reboot waits for {other}. Left: {}",
                record.members.join(", ")
            ),
            format!("{} has begun it.", record.by),
        ),
        _ => Finding::new(
            format!(
                "A rolling reboot is running. Left: {}",
                record.members.join(", ")
            ),
            format!("{} has begun it.", record.by),
        ),
    };
    finding.since(record.since)
}

fn agent_start(view: &FleetView<'_>, member: &str) -> Option<String> {
    let mut running = view
        .agents()?
        .observation
        .workloads
        .iter()
        .filter(|one| one.status == Status::Running);
    running
        .find(|one| one.member.as_deref().is_none_or(|name| name == member))
        .map(|agent| agent.started_at.clone())
}
