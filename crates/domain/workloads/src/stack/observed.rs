//! The state of one stack as read from Incus. The provider saves this state to compute the stack's next plan.

use domain_fleet::observation::Member;
use domain_spec::app::{Mode, Owner};
use domain_spec::stack::{SharedVolume, StackSpec};
use serde::{Deserialize, Serialize};

/// The volumes, workloads and members that Incus reports for one stack.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedStack {
    /// The stack's shared volumes in all pools, recognised by their Incus config keys and volume names.
    pub volumes: Vec<ObservedVolume>,
    /// The volumes that belong to the stack's apps.
    pub app_volumes: Vec<Located>,
    /// The workloads of the stack's apps.
    pub workloads: Vec<Located>,
    /// The cluster members; empty on a standalone server.
    pub members: Vec<Member>,
    /// The server's name, if it is not clustered.
    pub standalone: Option<String>,
    /// The Incus version, set only if that version can't change the owner or mode of an existing volume.
    pub version_without_sftp: Option<String>,
}

/// A shared volume in Incus.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedVolume {
    /// The volume's name in Incus.
    pub name: String,
    /// The volume's key in the stack's `volumes`.
    pub volume: String,
    pub pool: String,
    /// The member that has the volume; `None` in a shared pool or on a standalone server.
    pub member: Option<String>,
    /// The size limit in bytes.
    pub size: Option<u64>,
    /// The owner that the provider set last. A program may have changed it since.
    pub owner: Option<Owner>,
    /// The mode that the provider set last.
    pub mode: Option<Mode>,
    /// Whether the volume may still get its [first content](super::first_content). No plan needs this.
    #[serde(skip)]
    pub is_new: bool,
}

/// A volume or a workload, and its member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Located {
    pub name: String,
    /// The member's name; `None` for a volume in a shared pool, and on a standalone server.
    pub member: Option<String>,
}

impl ObservedStack {
    /// Finds `volume` in the pool and on the member that `published` names. Ignores volumes with the same name
    /// elsewhere, because those are copies.
    pub fn volume(&self, published: &StackSpec, volume: &str) -> Option<&ObservedVolume> {
        let pool = published.volumes.get(volume)?.pool.as_ref()?;
        self.volumes.iter().find(|one| {
            let is_there = one.member.is_none() || one.member == published.member;
            one.volume == volume && one.pool == *pool && is_there
        })
    }

    /// Whether `member` is in the cluster. Always true on a standalone server.
    pub fn has_member(&self, member: Option<&str>) -> bool {
        let mut members = self.members.iter();
        self.members.is_empty() || members.any(|one| Some(one.name.as_str()) == member)
    }
}

impl ObservedVolume {
    /// Returns the owner and the mode to set on this volume. Each is `None` if it is undeclared or already set.
    pub fn owner_and_mode_changes(&self, declared: &SharedVolume) -> (Option<Owner>, Option<Mode>) {
        (
            declared
                .owner
                .filter(|owner| Some(owner.ids()) != self.owner.map(Owner::ids)),
            declared.mode.filter(|mode| Some(*mode) != self.mode),
        )
    }
}
