//! Identifies what a finding in a status report is about. This identity is stable while the finding's text changes.

use core::fmt;

use crate::data::Activity;
use crate::unit::Unit;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Object {
    #[default]
    Fleet,
    Member(String),
    /// The network lease of a member.
    Lease(String),
    /// A machine that has not joined yet.
    Join(String),
    /// An agent, by its instance name.
    Agent(String),
    App(String),
    Job(String),
    /// The copies, backups or failovers of an app or a stack.
    Data(Unit, Activity),
    RestoreTest(Unit),
    /// The firewall of isolated stacks on one machine. While such a note exists, the summary doesn't say "as declared".
    Isolation(String),
    PrivateNetwork(String),
    /// A storage pool on one machine.
    Pool(String),
    /// A storage volume, as `pool/name`.
    Volume(String),
    /// The rescue volumes that an outage has left on a member.
    Outage(String),
    /// An image that the agent looks up, or its server.
    Image(String),
    /// A `homelabctl sync`, by its name.
    Sync(String),
    /// A commit that a sync has not applied.
    Commit(String),
    Device(String),
    /// Disk space or memory that is running out. Such a note triggers a notification, as a problem does.
    Resource(String),
    /// A certificate that expires soon, by the prefix of its fingerprint. Such a note triggers a notification too.
    Certificate(String),
}

/// The fleet project stores these texts as the keys of sent notifications.
impl fmt::Display for Object {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fleet => write!(formatter, "fleet"),
            Self::Member(name) => write!(formatter, "member {name}"),
            Self::Lease(name) => write!(formatter, "network lease of {name}"),
            Self::Join(name) => write!(formatter, "join of {name}"),
            Self::Agent(name) => write!(formatter, "agent {name}"),
            Self::App(name) => write!(formatter, "app {name}"),
            Self::Job(name) => write!(formatter, "job {name}"),
            Self::Data(unit, activity) => write!(formatter, "{} of {unit}", activity.as_str()),
            Self::RestoreTest(unit) => write!(formatter, "restore test of {unit}"),
            Self::Isolation(name) => write!(formatter, "isolation on {name}"),
            Self::PrivateNetwork(name) => write!(formatter, "private network {name}"),
            Self::Pool(name) => write!(formatter, "pool {name}"),
            Self::Volume(name) => write!(formatter, "volume {name}"),
            Self::Outage(name) => write!(formatter, "rescue volumes of {name}"),
            Self::Image(name) => write!(formatter, "image {name}"),
            Self::Sync(name) => write!(formatter, "sync {name}"),
            Self::Device(name) => write!(formatter, "device {name}"),
            Self::Resource(name) => write!(formatter, "use of {name}"),
            Self::Certificate(id) => write!(formatter, "certificate {id}"),
            Self::Commit(id) => write!(formatter, "commit {id}"),
        }
    }
}
