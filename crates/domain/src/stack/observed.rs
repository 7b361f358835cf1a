//! What Incus shows of one stack. `reconcile/src/stack/observe.rs` reads it, and the provider keeps it for its plan.

use serde::{Deserialize, Serialize};

use super::{SharedVolume, StackSpec};
use crate::app::observation::Member;
use crate::app::spec::{Mode, Owner};

/// What Incus shows of one stack.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The volumes that have its keys and its names, in all pools.
    pub volumes: Vec<ObservedVolume>,
    /// The volumes of its apps.
    pub app_volumes: Vec<Located>,
    /// The workloads of its apps.
    pub workloads: Vec<Located>,
    /// The members; none where Incus is not clustered.
    pub members: Vec<Member>,
    /// The name of the only server, where Incus is not clustered.
    pub standalone: Option<String>,
    /// The version of Incus, if it can't change the owner or the mode of an existing volume.
    pub version_without_sftp: Option<String>,
}

/// A shared volume in Incus.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedVolume {
    /// Its name in Incus.
    pub name: String,
    /// Which of the stack's volumes it is.
    pub volume: String,
    /// Its storage pool.
    pub pool: String,
    /// The member that has it; `None` in a pool that all members share, and where Incus is not clustered.
    pub member: Option<String>,
    /// Its size limit in bytes.
    pub size: Option<u64>,
    /// The owner that we have set last. A program may have changed it since.
    pub owner: Option<Owner>,
    /// The mode that we have set last.
    pub mode: Option<Mode>,
}

/// A volume or a workload, and its member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Located {
    /// Its name in Incus.
    pub name: String,
    /// As in [`ObservedVolume::member`].
    pub member: Option<String>,
}

impl Observed {
    /// The volume that holds the data of a published stack. One of the same name in another pool or on another member is a copy.
    pub fn volume(&self, published: &StackSpec, volume: &str) -> Option<&ObservedVolume> {
        let pool = published.volumes.get(volume)?.pool.as_ref()?;
        self.volumes.iter().find(|one| {
            let is_there = one.member.is_none() || one.member == published.member;
            one.volume == volume && one.pool == *pool && is_there
        })
    }

    /// Whether a stack can stay where it was published: its member exists, or there is no cluster.
    pub fn has_member(&self, member: Option<&str>) -> bool {
        let mut members = self.members.iter();
        self.members.is_empty() || members.any(|one| Some(one.name.as_str()) == member)
    }
}

impl ObservedVolume {
    /// The declared owner and mode, as far as this volume lacks them.
    pub fn lacks(&self, declared: &SharedVolume) -> (Option<Owner>, Option<Mode>) {
        (
            declared
                .owner
                .filter(|owner| Some(owner.ids()) != self.owner.map(Owner::ids)),
            declared.mode.filter(|mode| Some(*mode) != self.mode),
        )
    }
}
