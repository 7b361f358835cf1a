//! Checks that the guest system of a virtual machine does what the app's declaration expects: boot, mount its volumes,
//! and receive its cloud-init settings.
//!
//! Incus lists a virtual machine as running as soon as QEMU runs. But it needs incus-agent in the guest to mount
//! volumes and to pass on the settings for cloud-init. An appliance has no such agent, and a blank disk has no system
//! at all.

use domain_fleet::observation::Workload;
use domain_fleet::root_disk::kept::KeptState;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::device::{Device, Devices, MOUNT_PREFIX};
use domain_spec::app::{AppSpec, Kind};
use domain_spec::value::issue::{Issue, Step, attribute};

const CHOOSE_CHECK: &str = "Set `health.check` to `http` or `tcp`, or to `exec = { command = [\"true\"] }` if the image \
    has incus-agent. To accept a machine that may not have booted, set `health.check` to `running = {}`.";

/// What could be read from the guest of a virtual machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Guest {
    /// Incus can't reach an incus-agent in the guest.
    Silent,
    /// `mounts` is the text of `/proc/mounts`; `None` if the guest has none, like Windows.
    Answers { mounts: Option<String> },
}

/// What an app needs from its guests, besides its health check.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Expectations {
    /// Whether incus-agent must answer to prove that the guest has booted, because the app declares no health check.
    needs_agent: bool,
    /// The name of the device and the path of each volume and folder.
    mounts: Vec<(String, String)>,
    /// Whether the app declares cloud-init settings that can reach the guest only through incus-agent.
    has_cloud_init: bool,
}

/// An expectation that a guest doesn't meet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unmet {
    Boot,
    /// The paths that are not mounted, so that writes to them go to the root disk.
    Mounts(Vec<String>),
    CloudInit,
}

impl Expectations {
    /// Returns the expectations that protect data: the boot and the mounts. The caller passes `has_default_check`,
    /// because a spec doesn't record whether its health check is the default one.
    pub fn of(spec: &AppSpec, has_default_check: bool) -> Self {
        if spec.workload.kind != Kind::Vm {
            return Self::default();
        }
        let volumes = spec
            .volumes
            .iter()
            .map(|(name, volume)| (name.clone(), volume.path.clone()));
        let folders = spec
            .mounts
            .iter()
            .map(|(name, mount)| (format!("{MOUNT_PREFIX}{name}"), mount.path.clone()));
        Self {
            needs_agent: has_default_check,
            mounts: volumes.chain(folders).collect(),
            has_cloud_init: false,
        }
    }

    /// Also expects that the settings for cloud-init arrive. `devices` are all devices of the machine.
    #[must_use]
    pub fn with_cloud_init(self, spec: &AppSpec, devices: &Devices) -> Self {
        Self {
            has_cloud_init: crate::render::guest::lacks_cloud_init_disk(spec, devices),
            ..self
        }
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the health trial of `workload` checks the expectations. They must not fail a virtual machine that
    /// already serves or is being adopted, because it may have data on its root disk. They do apply to an in-place edit
    /// of one that keeps its root disk, because a failed edit loses no data.
    pub fn apply_to(
        &self,
        workload: &Workload,
        spec: &AppSpec,
        rollout_record: &RolloutRecord,
        kept: Option<KeptState>,
    ) -> bool {
        let is_edited = matches!(kept, Some(KeptState::Edited { .. }));
        !self.is_empty()
            && workload.spec == spec.hash()
            && (is_edited || spec.adopts.is_empty() && !rollout_record.serves(workload))
    }

    pub fn unmet_by(&self, guest: &Guest) -> Vec<Unmet> {
        let (is_silent, table) = match guest {
            Guest::Silent => (true, ""),
            Guest::Answers {
                mounts: Some(table),
            } => (false, table.as_str()),
            Guest::Answers { mounts: None } => return Vec::new(),
        };
        let missing = self
            .mounts
            .iter()
            .filter(|(device, path)| !is_mounted(table, device, path));
        let missing = Vec::from_iter(missing.map(|(_, path)| path.clone()));
        let unmet = [
            (is_silent && self.needs_agent).then_some(Unmet::Boot),
            (!missing.is_empty()).then_some(Unmet::Mounts(missing)),
            (is_silent && self.has_cloud_init).then_some(Unmet::CloudInit),
        ];
        unmet.into_iter().flatten().collect()
    }
}

/// Whether `table`, the text of `/proc/mounts`, has the device. Matches by mount tag, which finds a mount behind a
/// symbolic link, or by path, which finds one whose long tag Incus has shortened.
fn is_mounted(table: &str, device: &str, path: &str) -> bool {
    let path = path.trim_end_matches('/').replace(' ', "\\040");
    table.lines().any(|line| {
        let mut fields = line.split(' ');
        let tag = fields
            .next()
            .and_then(|source| source.strip_prefix("incus_"));
        tag.is_some_and(|tag| tag == device || fields.next() == Some(&path))
    })
}

impl Unmet {
    pub fn issue(&self, workload: &str) -> Issue {
        match self {
            Unmet::Boot => Issue::new(
                attribute("health"),
                format!("Virtual machine {workload} may not have booted"),
                format!(
                    "No incus-agent answers in it, and the app has no health check. {CHOOSE_CHECK}"
                ),
            ),
            Unmet::Mounts(paths) => Issue::new(
                in_workload("kind"),
                format!(
                    "Virtual machine {workload} shows no mount at {}",
                    paths.join(", ")
                ),
                "Incus mounts volumes and folders through incus-agent. Without a mount, the guest writes to its root disk, \
                 and the volume and its backups stay empty. Use an image with incus-agent. Or remove the volume, and set \
                 `root_disk = { keep = true }`.",
            ),
            Unmet::CloudInit => Issue::new(
                in_workload("config"),
                format!("The settings for cloud-init don't reach virtual machine {workload}"),
                "No incus-agent answers in it, so cloud-init needs them on a disk. Install `genisoimage` on members that \
                 have no `mkisofs`, and add this to `workload.devices`:\n\n  \
                 cloud-init = { type = \"disk\", source = \"cloud-init:config\" }",
            ),
        }
    }

    /// Returns why a new generation fails its trial in strict mode.
    pub fn reason(&self, workload: &str) -> String {
        let Issue {
            summary, detail, ..
        } = self.issue(workload);
        format!(
            "strict mode refuses it. {summary}. {}",
            detail.trim_end_matches('.')
        )
    }
}

/// Warns that the default health check says little about a virtual machine. `is_enforced` says whether the apply waits
/// for incus-agent.
pub fn default_check_warning(spec: &AppSpec, is_enforced: bool) -> Option<Issue> {
    let effect = if is_enforced {
        "A new generation then fails unless incus-agent answers in it."
    } else if spec.keeps_root_disk() {
        "The default check passes even if the disk doesn't boot, so the rollout keeps settings that break the machine."
    } else {
        "The default check passes even if the disk doesn't boot, and the rollout then deletes the working machine."
    };
    (spec.workload.kind == Kind::Vm).then(|| {
        Issue::new(
            attribute("health"),
            format!(
                "The virtual machine of app {} has no health check",
                spec.name
            ),
            format!("{effect} {CHOOSE_CHECK}"),
        )
    })
}

/// Warns that the services in a virtual machine get no environment variables. Doesn't warn again if `before` had the
/// same ones.
pub fn environment_warning(spec: &AppSpec, before: Option<&AppSpec>) -> Option<Issue> {
    let names = |spec: &AppSpec| {
        let names = Vec::from_iter(spec.workload.environment.keys().cloned());
        let has_secrets = spec.secrets.or(spec.node_secrets).is_some();
        (spec.workload.kind == Kind::Vm && (has_secrets || !names.is_empty()))
            .then_some((names, has_secrets))
    };
    (Some(names(spec)?) != before.and_then(names)).then(|| {
        Issue::new(
            in_workload("kind"),
            format!("The services of app {} get no environment variables", spec.name),
            "In a virtual machine, only `exec` sees `environment` and secrets as variables. Incus 7.0.1, or 7.2 and newer, \
             also passes up to 32 KiB of them as systemd credentials. Add `LoadCredential=NAME` to the service, and read \
             the file `$CREDENTIALS_DIRECTORY/NAME`.",
        )
    })
}

/// Whether `workload.devices` gives a virtual machine a block volume, which needs no incus-agent. Incus refuses such a
/// volume to a new generation while the stopped old one has it.
pub(crate) fn has_block_volume(spec: &AppSpec) -> bool {
    let is_block = |device: &Device| {
        ["pool", "source", "path"].map(|key| device.contains_key(key)) == [true, true, false]
    };
    spec.workload.kind == Kind::Vm && spec.workload.devices.values().any(is_block)
}

fn in_workload(name: &'static str) -> Vec<Step> {
    [attribute("workload"), attribute(name)].concat()
}

#[cfg(test)]
pub(crate) mod tests;
