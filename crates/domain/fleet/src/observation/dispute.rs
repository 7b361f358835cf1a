//! Describes manual changes that make it unsafe to create a workload: a person has renamed a workload or may have
//! replaced it with a copy. A new workload could then run next to the renamed or copied instance.

use domain_spec::value::issue::{Issue, attribute};

/// A manual change to an app's instances. Until it is resolved, no new workload of the app is created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Dispute {
    /// A workload's name differs from the recorded name.
    Renamed { name: String, recorded: String },
    /// A copy has taken the name of a workload.
    Replaced {
        name: String,
        /// The recorded uuid of the original workload.
        uuid: String,
    },
    /// A manual copy of a workload has one of the app's volumes attached.
    HasVolume {
        name: String,
        /// The device that attaches the volume.
        device: String,
    },
}

impl Dispute {
    /// Whether the dispute blocks an apply as well as the agent. [`Dispute::HasVolume`] blocks only the agent: we
    /// assume that a person who runs an apply knows about the copied instance.
    pub fn stops_applies(&self) -> bool {
        !matches!(self, Dispute::HasVolume { .. })
    }

    /// Returns the diagnostic, with the command that resolves the dispute.
    pub fn issue(&self) -> Issue {
        let (summary, detail) = match self {
            Dispute::Renamed { name, recorded } => (
                format!("The workload {recorded} was renamed to {name}"),
                format!(
                    "Stop the instance, then rename it back: `incus rename {name} {recorded}`."
                ),
            ),
            Dispute::Replaced { name, uuid } => (
                format!("The instance {name} is a copy of the workload that had this name"),
                format!(
                    "To use the copy as the workload, run `incus config set {name} volatile.uuid={uuid}`. Otherwise rename or delete the copy."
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
