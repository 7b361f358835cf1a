//! Moves workloads that have no local data, as a part of a rollout. A workload that must leave its member counts as
//! outdated, so the next generation replaces it on the other member. `domain_protection` handles local data.

use domain_fleet::observation::Workload;
use domain_fleet::store::entry::relocation::Relocation;
use domain_spec::app::AppSpec;
use domain_spec::app::device::is_passthrough;

use super::Inputs;

impl<'a> Inputs<'a> {
    /// Returns the pending relocation of a workload. Returns `None` if the target member no longer accepts workloads.
    pub(crate) fn relocation(&self, workload: &Workload) -> Option<&'a Relocation> {
        let relocation = self.rollout_record.relocations.get(&workload.name)?;
        let is_there = workload.member.as_ref() == Some(&relocation.to);
        (!is_there && !self.only_repairs() && self.is_open(&relocation.to)).then_some(relocation)
    }

    /// Whether a workload's detached volumes are now on another member, so that it can't start again. This happens if a
    /// move fails to delete the old workload, and a restore then supersedes that move.
    pub(crate) fn is_apart_from_volumes(&self, workload: &Workload) -> bool {
        let Some(member) = workload.member.as_deref().filter(|_| workload.released) else {
            return false;
        };
        let own = self.observation.volumes.iter().filter(|one| {
            one.place == workload.place && self.spec.volumes.contains_key(&one.volume)
        });
        let of_stack = (self.spec.placement.as_ref())
            .filter(|_| !self.spec.stack_volumes.is_empty())
            .and_then(|placement| placement.member.as_deref());
        let own = own.filter_map(|one| one.member.as_deref());
        let mut homes = own.chain(of_stack).peekable();
        homes.peek().is_some() && homes.all(|home| home != member)
    }
}

/// Returns the folders and devices that tie an app's workloads to their member.
pub fn ties(spec: &AppSpec) -> Vec<String> {
    let folders = spec.mounts.values().filter(|mount| !mount.same_everywhere);
    let devices = spec.workload.devices.iter().filter(|(_, device)| {
        let text = |key: &str| device.get(key).map_or("", String::as_str);
        match text("type") {
            "disk" => {
                !["", "tmpfs:", "cloud-init:config", "agent:config"].contains(&text("source"))
            }
            "gpu" | "pci" | "usb" | "tpm" | "unix-block" | "unix-char" | "unix-hotplug" => true,
            _ => is_passthrough(device, spec.workload.kind),
        }
    });
    let devices = devices.filter(|(name, _)| !spec.devices_everywhere.contains(*name));
    let folders = folders.map(|mount| format!("the folder {}", mount.source));
    folders
        .chain(devices.map(|(name, _)| format!("the device {name}")))
        .collect()
}
