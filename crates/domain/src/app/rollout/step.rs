//! Steps: what is to be done next, spelled out so that doing it leaves no choice.
//!
//! Before: `rollout::decide` and `rollout::removal` return them. After: `reconcile/src/execute.rs` performs each
//! with one arm; `rollout::forecast` prints them for the plan. Every step may run twice.

use core::fmt;
use core::time::Duration;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use crate::app::observation::{ObservedVolume, Workload};
use crate::app::spec::place::Place;
use crate::app::spec::{AppSpec, Owner, Volume};
use crate::service::Nic;
use crate::service::routes::Route;
use crate::value::moment::Moment;

/// One thing to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Make a workload and start it.
    Create {
        /// Its place.
        place: Place,
        /// Its generation.
        generation: u64,
        /// The name of its Incus instance.
        name: String,
        /// The member that it goes to; `None` where Incus is not clustered.
        member: Option<String>,
        /// The storage volumes that it gets.
        volumes: Vec<Attached>,
        /// Its network card with a fixed address, if a service or an exclusive app needs one.
        nic: Option<Nic>,
    },
    /// Set the `ipv4.address` of a workload's network card.
    PinAddress {
        /// The name of its Incus instance.
        name: String,
        /// The name of the card.
        device: String,
        /// The address.
        address: Ipv4Addr,
        /// Its MAC address, if that is set as well. The workload must be down for that.
        hwaddr: Option<crate::value::mac::Mac>,
    },
    /// Change the app's ports in network forwards.
    Forward {
        /// One change for each forward.
        routes: Vec<Route>,
    },
    /// Make a storage volume, before the first workload that gets it.
    CreateVolume {
        /// The place whose data it holds.
        place: Place,
        /// Which of the app's volumes it is.
        volume: String,
        /// Its name in Incus.
        name: String,
        /// What it is like.
        declared: Volume,
        /// The member of its workload, which it is on too if it is local.
        member: Option<String>,
    },
    /// Make a storage volume as large as declared.
    ResizeVolume {
        /// The place whose data it holds.
        place: Place,
        /// Which of the app's volumes it is.
        volume: String,
        /// Its name in Incus.
        name: String,
        /// The storage pool that it is in.
        pool: String,
        /// The member that it is on.
        member: Option<String>,
        /// In bytes.
        size: u64,
    },
    /// Writes the spec hashes on a workload whose volumes are resized.
    SetSpecHash {
        name: String,
        spec: String,
        unsized_spec: String,
        /// The description of the instance. A patch without it would empty it.
        description: String,
    },
    /// Delete a storage volume of an app that is destroyed.
    DeleteVolume(ObservedVolume),
    /// Stop a workload, by force after the grace, and keep it.
    Stop {
        /// Its place.
        place: Place,
        /// Its generation.
        generation: u64,
        /// The name of its Incus instance.
        name: String,
        /// How long it may take to stop by itself.
        grace: Duration,
    },
    /// Take the fixed addresses off a workload that is down: Incus starts nothing that has an address which another one
    /// has, whether that runs or not.
    ReleaseAddresses {
        /// Its place.
        place: Place,
        /// Its generation.
        generation: u64,
        /// The name of its Incus instance.
        name: String,
    },
    /// Take the volumes off a workload that is down, where only one may run: a start that Incus executes late cannot reach
    /// the data then.
    DetachVolumes {
        /// Its place.
        place: Place,
        /// Its generation.
        generation: u64,
        /// The name of its Incus instance.
        name: String,
    },
    /// Start a workload that does not run.
    Start {
        /// Its place.
        place: Place,
        /// Its generation.
        generation: u64,
        /// The name of its Incus instance.
        name: String,
        /// Whether it gets its files first: it was made from this very declaration, and its create may have been cut off
        /// before it had them.
        with_files: bool,
        /// Its volumes, if they may still need their owner for the same reason.
        volumes: Vec<Attached>,
        /// Whether it first gets back the fixed addresses and volumes that were taken off it.
        with_released: bool,
    },
    /// Write down when a workload was first seen healthy.
    StampHealthy {
        /// The name of its Incus instance.
        name: String,
        /// When.
        since: Moment,
        /// Which start of it that was.
        start: String,
        /// What is said about it: a change that does not say it again would empty it.
        description: String,
    },
    /// Forget that a workload was healthy: it is not any more, or it is about to be started again.
    ClearHealthy {
        /// The name of its Incus instance.
        name: String,
        /// What is said about it: a change that does not say it again would empty it.
        description: String,
    },
    /// Read what a failed workload printed last, before it is deleted with it.
    KeepOutput {
        /// The name of its Incus instance.
        name: String,
        /// Whether it never came to run: then Incus's own start log is what tells.
        never_ran: bool,
    },
    /// Stop a workload, by force after the grace, and delete it.
    Delete {
        /// Its place.
        place: Place,
        /// Its generation.
        generation: u64,
        /// The name of its Incus instance.
        name: String,
        /// How long it may take to stop by itself.
        grace: Duration,
        /// Why.
        reason: Reason,
    },
}

impl Step {
    pub(super) fn resize(volume: &ObservedVolume, size: u64) -> Step {
        Step::ResizeVolume {
            place: volume.place.clone(),
            volume: volume.volume.clone(),
            name: volume.name.clone(),
            pool: volume.pool.clone(),
            member: volume.member.clone(),
            size,
        }
    }

    /// The deletion of a workload.
    pub fn delete(workload: &Workload, reason: Reason, grace: Duration) -> Step {
        Step::Delete {
            place: workload.place.clone(),
            generation: workload.generation,
            name: workload.name.clone(),
            grace,
            reason,
        }
    }

    /// Whether it changes what runs, and so has to be on record first; the others are bookkeeping.
    pub fn needs_record(&self) -> bool {
        match self {
            Step::Create { .. }
            | Step::CreateVolume { .. }
            | Step::ResizeVolume { .. }
            | Step::SetSpecHash { .. }
            | Step::DeleteVolume(_)
            | Step::Stop { .. }
            | Step::ReleaseAddresses { .. }
            | Step::DetachVolumes { .. }
            | Step::Start { .. }
            | Step::PinAddress { .. }
            | Step::Forward { .. }
            | Step::Delete { .. } => true,
            Step::StampHealthy { .. } | Step::ClearHealthy { .. } | Step::KeepOutput { .. } => {
                false
            }
        }
    }
}

/// The result of a step, as far as the next observation doesn't show it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepOutput {
    None,
    /// The workload didn't stop within its grace period.
    Killed,
    /// The end of a failed workload's output.
    Console(String),
    /// The candidates that didn't answer after a forward was switched to them.
    Unreachable(Vec<String>),
}

/// A storage volume that a workload gets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attached {
    /// Which of the app's volumes it is.
    pub volume: String,
    /// Its name in Incus.
    pub source: String,
    /// The storage pool that it is in.
    pub pool: String,
    /// The owner that it gets when the workload starts.
    pub owner_change: Option<OwnerChange>,
}

/// A new owner for the top folder of a volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnerChange {
    /// The declared owner. Without one, the volume goes to the user of the process.
    pub declared: Option<Owner>,
    /// Whether it is a new volume of an OCI image, which also gets the image's content.
    pub is_new: bool,
    /// Where the workload sees the volume.
    pub path: String,
    /// The member that the volume is on.
    pub member: Option<String>,
}

impl OwnerChange {
    /// The change that a volume needs: it is new, or its declared owner has changed.
    pub(crate) fn of(spec: &AppSpec, seen: &ObservedVolume) -> Option<Self> {
        let volume = spec.volumes.get(&seen.volume)?;
        let is_new = seen.is_new && spec.image.is_oci();
        let has_changed = volume
            .owner
            .is_some_and(|owner| Some(owner.ids()) != seen.owner.map(Owner::ids));
        (is_new || has_changed).then(|| Self {
            declared: volume.owner,
            is_new,
            path: volume.path.clone(),
            member: seen.member.clone(),
        })
    }
}

/// The settings of an Incus device.
type Device = BTreeMap<String, String>;

/// A device without its storage volume, and what has to be put back to attach that again. Nothing has to be if the device
/// attaches none.
///
/// The device stays, as one that does nothing. Providers up to 0d270e4 put settings back only on devices that are there, and
/// would otherwise start the workload without its data.
pub fn without_volume(device: &Device) -> (Device, Device) {
    let has = |key: &str| device.get(key).is_some_and(|value| !value.is_empty());
    let is_disk = device.get("type").is_some_and(|r#type| r#type == "disk");
    match is_disk && has("pool") && has("source") {
        true => {
            let nothing = Device::from([("type".to_owned(), "none".to_owned())]);
            (nothing, device.clone())
        }
        false => (device.clone(), Device::new()),
    }
}

/// Why a workload is deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// A newer generation was promoted and takes over.
    Retired {
        /// The generation that takes over.
        by: u64,
    },
    /// It never became healthy; the previous generation, if there is one, goes on serving.
    Failed,
    /// It is a candidate for a declaration that is no longer wanted.
    Outdated,
    /// There are more than two generations, and it is an older one.
    Leftover,
    /// Fewer workloads are declared.
    ScaledDown,
    /// The app is destroyed.
    Destroyed,
}

/// As the plan and the work record name it: place and generation, never a member, an address or a time.
impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Create {
                place, generation, ..
            } => {
                write!(formatter, "{place}: create generation {generation}")
            }
            Step::Start {
                place, generation, ..
            } => {
                write!(formatter, "{place}: start generation {generation}")
            }
            Step::CreateVolume { place, volume, .. } => {
                write!(formatter, "{place}: create volume {volume}")
            }
            Step::DeleteVolume(ObservedVolume { place, volume, .. }) => {
                write!(formatter, "{place}: delete volume {volume}")
            }
            Step::ResizeVolume { place, volume, .. } => {
                write!(formatter, "{place}: resize volume {volume}")
            }
            Step::Stop {
                place, generation, ..
            } => write!(formatter, "{place}: stop generation {generation}"),
            Step::ReleaseAddresses {
                place, generation, ..
            } => write!(
                formatter,
                "{place}: release the addresses of generation {generation}"
            ),
            Step::DetachVolumes {
                place, generation, ..
            } => write!(
                formatter,
                "{place}: detach the volumes of generation {generation}"
            ),
            Step::SetSpecHash { name, .. } => {
                write!(formatter, "{name}: keep with the new volume sizes")
            }
            Step::PinAddress { name, .. } => write!(formatter, "{name}: pin the address"),
            Step::Forward { .. } => write!(formatter, "service: update the network forwards"),
            Step::StampHealthy { name, .. } => write!(formatter, "{name}: healthy"),
            Step::ClearHealthy { name, .. } => write!(formatter, "{name}: not healthy"),
            Step::KeepOutput { name, .. } => write!(formatter, "{name}: keep the last output"),
            Step::Delete {
                place,
                generation,
                reason,
                ..
            } => match reason {
                Reason::Retired { by } => write!(
                    formatter,
                    "{place}: promote generation {by}, remove generation {generation}"
                ),
                Reason::Outdated => write!(
                    formatter,
                    "{place}: remove candidate generation {generation}"
                ),
                Reason::Failed => {
                    write!(formatter, "{place}: remove failed generation {generation}")
                }
                Reason::Leftover | Reason::ScaledDown | Reason::Destroyed => {
                    write!(formatter, "{place}: remove generation {generation}")
                }
            },
        }
    }
}
