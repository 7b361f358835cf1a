//! Decides the owner and mode of the folders that apps mount from a shared volume with `subpath`. Incus creates a
//! missing folder when the workload starts.
//!
//! A new folder gets the owner and the permissions of its volume. The result doesn't depend on which app starts first.

use std::collections::BTreeSet;

use domain_fleet::volume_config::initial_keys;
use domain_spec::app::AppSpec;
use domain_spec::app::device::{Devices, split_source};
use domain_spec::stack::StackSpec;

use super::observed::ObservedStack;
use crate::render::parents;

/// Returns the disks of a workload that have a subpath, with the settings for a new folder.
pub fn disks(devices: &Devices, stack: &StackSpec, observed: &ObservedStack) -> Devices {
    let mut disks = Devices::new();
    for (key, declared) in &stack.volumes {
        let Some(shared) = observed.volume(stack, key) else {
            continue;
        };
        for (name, device) in devices {
            if let Some((volume, Some(_))) = device.get("source").map(|source| split_source(source))
                && volume == shared.name
            {
                let mut disk = device.clone();
                disk.extend(initial_keys(shared.owner, Some(declared.initial_mode())));
                disks.insert(name.clone(), disk);
            }
        }
    }
    disks
}

/// Returns the folders of `volume` that Incus may have created for `apps`, with parents first. When the volume gets its
/// first owner, the caller also gives it those folders that root owns.
pub fn folders<'a>(apps: impl Iterator<Item = &'a AppSpec>, volume: &str) -> BTreeSet<String> {
    let mounts = apps.flat_map(|app| app.stack_volumes.values());
    let subpaths = mounts
        .filter(|mount| mount.volume == volume)
        .filter_map(|mount| mount.subpath.as_ref());
    let mut folders = BTreeSet::new();
    for subpath in subpaths {
        folders.extend(parents(&format!("/{subpath}/")).map(str::to_owned));
    }
    folders
}
