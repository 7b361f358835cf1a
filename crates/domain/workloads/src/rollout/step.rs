//! The steps of a rollout or a destroy. A step carries all its parameters, so the executor makes no choices. Every step
//! must be safe to execute twice.

use core::fmt;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::observation::network::Nic;
use domain_fleet::observation::{ObservedVolume, Workload};
use domain_spec::app::oci::exit::ExitCode;
use domain_spec::app::place::Place;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::{AppSpec, Owner, Volume};
use domain_spec::value::moment::Moment;

use super::grace::Grace;
use super::reload::ReloadStep;
use super::root_disk::DiskStep;
use crate::service::check_proxy::CheckProxy;
use crate::service::routes::Route;

/// One action on Incus. `name` is always the name of the instance or storage volume in Incus.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Create a workload and start it.
    Create {
        place: Place,
        generation: u64,
        name: String,
        /// `None` if Incus is not clustered.
        member: Option<String>,
        volumes: Vec<AttachedVolume>,
        /// A NIC with a fixed address, if a service or an exclusive app needs one.
        nic: Option<Nic>,
    },
    /// Set the `ipv4.address` of a workload's NIC.
    PinAddress {
        name: String,
        /// The NIC's device name.
        device: String,
        address: Ipv4Addr,
        /// The MAC address to set as well. Setting it requires a stopped workload.
        hwaddr: Option<domain_spec::value::mac::Mac>,
    },
    /// Add the proxy device through which a rollout checks a workload, or with `None` remove it.
    SetCheckProxy {
        name: String,
        proxy: Option<CheckProxy>,
        /// The instance's description. Incus clears the description if a PATCH request omits it.
        description: String,
    },
    /// Change the app's ports in network forwards.
    Forward {
        /// One change for each forward.
        routes: Vec<Route>,
    },
    /// Create a storage volume, before the first workload that uses it.
    CreateVolume {
        place: Place,
        /// The volume's key in the app's `volumes`.
        volume: String,
        name: String,
        declared: Volume,
        /// The workload's member. A local volume is created there.
        member: Option<String>,
    },
    /// Resize a storage volume to its declared size.
    ResizeVolume {
        place: Place,
        /// The volume's key in the app's `volumes`.
        volume: String,
        name: String,
        pool: String,
        member: Option<String>,
        /// In bytes.
        size: u64,
    },
    /// Update the spec hashes in a workload's config after a change in place, so that the workload counts as up to date.
    SetSpecHash {
        name: String,
        spec: String,
        unsized_spec: String,
        /// The instance's description. Incus clears the description if a PATCH request omits it.
        description: String,
    },
    /// Change files in a workload, or keep or revert such a change.
    Reload(ReloadStep),
    /// Mark a workload's root disk as kept, or edit such a workload in place.
    RootDisk(DiskStep),
    /// Stop a workload without deleting it.
    Stop {
        place: Place,
        generation: u64,
        name: String,
        grace: Grace,
    },
    /// Remove the fixed addresses from a stopped workload. Incus refuses to start an instance whose address another
    /// instance has, even a stopped one.
    ReleaseAddresses {
        place: Place,
        generation: u64,
        name: String,
    },
    /// Detach the volumes from a stopped exclusive workload, so that it can't reach the data if Incus still executes a
    /// delayed start request.
    DetachVolumes {
        place: Place,
        generation: u64,
        name: String,
    },
    /// Stop Incus from starting a stopped workload when its member boots. It would run next to the generation that
    /// replaces it.
    DisableAutostart {
        place: Place,
        generation: u64,
        name: String,
    },
    /// Start a stopped workload.
    Start {
        place: Place,
        generation: u64,
        name: String,
        /// Whether to upload the app's files before the start. If the workload's creation was interrupted, the files
        /// may be missing.
        with_files: bool,
        /// The volumes whose owner must still be set, in case the workload's create was interrupted.
        volumes: Vec<AttachedVolume>,
        /// Whether to first undo [`Step::ReleaseAddresses`], [`Step::DetachVolumes`] and [`Step::DisableAutostart`].
        with_released: bool,
    },
    /// Move an instance to another member.
    Migrate {
        place: Place,
        name: String,
        to: String,
        /// Whether the instance is running. If its member is offline, Incus only updates its database.
        is_live: bool,
        /// The reason to show in the event history.
        reason: String,
    },
    /// Write the health stamp: the time of the workload's first healthy check.
    StampHealthy {
        name: String,
        since: Moment,
        /// The workload's `started_at`. A restart changes that value, which invalidates the stamp.
        start: String,
        /// The instance's description. Incus clears the description if a PATCH request omits it.
        description: String,
    },
    /// Remove the health stamp, because a check failed or the workload is about to be restarted.
    ClearHealthy {
        name: String,
        /// The instance's description. Incus clears the description if a PATCH request omits it.
        description: String,
    },
    /// Read the last output of a failed workload, before the workload is deleted.
    ReadOutput {
        name: String,
        /// Whether the start itself failed. The error is then in Incus's start log, not on the console.
        never_ran: bool,
    },
    /// Read the exit code of a stopped OCI container, before a start or a delete erases it.
    ReadExitCode { name: String },
    /// Stop a workload and delete it. A kept root disk stays, like a volume.
    Delete {
        place: Place,
        generation: u64,
        name: String,
        grace: Grace,
        reason: DeleteReason,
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

    pub fn delete(workload: &Workload, reason: DeleteReason, grace: Grace) -> Step {
        Step::Delete {
            place: workload.place.clone(),
            generation: workload.generation,
            name: workload.name.clone(),
            grace,
            reason,
        }
    }

    /// Whether the rollout record must be stored before this step. Only health stamps and reads don't need that.
    pub fn needs_record(&self) -> bool {
        match self {
            Step::Create { .. }
            | Step::CreateVolume { .. }
            | Step::ResizeVolume { .. }
            | Step::SetSpecHash { .. }
            | Step::Reload(_)
            | Step::RootDisk(_)
            | Step::Stop { .. }
            | Step::ReleaseAddresses { .. }
            | Step::DetachVolumes { .. }
            | Step::DisableAutostart { .. }
            | Step::Start { .. }
            | Step::Migrate { .. }
            | Step::PinAddress { .. }
            | Step::SetCheckProxy { .. }
            | Step::Forward { .. }
            | Step::Delete { .. } => true,
            Step::StampHealthy { .. }
            | Step::ClearHealthy { .. }
            | Step::ReadOutput { .. }
            | Step::ReadExitCode { .. } => false,
        }
    }
}

/// What a step reports back to the rollout, because listing the instances afterwards wouldn't reveal it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepOutput {
    None,
    /// The workload didn't stop within its grace period.
    Killed,
    /// The end of a failed workload's output.
    Console(String),
    /// The exit code of a stopped workload.
    Exited(ExitCode),
    /// The candidates that didn't answer after a forward was switched to them.
    Unreachable(Vec<String>),
    /// A reload command has failed for this reason.
    ReloadFailed(String),
    /// Incus has refused the new settings of a workload for this reason.
    Refused(String),
}

/// A storage volume to attach to a workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttachedVolume {
    /// The volume's key in the app's `volumes`.
    pub volume: String,
    /// The volume's name in Incus.
    pub source: String,
    pub pool: String,
    /// The owner to set when the workload starts.
    pub owner_change: Option<OwnerChange>,
}

impl AttachedVolume {
    pub fn is_root_disk(&self) -> bool {
        self.volume == ROOT_DISK
    }
}

/// A new owner for the top folder of a volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnerChange {
    /// The declared owner. `None` means the user that the workload's process runs as.
    pub declared: Option<Owner>,
    /// Whether this is a new volume of an OCI container. Such a volume is also filled with the image's content.
    pub is_new: bool,
    /// The mount path inside the workload.
    pub path: String,
    pub member: Option<String>,
}

impl OwnerChange {
    /// Returns the owner to set on a volume, if the volume is new and for an OCI image, or its declared owner changed.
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

/// Returns the device to leave on the instance when detaching a storage volume, and the settings to save for
/// reattaching the volume. A device without a volume is returned unchanged.
///
/// A device of type `none` stays on the instance, because release 0.4.0 expects it there during an upgrade.
pub fn without_volume(device: &Device) -> (Device, Device) {
    let has = |key: &str| device.get(key).is_some_and(|value| !value.is_empty());
    let is_disk = device.get("type").is_some_and(|r#type| r#type == "disk");
    if is_disk && has("pool") && has("source") {
        let nothing = Device::from([("type".to_owned(), "none".to_owned())]);
        (nothing, device.clone())
    } else {
        (device.clone(), Device::new())
    }
}

/// The reason for deleting a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeleteReason {
    /// The newer generation `by` was promoted.
    Retired { by: u64 },
    /// The candidate failed its trial. The previous generation, if any, keeps serving.
    Failed,
    /// The candidate was created from an earlier spec.
    Outdated,
    /// The workload is superseded, or an earlier pass marked it for deletion.
    Leftover,
    /// The workload's place is no longer declared.
    ScaledDown,
    /// The app is destroyed.
    Destroyed,
}

/// Plans show this text and the rollout record stores it, so it must not contain a member, an address or a time.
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
            Step::DisableAutostart {
                place, generation, ..
            } => write!(
                formatter,
                "{place}: disable the autostart of generation {generation}"
            ),
            Step::SetSpecHash { name, .. } => {
                write!(formatter, "{name}: keep as up to date")
            }
            Step::Reload(step) => step.fmt(formatter),
            Step::RootDisk(step) => step.fmt(formatter),
            Step::Migrate { place, .. } => write!(formatter, "{place}: migrate to another member"),
            Step::PinAddress { name, .. } => write!(formatter, "{name}: pin the address"),
            Step::SetCheckProxy { name, proxy, .. } => {
                let verb = proxy.map_or("close", |_| "open");
                write!(formatter, "{name}: {verb} a port for the health check")
            }
            Step::Forward { .. } => write!(formatter, "service: update the network forwards"),
            Step::StampHealthy { name, .. } => write!(formatter, "{name}: healthy"),
            Step::ClearHealthy { name, .. } => write!(formatter, "{name}: not healthy"),
            Step::ReadExitCode { name } => write!(formatter, "{name}: read the exit code"),
            Step::ReadOutput { name, .. } => write!(formatter, "{name}: keep the last output"),
            Step::Delete {
                place,
                generation,
                reason,
                ..
            } => match reason {
                DeleteReason::Retired { by } => write!(
                    formatter,
                    "{place}: promote generation {by}, remove generation {generation}"
                ),
                DeleteReason::Outdated => write!(
                    formatter,
                    "{place}: remove candidate generation {generation}"
                ),
                DeleteReason::Failed => {
                    write!(formatter, "{place}: remove failed generation {generation}")
                }
                DeleteReason::Leftover | DeleteReason::ScaledDown | DeleteReason::Destroyed => {
                    write!(formatter, "{place}: remove generation {generation}")
                }
            },
        }
    }
}
