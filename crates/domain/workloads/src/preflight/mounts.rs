//! Builds the probes that check whether the host folders in `mounts` exist on each member.

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::observation::Observation;
use domain_spec::app::AppSpec;
use domain_spec::app::declared::parse::at;
use domain_spec::app::device::{Devices, used_profiles};
use domain_spec::service::stable_hash;
use domain_spec::value::issue::Issue;

use crate::render::disks::disk;
use crate::render::root::is_root;
use crate::rollout::placement;

/// The name of the disk device with which a [`Probe`] mounts a host folder. Incus checks disks in path order, so it
/// reports a missing host folder (at `/a`) before the probe's deliberately invalid disk (at `/b`).
const FOLDER: &str = "folder";

/// A request to create an instance, built to always fail. The error shows whether a host folder exists on a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Probe {
    pub name: String,
    /// The target member; `None` on a standalone server.
    pub member: Option<String>,
    /// The app's `limits.*` keys. A project with limits refuses an instance without them.
    pub config: BTreeMap<String, String>,
    /// A root disk, a disk for the host folder to check, and an invalid disk that makes the create request fail.
    pub devices: Devices,
    mount: String,
    pub source: String,
}

/// Returns one probe for each host folder on each member that may get a workload.
pub fn probes(spec: &AppSpec, facts: &Facts, observation: &Observation) -> Vec<Probe> {
    let names = observation.members.iter().map(|member| &member.name);
    let open =
        names.filter(|name| placement::is_eligible(observation, name, spec.placement.as_ref()));
    let standalone = observation.members.is_empty().then_some(None);
    let members: Vec<Option<String>> = open.cloned().map(Some).chain(standalone).collect();
    let mut probes = Vec::new();
    for (name, mount) in &spec.mounts {
        let Some(source) = mount.source.folder() else {
            continue;
        };
        let probe = |member: &Option<String>| Probe::new(spec, facts, member.clone(), name, source);
        probes.extend(members.iter().map(probe));
    }
    probes
}

fn root_disk(spec: &AppSpec, facts: &Facts) -> BTreeMap<String, String> {
    let of_profiles = facts.devices_of_profiles(spec);
    let declared = spec
        .workload
        .devices
        .values()
        .chain(of_profiles.values())
        .find(|device| is_root(device));
    let default = [
        ("type", "disk"),
        ("path", "/"),
        ("pool", &facts.storage_pool),
    ];
    declared.cloned().unwrap_or_else(|| {
        default
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into()
    })
}

impl Probe {
    /// Returns the probe for any path on a member, such as a device file.
    pub fn of_path(spec: &AppSpec, facts: &Facts, member: &str, path: &str) -> Self {
        Self::new(spec, facts, Some(member.to_owned()), path, path)
    }

    fn new(
        spec: &AppSpec,
        facts: &Facts,
        member: Option<String>,
        mount: &str,
        source: &str,
    ) -> Self {
        let profiles = used_profiles(spec);
        let of_profiles = profiles
            .iter()
            .filter_map(|profile| facts.profile_config.get(profile));
        let config = of_profiles.flatten().chain(&spec.workload.config);
        let limits = config.filter(|(key, _)| key.starts_with("limits."));
        let absent = format!("{}/.homelab-probe/absent", source.trim_end_matches('/'));
        Self {
            name: format!(
                "homelab-probe-{:08x}",
                stable_hash(&format!("{} {mount} {member:?}", spec.name))
            ),
            member,
            config: limits
                .map(|(key, value)| (key.clone(), value.clone()))
                .collect(),
            devices: Devices::from([
                ("root".to_owned(), root_disk(spec, facts)),
                (FOLDER.to_owned(), disk(source, "/a", [])),
                ("sentinel".to_owned(), disk(&absent, "/b", [])),
            ]),
            mount: mount.to_owned(),
            source: source.to_owned(),
        }
    }

    /// Returns an issue if `error`, the response to this probe, says that the host folder is missing. Ignores other
    /// errors, which the rollout will report.
    pub fn check_error(&self, error: &str) -> Option<Issue> {
        let is_missing = error.contains("Missing source path")
            && error.contains(&format!("for disk {FOLDER:?}"));
        let machine = self.member.as_deref().unwrap_or("the server");
        is_missing.then(|| {
            Issue::new(
                at("mounts", &self.mount, "source"),
                format!("The folder {} does not exist on {machine}", self.source),
                format!(
                    "Create the folder on {machine}, or correct `source`. Nothing was changed."
                ),
            )
        })
    }
}
