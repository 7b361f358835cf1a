//! Detects drift: declared settings of an app that a user has changed directly in Incus. The spec hash on a workload
//! doesn't reveal such edits.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::device::{Device, Devices, MOUNT_PREFIX};
use domain_spec::app::place::Place;
use domain_spec::app::root_disk::RESTART_HASH;
use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, AppType, key};

use super::{ListedInstance, Observation, Workload};
use crate::report::Finding;

type Config = BTreeMap<String, String>;

/// An apply appends this to the hashes of an edited workload, which makes that workload outdated.
const MARK: &str = "-edited";

/// Used instead of [`MARK`] if a disk was edited, so that the app may have written to its root disk instead of a
/// volume.
const DISK_MARK: &str = "-edited-disk";

/// What somebody has changed in one workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edits {
    /// The names of the edited config keys and devices.
    names: Vec<String>,
    has_disk: bool,
    /// Whether a workload that keeps its root disk must restart for the repair.
    needs_restart: bool,
}

/// An instance in which the app may have edited one of its `files`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Editor {
    pub generation: u64,
    pub place: Place,
    pub name: String,
}

impl Editor {
    pub fn of_workload(workload: &Workload) -> Self {
        Self {
            generation: workload.generation,
            place: workload.place.clone(),
            name: workload.name.clone(),
        }
    }

    pub(super) fn of_rescue(instance: &ListedInstance) -> Option<Self> {
        let value = instance.config.as_ref()?.get(key::EDITS_OF)?;
        let (place, generation) = serde_json::from_str(value).ok()?;
        Some(Self {
            generation,
            place,
            name: instance.name.clone(),
        })
    }

    /// Returns the config key that marks a rescue as this editor.
    pub fn key(&self) -> (String, String) {
        let value = serde_json::json!([self.place, self.generation]);
        (key::EDITS_OF.to_owned(), value.to_string())
    }
}

/// The prefixes of the keys in `workload.config` whose values are passed to a workload unchanged.
const VERBATIM_KEYS: [&str; 8] = [
    "cloud-init.",
    "limits.",
    "linux.",
    "nvidia.",
    "security.idmap.",
    "security.nesting",
    "security.privileged",
    "snapshots.",
];

/// Returns the edits of each workload that has some. `configs` has the config of each instance.
pub fn find<'a>(
    spec: &AppSpec,
    secrets: Option<&Secrets>,
    observation: &Observation,
    configs: impl Iterator<Item = (&'a String, &'a Config)>,
) -> BTreeMap<String, Edits> {
    if !matches!(
        spec.r#type,
        AppType::GenericExclusive | AppType::GenericStateless
    ) {
        return BTreeMap::new();
    }
    let of_instance = |(name, config): (&String, &Config)| {
        let workload = observation.workload(name)?;
        if workload.released || !workload.ever_started || observation.adopted.contains(name) {
            return None;
        }
        let secrets = secrets.map(|all| all.for_place(&workload.place));
        let secrets = secrets.unwrap_or_default();
        let variables = spec.variables(&secrets);
        let variables = variables.map(|(name, value)| (format!("environment.{name}"), value));
        let keys = spec.workload.config.iter();
        let keys = keys.filter(|(key, _)| VERBATIM_KEYS.iter().any(|start| key.starts_with(start)));
        let keys = variables
            .chain(keys.map(|(key, value)| (key.clone(), value.as_str())))
            .filter(|(key, value)| text(config, key) != *value);
        let mut names = Vec::from_iter(keys.map(|(key, _)| key));
        let devices = edited_devices(spec, observation.devices.get(name)?);
        let edits = Edits {
            has_disk: devices.iter().any(|(_, is_disk)| *is_disk),
            needs_restart: !devices.is_empty()
                || !names.iter().all(|key| spec.workload.kind.is_live_key(key)),
            names: {
                names.extend(devices.iter().map(|(name, _)| format!("device {name}")));
                names
            },
        };
        (!edits.names.is_empty() && workload.spec == spec.hash()).then(|| (name.clone(), edits))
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

/// Returns the name of each edited device, and whether it is a disk.
fn edited_devices(spec: &AppSpec, devices: &Devices) -> Vec<(String, bool)> {
    let disks = data_disks(spec).filter(|(name, path)| {
        let device = devices.get(name);
        device.is_none_or(|device| text(device, "path") != *path)
    });
    // Don't compare network cards and the root disk, because a rollout changes their settings itself.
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
    let declared = declared.map(|(name, device)| (name.clone(), text(device, "type") == "disk"));
    disks
        .map(|(name, _)| (name, true))
        .chain(declared)
        .collect()
}

/// Returns the workloads whose root disk must be kept when they are replaced: adopted instances, and those that have
/// run without one of their volumes. `specs` are the specs from which the app's workloads may have been created.
pub fn to_rescue(specs: &[&AppSpec], observation: &Observation) -> BTreeSet<String> {
    let lacks_disk = |workload: &Workload, spec: &AppSpec| {
        let devices = observation.devices.get(&workload.name);
        devices
            .is_some_and(|devices| data_disks(spec).any(|(name, _)| !devices.contains_key(&name)))
            && workload.spec.starts_with(&spec.hash())
    };
    let has_data = |workload: &&Workload| {
        workload.ever_started
            && !observation.kept.contains_key(&workload.name)
            && (observation.adopted.contains(&workload.name)
                || workload.spec.ends_with(DISK_MARK)
                || specs.iter().any(|spec| lacks_disk(workload, spec)))
    };
    let workloads = observation.workloads.iter().filter(has_data);
    workloads.map(|workload| workload.name.clone()).collect()
}

impl Observation {
    /// Marks the hashes of edited workloads as outdated, which is how the rollout of the next apply sees them.
    #[must_use]
    pub fn with_edits_marked(mut self) -> Self {
        for workload in &mut self.workloads {
            let Some(edits) = self.edits.get(&workload.name) else {
                continue;
            };
            let kept = self.kept.get_mut(&workload.name);
            let restart_hash = kept.filter(|_| edits.needs_restart);
            let hashes = [&mut workload.spec, &mut workload.unsized_spec].into_iter();
            let hashes = hashes.chain(restart_hash.map(|kept| &mut kept.restart_hash));
            for hash in hashes.filter(|hash| !hash.is_empty()) {
                hash.push_str(if edits.has_disk { DISK_MARK } else { MARK });
            }
        }
        self
    }

    /// Returns each edited workload, with the config keys that make it outdated.
    pub fn into_marks(self) -> Vec<(Workload, Config)> {
        let mut marked = self.with_edits_marked();
        marked
            .workloads
            .retain(|one| marked.edits.contains_key(&one.name));
        let with_keys = |workload: Workload| {
            let hashes = [
                (key::SPEC, &workload.spec),
                (key::UNSIZED_SPEC, &workload.unsized_spec),
            ];
            let kept = marked.kept.get(&workload.name);
            let hashes = hashes
                .into_iter()
                .chain(kept.map(|kept| (RESTART_HASH, &kept.restart_hash)));
            let keys = hashes
                .map(|(key, hash)| (key.to_owned(), hash.clone()))
                .collect();
            (workload, keys)
        };
        marked.workloads.into_iter().map(with_keys).collect()
    }

    /// Returns a problem for each edited workload.
    pub fn edit_findings(&self) -> impl Iterator<Item = Finding> {
        self.edits.iter().map(|(name, edits)| {
            Finding::new(
                format!("Workload {name} was edited in Incus: {}", edits.names.join(", ")),
                "`tofu apply` restores the declared settings, and keeps what the app has written without a volume. To keep an \
                 edit, declare it.",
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
