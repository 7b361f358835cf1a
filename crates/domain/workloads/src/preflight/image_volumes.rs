//! Finds the paths that an OCI image declares as VOLUMEs and whose data the app would lose at an upgrade or a restart.
//! The plan, the apply and automatic updates all use this check.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::facts::{Facts, ServerInfo};
use domain_spec::app::AppSpec;
use domain_spec::app::device::{disk_path, is_true};
use domain_spec::app::mount::is_within;
use domain_spec::image::config::normalize_volume;
use domain_spec::value::issue::{Issue, attribute};

/// The last sentence of the warning about a loss that [needs a person](Loss::needs_person). `homelabctl sync` searches
/// the plan for this text.
pub const NEEDS_PERSON: &str = "Automatic updates and routine syncs wait until you correct this.";

/// A VOLUME whose data is not kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loss {
    pub path: String,
    cause: Cause,
    /// Whether the app's last good revision has the same loss.
    is_known: bool,
    /// Whether the last good revision has any mount that keeps data.
    had_data: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Cause {
    /// The path is on the root disk, which each new generation replaces. `part` is a mount point below the path, if
    /// there is one.
    Unmounted { part: Option<String> },
    /// This version of Incus mounts a tmpfs over the data that the user expects in `mount`.
    Hidden { mount: String, version: String },
}

/// Returns the image's VOLUMEs whose data `spec` doesn't keep. `before` is the app's last good revision.
pub fn losses(spec: &AppSpec, before: Option<&AppSpec>, facts: &Facts) -> Vec<Loss> {
    let Some(config) = &spec.image.config else {
        return Vec::new();
    };
    let known = before.and_then(|before| {
        // A revision lacks the image's configuration if the registry didn't answer, or if homelab 0.1 wrote the
        // revision.
        let same = (before.image.digest == spec.image.digest).then_some(config);
        let config = before.image.config.as_ref().or(same)?;
        Some(causes(before, &config.volumes, facts))
    });
    let known = known.unwrap_or_default();
    let had_data = before.is_some_and(|before| mounts(before, facts).values().any(|keeps| *keeps));
    let loss = |(path, cause)| Loss {
        is_known: known.get(&path) == Some(&cause),
        path,
        cause,
        had_data,
    };
    causes(spec, &config.volumes, facts)
        .into_iter()
        .map(loss)
        .collect()
}

/// Returns the losses that stop an apply.
pub fn check(spec: &AppSpec, before: Option<&AppSpec>, facts: &Facts) -> Vec<Issue> {
    let refused = losses(spec, before, facts)
        .into_iter()
        .filter(Loss::is_refused);
    refused.map(|loss| loss.issue(&spec.name)).collect()
}

impl Loss {
    /// Whether an apply refuses the declaration. If the last good revision has the same loss, the user only gets a
    /// warning.
    pub fn is_refused(&self) -> bool {
        matches!(self.cause, Cause::Hidden { .. }) && !self.is_known
    }

    /// Whether a rollout may lose data that the user means to keep. Such a rollout must not start automatically.
    pub fn needs_person(&self) -> bool {
        match self.cause {
            Cause::Hidden { .. } => true,
            Cause::Unmounted { .. } => self.had_data && !self.is_known,
        }
    }

    pub fn issue(&self, app: &str) -> Issue {
        let path = &self.path;
        let (event, cause) = match &self.cause {
            Cause::Unmounted { part: None } => (
                "upgrade",
                format!(
                    "The image declares this path as a VOLUME, but the app mounts nothing there. To keep the data, add an \
                     entry of `volumes` with `path = {path:?}`. Volumes need `type = \"generic-exclusive\"`."
                ),
            ),
            Cause::Unmounted { part: Some(part) } => (
                "upgrade",
                format!(
                    "The image declares this path as a VOLUME, but the app mounts only a part of it, such as {part:?}. To \
                     keep the rest, add another entry of `volumes` with `path = {path:?}`. Leave the other paths as they are."
                ),
            ),
            Cause::Hidden { mount, version } => (
                "restart",
                format!(
                    "The image declares this path as a VOLUME. Incus {version} mounts a tmpfs there, which hides the app's \
                 mount at {mount:?}. To keep the data, mount a volume at exactly {path:?}."
                ),
            ),
        };
        let mut detail = vec![
            cause.as_str(),
            "If the data is only a cache, add the path to `workload.tmpfs`.",
        ];
        if self.is_known && matches!(self.cause, Cause::Hidden { .. }) {
            detail.push("Copy the data out of the running workload before you apply.");
        } else if !self.is_known && self.had_data {
            detail.push("Check the paths in `volumes` for a typo. If a new image has moved its data here, the app starts empty: read the image's release notes.");
        }
        detail.extend(self.needs_person().then_some(NEEDS_PERSON));
        let summary = format!("Each {event} of app {app} loses the data in {path:?}");
        Issue::new(attribute("image"), summary, detail.join(" "))
    }
}

/// Returns those of `volumes` whose data `spec` doesn't keep.
pub(super) fn unkept(
    spec: &AppSpec,
    volumes: &BTreeSet<String>,
    facts: &Facts,
) -> BTreeSet<String> {
    causes(spec, volumes, facts).into_keys().collect()
}

fn causes(spec: &AppSpec, volumes: &BTreeSet<String>, facts: &Facts) -> BTreeMap<String, Cause> {
    let mounts = mounts(spec, facts);
    let cause = |path: String| {
        // Find the innermost mount that contains the path. It is the last match in path order.
        let around = mounts.iter().rfind(|(point, _)| is_within(&path, point));
        let mut inside = mounts.iter().filter(|(point, _)| is_within(point, &path));
        let with_data = around
            .into_iter()
            .chain(inside.clone())
            .find(|(_, keeps)| **keeps);
        let cause = match with_data {
            Some((mount, _)) if mounts_tmpfs(&facts.server) => Cause::Hidden {
                mount: mount.clone(),
                version: facts.server.version.clone(),
            },
            _ if around.is_some() => return None,
            _ => Cause::Unmounted {
                part: inside.next().map(|(point, _)| point.clone()),
            },
        };
        Some((path, cause))
    };
    let paths = volumes.iter().map(|path| normalize_volume(path));
    paths
        .filter(|path| !mounts.contains_key(path))
        .filter_map(cause)
        .collect()
}

/// Whether Incus mounts a tmpfs on each VOLUME that has no disk at exactly its path. No API extension shows this.
pub fn mounts_tmpfs(server: &ServerInfo) -> bool {
    let version = server.version_numbers();
    ([6, 4, 0]..[7, 0, 2]).contains(&version) || ([7, 1, 0]..[7, 4, 0]).contains(&version)
}

/// Returns each mount point of a workload, and whether it keeps what the app writes.
fn mounts(spec: &AppSpec, facts: &Facts) -> BTreeMap<String, bool> {
    let of_profiles = facts.devices_of_profiles(spec);
    let devices = of_profiles.values().chain(spec.workload.devices.values());
    let disks = devices.filter_map(|device| {
        let setting = |key| device.get(key).map_or("", String::as_str);
        let is_memory = ["tmpfs:", "tmpfs-overlay:"].contains(&setting("source"));
        Some((
            disk_path(device)?,
            !is_memory && !is_true(setting("readonly")),
        ))
    });
    disks
        .chain(spec.volumes.values().map(|one| (&*one.path, true)))
        .chain(
            spec.stack_volumes
                .values()
                .map(|one| (&*one.path, !one.read_only)),
        )
        .chain(spec.mounts.values().map(|one| (&*one.path, !one.read_only)))
        .chain(
            spec.workload
                .tmpfs
                .keys()
                .map(|path| (path.as_str(), false)),
        )
        .map(|(path, keeps)| (normalize_volume(path), keeps))
        .collect()
}
