//! What a decision about a removal can be, and how it is said to the user.
//!
//! Before: `removal.rs` gives it. After: `reconcile` waits, acts or ends, and the provider prints it.

use crate::member::step::Step;

/// What to do next to remove a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    /// Nothing can be done yet; observe again later.
    Wait(Waiting),
    /// Do this, and observe again.
    Do(Step),
    /// It stays.
    Refuse(Refusal),
    /// It is no member, or is not to be asked for any more.
    Gone {
        /// What a careful operator has to know.
        warnings: Vec<Warning>,
    },
}

/// What is waited for.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Waiting {
    /// No member of the cluster answers.
    #[error("no member of the cluster answers")]
    Cluster,
    /// The member is online, and what it says itself cannot be read.
    #[error("the member does not answer the others")]
    Unanswered,
    /// An evacuation or a restore is going on.
    #[error("the member is being evacuated or restored")]
    Moving,
    /// It is removed, and has not made an end of it.
    #[error("the machine is leaving the cluster")]
    Leaving,
    /// It leads the database, and others are leaving.
    #[error(
        "it leads the cluster's database, so the other members that are being removed leave first"
    )]
    Others,
    /// The others have not settled who votes since the last change.
    #[error("the cluster is still choosing which of its members vote")]
    Votes,
}

impl Waiting {
    /// The word for it.
    pub fn word(&self) -> &'static str {
        match self {
            Waiting::Cluster => "waiting-for-cluster",
            Waiting::Unanswered => "waiting-for-host",
            Waiting::Moving => "moving",
            Waiting::Leaving => "leaving",
            Waiting::Others => "leaving-last",
            Waiting::Votes => "choosing-votes",
        }
    }
}

/// What stays true after a removal. Each is a sentence without a full stop.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Warning {
    /// The last member cannot leave.
    #[error(
        "{name} is the last member, and Incus cannot remove that. It is no longer in this state, and everything on it keeps \
         running. To end the cluster, reinstall the machine"
    )]
    LastMember {
        /// Which.
        name: String,
    },
    /// It was never told, and lives.
    #[error(
        "{name} does not know that it was removed, and still runs: its instances keep running, and it can read and write the \
         cluster's database. Switch it off, and reset it before you use it again"
    )]
    Alive {
        /// Which.
        name: String,
    },
    /// It doesn't know of its removal, and may still be running.
    #[error(
        "{name} did not answer, so it does not know that it was removed. If it still runs, or is started again, its instances run and it can read and write the cluster's database. Switch it off, and reset or reinstall it before it gets back into the network"
    )]
    Untold {
        /// Which.
        name: String,
    },
}

/// Why a member stays. Each is a sentence without a full stop.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The acting agent is on it.
    #[error(
        "the acting agent runs on it: name another machine as `primary` of the agent app first"
    )]
    Primary,
    /// Instances are on it.
    #[error("it hosts {}: move or delete them, or apply on_destroy = {{ evacuate = true }} first", .0.join(", "))]
    Instances(Vec<String>),
    /// It was evacuated, and these could not be moved.
    #[error("it was evacuated, and {} could not be moved off it: move or delete them, or apply on_destroy = {{ force = true }} first, which deletes them", .0.join(", "))]
    Stuck(Vec<String>),
    /// Custom volumes are on it that are not the daemon's.
    #[error("it has the custom volumes {}: move or delete them, or apply on_destroy = {{ force = true }} first, which deletes them", .0.join(", "))]
    Volumes(Vec<String>),
    /// It has the only copy of images.
    #[error("it alone has the images {}: copy or delete them, or apply on_destroy = {{ force = true }} first, which deletes them", .0.join(", "))]
    Images(Vec<String>),
    /// Its daemon uses volumes until it is restarted.
    #[error("its daemon still uses the custom volumes {}: restart Incus on it, or apply on_destroy = {{ force = true }} first", .0.join(", "))]
    Busy(Vec<String>),
    /// It does not answer, so it cannot be emptied or told.
    #[error(
        "it does not answer: start it, or apply on_destroy = {{ force = true }} first. With force, everything on it is lost to the cluster, and you must reset it before you start it again"
    )]
    Dead,
    /// Without it too few of those that vote would be left.
    #[error("without it the cluster would lose its quorum: bring another member back first")]
    Quorum,
}
