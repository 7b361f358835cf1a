//! The possible decisions about removing a member, with their messages and status keywords.

use domain_fleet::operation::{self, Kind, Operation, Target};
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_spec::value::moment::Moment;

use crate::member::observation::Status;
use crate::member::step::Step;

/// The next action in the removal of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    /// Wait, then observe again.
    Wait(Waiting),
    /// Execute the step, then observe again.
    Do(Step),
    /// Fail, and keep the member.
    Refuse(Refusal),
    /// Drop the member from the OpenTofu state. Either it has left the cluster, or it is the last member and can't.
    Gone { warnings: Vec<Warning> },
}

impl Removal {
    /// Turns a step into a wait while another operation needs the members. The removal of an offline member never
    /// waits.
    #[must_use]
    pub fn admitted(self, status: Option<Status>, fleet: &Fleet, now: Moment) -> Self {
        let answers = status.is_some_and(|status| status != Status::Offline);
        match operation::blocker(fleet, Kind::Removal, &[Target::AllMembers], now) {
            Some(other) if answers && matches!(self, Self::Do(_)) => {
                Self::Wait(Waiting::Operation(other))
            }
            _ => self,
        }
    }
}

/// The reason why a removal waits.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Waiting {
    #[error("no member of the cluster answers")]
    Cluster,
    /// The member is listed as online, but reading its server information failed.
    #[error("the member does not answer the others")]
    Unanswered,
    #[error("the member is being evacuated or restored")]
    Moving,
    /// The cluster no longer lists the member, but the machine still presents the cluster's certificate.
    #[error("the machine is leaving the cluster")]
    Leaving,
    #[error(
        "the member is the database leader, so its removal waits until all other removals have finished"
    )]
    Others,
    #[error("the cluster is still choosing which of its members vote")]
    Votes,
    #[error("{0} is still running")]
    Operation(Operation),
    #[error("the agent is copying {0} to the member")]
    Copy(Unit),
}

impl Waiting {
    /// Returns the status keyword for this wait.
    pub fn keyword(&self) -> &'static str {
        match self {
            Waiting::Cluster => "waiting-for-cluster",
            Waiting::Unanswered => "waiting-for-host",
            Waiting::Moving => "moving",
            Waiting::Leaving => "leaving",
            Waiting::Others => "leaving-last",
            Waiting::Votes => "choosing-votes",
            Waiting::Operation(_) | Waiting::Copy(_) => "waiting-for-operation",
        }
    }
}

/// A warning after a removal. Each message is a sentence without a full stop.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Warning {
    #[error(
        "{name} is the last member, and Incus cannot remove the last member. It is no longer in the OpenTofu state, \
         and everything on it keeps running. To end the cluster, reinstall the machine"
    )]
    LastMember { name: String },
    /// The machine doesn't know of its removal, and is still running.
    #[error(
        "{name} does not know that it was removed, and still runs: its instances keep running, and it can read and write the \
         cluster's database. Switch it off, and reset it before you use it again"
    )]
    Alive { name: String },
    /// The machine doesn't know of its removal, and is unreachable.
    #[error(
        "{name} did not answer, so it does not know that it was removed. If it still runs, or is started again, its instances run and it can read and write the cluster's database. Switch it off, and reset or reinstall it before it gets back into the network"
    )]
    MayBeAlive { name: String },
}

/// The reason why a member can't be removed. Each message is a sentence without a full stop.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(
        "the acting agent runs on it: first set `primary` of the agent app to a different machine"
    )]
    Primary,
    #[error("it hosts {}: move or delete them, or apply on_destroy = {{ evacuate = true }} first", .0.join(", "))]
    Instances(Vec<String>),
    #[error("it was evacuated, and {} could not be moved to another member: move or delete these instances, or apply on_destroy = {{ force = true }} first, which deletes them", .0.join(", "))]
    Stuck(Vec<String>),
    /// The member has custom volumes besides those that Incus itself uses, such as `storage.images_volume`.
    #[error("it has the custom volumes {}: move or delete them, or apply on_destroy = {{ force = true }} first, which deletes them", .0.join(", "))]
    Volumes(Vec<String>),
    #[error("it has the only copy of the images {}: copy or delete them, or apply on_destroy = {{ force = true }} \
    first, which deletes them", .0.join(", "))]
    Images(Vec<String>),
    /// The member's Incus daemon uses these volumes for its own data, and releases them only when it restarts.
    #[error("its daemon still uses the custom volumes {}: restart Incus on it, or apply on_destroy = {{ force = true }} first", .0.join(", "))]
    Busy(Vec<String>),
    /// The member is offline, so it can be neither emptied nor notified.
    #[error(
        "it does not answer: start it, or apply on_destroy = {{ force = true }} first. With force, everything on it is lost to the cluster, and you must reset it before you start it again"
    )]
    Dead,
    #[error(
        "without it the cluster would lose its quorum: first bring an offline member back online"
    )]
    Quorum,
}
