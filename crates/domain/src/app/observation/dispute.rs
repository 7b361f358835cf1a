//! Disputes: a person has renamed a workload or may have replaced it by a copy. A new workload could then run beside theirs.

use crate::value::issue::{Issue, attribute};

/// An instance because of which no workload of its app is created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Dispute {
    /// A workload has another name than the recorded one.
    Renamed {
        /// Its name now.
        name: String,
        /// Its recorded name.
        recorded: String,
    },
    /// A copy has the name of a workload.
    Replaced {
        /// The name.
        name: String,
        /// The uuid of the workload.
        uuid: String,
    },
    /// A copy has a volume of the app attached.
    HasVolume {
        /// The name of the copy.
        name: String,
        /// The device that attaches the volume.
        device: String,
    },
}

impl Dispute {
    /// Whether an apply is refused, too. A copy with a volume holds up only the agent, because a person who applies knows of it.
    pub fn stops_applies(&self) -> bool {
        !matches!(self, Dispute::HasVolume { .. })
    }

    /// What is wrong, and the command that helps.
    pub fn issue(&self) -> Issue {
        let (summary, detail) = match self {
            Dispute::Renamed { name, recorded } => (
                format!("The workload {recorded} was renamed to {name}"),
                format!("Stop it and give it its name back: `incus rename {name} {recorded}`."),
            ),
            Dispute::Replaced { name, uuid } => (
                format!("The instance {name} is a copy of the workload that had this name"),
                format!(
                    "To use the copy as the workload, run `incus config set {name} volatile.uuid={uuid}`. Otherwise rename or delete it."
                ),
            ),
            Dispute::HasVolume { name, device } => (
                format!("The copy {name} uses a volume of the app"),
                format!("Detach the volume: `incus config device remove {name} {device}`."),
            ),
        };
        Issue::new(attribute("name"), summary, detail)
    }
}
