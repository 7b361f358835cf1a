//! The record of a move of data, the profile `move.<unit>.r<N>`, and the order of its phases.
//!
//! ```text
//! Copying ──> Switching ──> Committed ──> Starting ──> CleaningUp
//!    └────────────┴───────> RollingBack ───────────────────┘
//! ```
//!
//! Before `Committed`, the old member has the live data, and any failure or interruption leads back to it. From then on
//! the new member has it, because the app may have accepted writes there. If the app fails on the new member, a second
//! move brings the app and that data back.

use core::time::Duration;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Unit;
use crate::agent::report::Finding;
use crate::app::spec::place::Place;
use crate::store::Fleet;
use crate::value::moment::Moment;
use crate::volume_copy::VolumeCopy;

/// The most rounds that copy while the app runs.
const MAX_ROUNDS: u32 = 3;

/// After a round this short, another one wouldn't shorten the stop.
const SHORT_ROUND: Duration = Duration::from_secs(3);

/// How often a move begins again after its process was killed.
const MAX_RESTARTS: u32 = 2;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveRecord {
    pub unit: Unit,
    /// The replica that moves; `None` for a stack.
    pub place: Option<Place>,
    /// The Incus project of the workloads.
    pub project: String,
    pub copy: VolumeCopy,
    /// The point from which the data comes; `None` for the live volumes.
    pub restore: Option<super::Restore>,
    pub phase: Phase,
    pub by: String,
    pub since: Moment,
    /// Why the unit moves.
    pub reason: String,
    /// The run id of the person's process that works on the move. `None` leaves it to the agent.
    pub run: Option<String>,
    /// Why the move has failed. The remaining phases bring the app up again.
    pub error: Option<String>,
    /// Why the current phase can't continue.
    pub obstacle: Option<String>,
    /// Whether to begin again after the clean-up.
    pub begins_again: bool,
    pub restarts: u32,
    /// The ids of the copies whose old volumes can go once the app is healthy.
    pub retired: BTreeSet<String>,
    /// The ids of the copies whose old volumes the clean-up deletes.
    pub deletable: BTreeSet<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Copies the volumes while the app runs.
    Copying,
    /// Locks the entries, stops the workloads, copies the last changes, and clones the copies.
    Switching,
    /// Deletes the old workloads, and makes the clones the live volumes.
    Committed,
    /// Unlocks the entries, and rolls the apps out on the new member.
    Starting,
    /// Unlocks the entries, and starts the old workloads.
    RollingBack,
    /// Deletes the copies and snapshots, and the old volumes of a healthy app.
    CleaningUp,
}

/// How the work of a phase has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The work has succeeded after this time.
    Done(Duration),
    /// The work may succeed later, for example when a member is back.
    Blocked(String),
    Failed(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Store the record, and do the work of its phase.
    Continue,
    /// Store the record, and leave the rest to a later attempt.
    Pause,
    /// Delete the record.
    End,
}

impl MoveRecord {
    pub const KEY: &str = "user.homelab-ops.move";

    /// Moves on to the phase that follows `outcome`. `now` gives a new copy its id.
    pub fn advance(&mut self, outcome: Outcome, now: Moment) -> Next {
        self.obstacle = None;
        match (self.phase, outcome) {
            (Phase::Copying, Outcome::Done(took)) => {
                self.copy.rounds += 1;
                if self.restore.is_some() || took < SHORT_ROUND || self.copy.rounds >= MAX_ROUNDS {
                    self.phase = Phase::Switching;
                }
            }
            (Phase::Switching, Outcome::Done(_)) => {
                self.copy.rounds += 1;
                self.retired
                    .extend(self.restore.is_none().then(|| self.copy.id.clone()));
                self.phase = Phase::Committed;
            }
            (
                Phase::Copying | Phase::Switching,
                Outcome::Blocked(error) | Outcome::Failed(error),
            ) => {
                self.error.get_or_insert(error);
                self.phase = Phase::RollingBack;
            }
            (Phase::Committed, Outcome::Done(_)) => self.phase = Phase::Starting,
            // A move back that was rolled back leaves the app healthy on the new member, too.
            (Phase::Starting | Phase::RollingBack, Outcome::Done(_)) => {
                self.deletable.append(&mut self.retired);
                self.phase = Phase::CleaningUp;
            }
            (Phase::Starting, Outcome::Failed(error)) if self.error.is_none() => {
                self.error = Some(error);
                if !self.turn_back(now) {
                    self.phase = Phase::CleaningUp;
                } else if self.restore.is_some() {
                    self.begin(Phase::Copying, now);
                } else {
                    self.begin(Phase::Switching, now);
                }
            }
            (Phase::Starting | Phase::RollingBack, Outcome::Failed(_)) => {
                self.phase = Phase::CleaningUp;
            }
            (Phase::CleaningUp, Outcome::Done(_)) if self.begins_again => {
                (self.begins_again, self.error, self.restarts) = (false, None, self.restarts + 1);
                self.begin(Phase::Copying, now);
            }
            (Phase::CleaningUp, Outcome::Done(_)) => return Next::End,
            (_, Outcome::Blocked(obstacle) | Outcome::Failed(obstacle)) => {
                (self.obstacle, self.run) = (Some(obstacle), None);
                return Next::Pause;
            }
        }
        Next::Continue
    }

    fn begin(&mut self, phase: Phase, now: Moment) {
        (self.phase, self.copy.id, self.copy.rounds) = (phase, now.0.to_string(), 0);
    }

    /// Takes the move over for the process `run`, or with `None` for the agent.
    ///
    /// A refresh of the last process may still be running, so the new process abandons its copies.
    /// The agent begins the move again.
    /// A person's process only rolls it back, because it has a move of its own to make.
    pub fn take_over(&mut self, run: Option<String>) {
        if matches!(self.phase, Phase::Copying | Phase::Switching) {
            let noun = self.noun();
            self.begins_again = self.error.is_none() && self.restarts < MAX_RESTARTS;
            self.error
                .get_or_insert_with(|| format!("the {noun} was interrupted"));
            self.phase = Phase::RollingBack;
        }
        self.begins_again &= run.is_none();
        self.run = run;
    }

    /// Returns the member that has the live data.
    pub fn home(&self) -> &str {
        match self.phase {
            Phase::Committed | Phase::Starting => &self.copy.to,
            _ => &self.copy.from,
        }
    }

    /// Whether the apps may be stopped or locked, so that only the move may change them.
    pub fn owns_apps(&self) -> bool {
        !matches!(self.phase, Phase::Copying | Phase::CleaningUp)
    }

    /// Describes the current phase as a sentence without a full stop.
    pub fn activity(&self) -> String {
        if let Some(restore) = &self.restore {
            return restore.activity(self);
        }
        let (
            unit,
            VolumeCopy {
                from, to, rounds, ..
            },
        ) = (&self.unit, &self.copy);
        match self.phase {
            Phase::Copying => format!(
                "Copying the data of {unit} from {from} to {to} while it runs (round {})",
                rounds + 1
            ),
            Phase::Switching => {
                format!("Stopping {unit} on {from}, and copying the last changes to {to}")
            }
            Phase::Committed => format!("Switching {unit} to its volumes on {to}"),
            Phase::Starting => format!("Starting {unit} on {to}"),
            Phase::RollingBack => format!("Keeping {unit} on {from}, because its move has failed"),
            Phase::CleaningUp => {
                format!("Deleting what the move of {unit} has left on {from} and {to}")
            }
        }
    }

    fn describe(&self, summary: String) -> Finding {
        let help = match self.run {
            Some(_) => format!(
                "{} has begun the move. If that process has ended, the agent continues within two minutes.",
                self.by
            ),
            None => {
                "The agent continues the move. `homelabctl move` and `tofu apply` continue it too."
                    .to_owned()
            }
        };
        let advice = self.obstacle.as_ref().and(self.abort_advice());
        let help = Vec::from_iter([help].into_iter().chain(advice)).join(" ");
        Finding {
            reason: self.obstacle.clone().or(self.error.clone()),
            ..Finding::new(summary, help).since(self.since)
        }
    }

    /// Returns the problem of an app that the move may have stopped.
    pub(crate) fn finding(&self, app: &str) -> Finding {
        let what = if self.restore.is_some() {
            "gets other data"
        } else {
            "is being moved"
        };
        self.describe(format!("App {app} {what}. {}", self.activity()))
    }

    /// Returns the note about a move that doesn't affect its apps now.
    pub(crate) fn note(&self) -> Option<Finding> {
        (!self.owns_apps()).then(|| self.describe(self.activity()))
    }
}

impl Fleet {
    /// Returns the move that alone may change `app` now.
    pub fn switching_move(&self, app: &str) -> Option<&MoveRecord> {
        let (_, record) = self.moves.get(&Unit::of(self.apps.get(app)?.spec()?))?;
        record.owns_apps().then_some(record)
    }
}
