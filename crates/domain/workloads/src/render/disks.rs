//! Renders the disk devices for volumes, host folders and tmpfs.

use domain_spec::app::device::{Device, Devices, MOUNT_PREFIX, TMPFS_PREFIX};
use domain_spec::app::{AppSpec, Extension, Kind};

use super::{Rendered, Target};
use crate::rollout::step::AttachedVolume;

/// Builds a disk device, without the optional settings that are `None`.
pub(crate) fn disk<const N: usize>(
    source: &str,
    path: &str,
    optional: [(&str, Option<&str>); N],
) -> Device {
    let required = [("type", "disk"), ("source", source), ("path", path)];
    let optional = optional
        .into_iter()
        .filter_map(|(key, value)| Some((key, value?)));
    let settings = required.into_iter().chain(optional);
    settings
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

/// Attaches the app's own volumes. If Incus supports it, a new volume starts with the image's files at the mount path.
pub(super) fn volumes(
    rendered: &mut Rendered,
    spec: &AppSpec,
    volumes: &[AttachedVolume],
    target: &Target,
) {
    for attached in volumes.iter().filter(|one| !one.is_root_disk()) {
        let is_new = attached
            .owner_change
            .as_ref()
            .is_some_and(|change| change.is_new);
        let copies = is_new && target.has(Extension::INITIAL_COPY);
        let path = spec
            .volumes
            .get(&attached.volume)
            .map_or("", |volume| &volume.path);
        let settings = [
            ("pool", Some(attached.pool.as_str())),
            ("initial.copy", copies.then_some("true")),
        ];
        rendered.devices.insert(
            attached.volume.clone(),
            disk(&attached.source, path, settings),
        );
    }
}

/// Returns `(mount name, device name, device)` for each host folder that the app mounts.
pub(crate) fn mounts(spec: &AppSpec) -> impl Iterator<Item = (&String, String, Device)> {
    let is_container = spec.workload.kind == Kind::Container;
    spec.mounts.iter().filter_map(move |(name, mount)| {
        let settings = [
            ("readonly", mount.read_only.then_some("true")),
            ("shift", (mount.shift && is_container).then_some("true")),
        ];
        Some((
            name,
            format!("{MOUNT_PREFIX}{name}"),
            disk(mount.source.folder()?, &mount.path, settings),
        ))
    })
}

pub(super) fn tmpfs(spec: &AppSpec) -> Devices {
    let device = |(index, (path, tmpfs)): (usize, (&String, &domain_spec::app::Tmpfs))| {
        let size = tmpfs.size.map(|size| size.to_string());
        (
            format!("{TMPFS_PREFIX}{index}"),
            disk("tmpfs:", path, [("size", size.as_deref())]),
        )
    };
    spec.workload.tmpfs.iter().enumerate().map(device).collect()
}
