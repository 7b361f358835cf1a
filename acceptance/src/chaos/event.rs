//! The events of a chaos run. A failed run saves them as JSON, one on each line.

use serde::{Deserialize, Serialize};

use super::fleet::Unit;

/// An event, and the second of the run at which it begins. It doesn't wait for the end of earlier events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Timed {
    pub(super) second: u64,
    pub(super) event: Event,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Event {
    Apply(Change, Option<Mishap>),
    Move(Unit, Place, Option<Mishap>),
    Abort(Unit),
    /// Restores the newest point of this kind.
    Restore(Unit, PointKind, Option<Mishap>),
    Backup(Option<Mishap>),
    /// Moves the tag that the agent tracks.
    PushImage {
        is_broken: bool,
    },
    RebootAll(Option<Mishap>),
    Hold {
        unit: Unit,
        seconds: u64,
    },
    Fault {
        fault: Fault,
        place: Place,
        seconds: u64,
    },
    /// The operator does what `homelabctl status` prints, but keeps the rescue volumes.
    FollowStatus,
}

/// A change of the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Change {
    Web,
    Environment(Unit),
    Member(Unit, Place),
}

/// What happens to a command. The numbers are milliseconds after its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Mishap {
    Killed(u64),
    CtrlC(u64),
    /// The operator's laptop sleeps for so long that the agent takes over.
    Paused(u64),
    /// The operator's clock is ahead, or behind if the number is negative.
    WrongClock {
        minutes: i32,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Fault {
    PowerCut,
    /// A power cut of all members.
    Blackout,
    PulledCable,
    /// A power cut that the operator confirms.
    Failover,
    /// A power cut, after which the operator removes the member by force, reinstalls it and joins it again.
    Removal,
    PausedDaemon,
    PausedAgent,
    FullPool,
}

/// The member that is `offset` places after the one on which `unit` has last run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Place {
    pub(super) unit: Unit,
    pub(super) offset: usize,
}

/// A kind in the output of `homelabctl snapshots`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum PointKind {
    Upgrade,
    Copy,
    Rescue,
    Retired,
    Backup,
}
