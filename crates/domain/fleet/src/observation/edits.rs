//! Finds what somebody has changed in Incus of the settings that an app declares. The hash on a workload doesn't show that.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::device::{Device, Devices, MOUNT_PREFIX};
use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, AppType};

use super::{Observation, Workload};
use crate::report::Finding;

type Config = BTreeMap<String, String>;

/// An apply appends this to the hashes of an edited workload, which makes that workload outdated.
const MARK: &str = "-edited";

/// The beginnings of the keys in `workload.config` whose values a workload gets as they are written.
const VERBATIM_KEYS: [&str; 9] = [
    "cloud-init.",
    "limits.",
    "linux.",
    "nvidia.",
    "security.idmap.",
    "security.nesting",
    "security.privileged",
    "security.syscalls.",
    "snapshots.",
];

/// Returns the names of the edited settings, by workload. `configs` has the config of each instance.
pub fn find<'a>(
    spec: &AppSpec,
    secrets: Option<&Secrets>,
    seen: &Observation,
    configs: impl Iterator<Item = (&'a String, &'a Config)>,
) -> BTreeMap<String, Vec<String>> {
    if !matches!(
        spec.r#type,
        AppType::GenericExclusive | AppType::GenericStateless
    ) {
        return BTreeMap::new();
    }
    let of_instance = |(name, config): (&String, &Config)| {
        let workload = seen.workload(name)?;
        if workload.released || !workload.ever_started || seen.adopted.contains(name) {
            return None;
        }
        let secrets = secrets.map(|all| all.for_place(&workload.place));
        let secrets = secrets.unwrap_or_default();
        let variables = spec.variables(&secrets);
        let variables = variables.map(|(name, value)| (format!("environment.{name}"), value));
        let keys = spec.workload.config.iter();
        let keys = keys.filter(|(key, _)| VERBATIM_KEYS.iter().any(|start| key.starts_with(start)));
        let edits = variables
            .chain(keys.map(|(key, value)| (key.clone(), value.as_str())))
            .filter(|(key, value)| text(config, key) != *value)
            .map(|(key, _)| key)
            .chain(edited_devices(spec, seen.devices.get(name)?));
        let edits = Vec::from_iter(edits);
        (!edits.is_empty() && workload.spec == spec.hash()).then(|| (name.clone(), edits))
    };
    configs.filter_map(of_instance).collect()
}

fn text<'a>(settings: &'a Config, key: &str) -> &'a str {
    settings.get(key).map_or("", String::as_str)
}

/// Returns the name and the path of each device that mounts data.
fn data_disks(spec: &AppSpec) -> impl Iterator<Item = (String, &String)> {
    let own = spec.volumes.iter();
    let shared = spec.stack_volumes.iter();
    let folders = spec.mounts.iter();
    let folders = folders.filter(|(_, mount)| mount.source.folder().is_some());
    own.map(|(name, volume)| (name.clone(), &volume.path))
        .chain(shared.map(|(name, mount)| (name.clone(), &mount.path)))
        .chain(folders.map(|(name, mount)| (format!("{MOUNT_PREFIX}{name}"), &mount.path)))
}

fn edited_devices(spec: &AppSpec, devices: &Devices) -> Vec<String> {
    let disks = data_disks(spec).filter(|(name, path)| {
        let device = devices.get(name);
        device.is_none_or(|device| text(device, "path") != *path)
    });
    // A rollout changes the settings of network cards and of the root disk.
    let is_verbatim =
        |device: &Device| text(device, "type") != "nic" && text(device, "path") != "/";
    let declared = spec.workload.devices.iter().filter(|(name, declared)| {
        devices.get(*name).is_none_or(|device| {
            is_verbatim(declared)
                && declared
                    .iter()
                    .any(|(key, value)| text(device, key) != value)
        })
    });
    let names = disks.map(|(name, _)| name);
    let names = names.chain(declared.map(|(name, _)| name.clone()));
    names.map(|name| format!("device {name}")).collect()
}

/// Returns the hash that no spec has. An empty one stays empty.
pub fn marked(hash: &str) -> String {
    if hash.is_empty() {
        String::new()
    } else {
        format!("{hash}{MARK}")
    }
}

/// Returns the workloads whose root disk must outlive their replacement: adopted instances, and those that have run
/// without one of their volumes. `specs` are those from which the app may have workloads.
pub fn to_rescue(specs: &[&AppSpec], seen: &Observation) -> BTreeSet<String> {
    let lacks_disk = |workload: &Workload, spec: &AppSpec| {
        let devices = seen.devices.get(&workload.name);
        devices
            .is_some_and(|devices| data_disks(spec).any(|(name, _)| !devices.contains_key(&name)))
            && workload.spec.trim_end_matches(MARK) == spec.hash()
    };
    let has_data = |workload: &&Workload| {
        workload.ever_started
            && !seen.kept.contains_key(&workload.name)
            && (seen.adopted.contains(&workload.name)
                || specs.iter().any(|spec| lacks_disk(workload, spec)))
    };
    let workloads = seen.workloads.iter().filter(has_data);
    workloads.map(|workload| workload.name.clone()).collect()
}

impl Observation {
    /// Returns what the rollout of the next apply sees.
    #[must_use]
    pub fn with_edits_marked(mut self) -> Self {
        for workload in &mut self.workloads {
            if self.edits.contains_key(&workload.name) {
                workload.spec = marked(&workload.spec);
                workload.unsized_spec = marked(&workload.unsized_spec);
            }
        }
        self
    }

    /// Returns a problem for each edited workload.
    pub fn edit_findings(&self) -> impl Iterator<Item = Finding> {
        self.edits.iter().map(|(name, edits)| {
            Finding::new(
                format!("Workload {name} was edited in Incus: {}", edits.join(", ")),
                "`tofu apply` replaces it with the declared one. If it lacks a volume, it stays as a stopped instance, with \
                 what it has written meanwhile. To keep an edit, declare it.",
            )
        })
    }

    /// Returns a note for each instance that keeps the root disk of a replaced workload.
    pub fn rescue_findings(&self) -> impl Iterator<Item = Finding> {
        self.rescues.iter().map(|name| {
            Finding::new(
                format!("The stopped instance {name} keeps the root disk of a replaced workload"),
                format!("Copy what you need with `incus file pull -r {name}/PATH .`, and then run `incus delete {name}`."),
            )
        })
    }
}
