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

pub mod abort;
mod fenced;
pub mod lock;
mod loss;
pub mod method;
mod old_data;
mod orphan;
mod report;
pub mod restore;
pub mod round;
mod switch;
pub mod volumes;

use core::time::Duration;
use std::collections::BTreeSet;

use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use super::unit::Unit;
use crate::store::Fleet;
use crate::store::entry::Kind;
use crate::store::history::Author;
use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::volume_copy::VolumeCopy;

/// The maximum number of copy rounds while the app still runs.
const MAX_ROUNDS: u32 = 3;

/// After a round this short, another one wouldn't reduce the downtime.
const SHORT_ROUND: Duration = Duration::from_secs(3);

/// How often a move is retried after its process was killed.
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
    pub restore: Option<restore::Restore>,
    pub phase: Phase,
    pub by: String,
    pub since: Moment,
    /// Why the unit moves.
    pub reason: String,
    /// Whether the move empties a member for its evacuation or its reboot. The unit then keeps its home.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub empties_member: bool,
    /// The run id of the apply or CLI process that executes the move. `None` leaves it to the agent.
    pub run: Option<String>,
    /// Why the move has failed. The remaining phases bring the app up again.
    pub error: Option<String>,
    /// Why the current phase can't continue.
    pub obstacle: Option<String>,
    /// Whether to retry the move after the clean-up.
    pub begins_again: bool,
    pub restarts: u32,
    /// The ids of the copies whose old volumes are no longer needed once the app is healthy.
    pub retired: BTreeSet<String>,
    /// The ids of the copies whose old volumes the clean-up retires.
    pub deletable: BTreeSet<String>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for MoveRecord {
    const PROFILE: &'static str = Kind::Move.prefix();
    const KEY: &'static str = "user.homelab-ops.move";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = Unit;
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
    /// Deletes the snapshots. Retires the copies, and the old volumes of a healthy app.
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
    /// Neither the new volumes nor the old ones exist any more.
    Lost(String),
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
    /// Returns the first record of a move of the whole unit. `run` is the id of the calling process.
    pub fn new(
        unit: &Unit,
        project: &str,
        copy: VolumeCopy,
        author: &Author,
        run: Option<String>,
    ) -> Self {
        Self {
            unit: unit.clone(),
            place: None,
            project: project.to_owned(),
            copy,
            restore: None,
            phase: Phase::Copying,
            by: author.name.clone(),
            since: author.at,
            reason: String::new(),
            empties_member: false,
            run,
            error: None,
            obstacle: None,
            begins_again: false,
            restarts: 0,
            retired: BTreeSet::new(),
            deletable: BTreeSet::new(),
            unknown: UnknownFields::new(),
        }
    }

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
            )
            | (_, Outcome::Lost(error)) => {
                self.error.get_or_insert(error);
                self.phase = Phase::RollingBack;
            }
            (Phase::Committed, Outcome::Done(_)) => self.phase = Phase::Starting,
            // This includes a failed move back: rolling that back also leaves the app healthy on the new member.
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

    /// Takes the move over for the process `run`, or for the agent if `run` is `None`.
    ///
    /// A refresh that the previous process started may still be running, so the new process abandons those copies. The
    /// agent then retries the move. An apply or the CLI only rolls it back, because it has its own move to make.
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

    /// Whether the apps run on new volumes, and may still have to be moved back.
    pub fn is_on_trial(&self) -> bool {
        self.phase == Phase::Starting || self.owns_apps() && !self.retired.is_empty()
    }

    /// Checks that this new record may replace the unit's current one, which another process may have just created.
    pub fn check_first(&self, fleet: &Fleet) -> Result<(), String> {
        let Some((_, current)) = fleet.moves.get(&self.unit) else {
            return Ok(());
        };
        // A restore may replace a move that is stuck.
        let is_stuck = self.abandons() || self.restore.is_some() && current.obstacle.is_some();
        if is_stuck || current.phase == Phase::CleaningUp {
            return Ok(());
        }
        Err(format!(
            "{} has begun a {} of {} meanwhile. `homelabctl status` shows it",
            current.by,
            current.noun(),
            self.unit
        ))
    }
}

impl Fleet {
    /// Returns the units that have an unfinished move, or that a move still locks.
    pub fn moving_units(&self) -> impl Iterator<Item = Unit> {
        self.moves.keys().chain(&self.locked).cloned()
    }

    /// Returns the move that currently has the exclusive right to change `app`.
    pub fn switching_move(&self, app: &str) -> Option<&MoveRecord> {
        let (_, record) = self.moves.get(&Unit::of(self.apps.get(app)?.spec()?))?;
        record.owns_apps().then_some(record)
    }
}
