//! Refuses volumes, mounts, tmpfs and files that share a path, or that lie below a file (`/a/b` if `/a` is a file).

use std::collections::{BTreeMap, BTreeSet};

use super::Declared;
use super::health::attribute_path;
use super::mount::tmpfs_at;
use super::parse::at;
use crate::app::SHM;
use crate::app::device::is_reserved_device;
use crate::app::mount::is_within;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, element};

/// A volume, mount, tmpfs or file at a path of the workload.
struct Occupant<'a> {
    path: &'a str,
    /// How error messages refer to this item, such as `the volume "data"`.
    what: String,
    /// The attribute that declares the path.
    at: Vec<Step>,
}

pub fn check(declared: &Declared, issues: &mut Vec<Issue>) {
    let mut taken = BTreeMap::new();
    // Don't compare the disk devices with each other. Incus itself refuses two devices at one path.
    for (name, path) in disks(declared) {
        taken.insert(path.trim_end_matches('/'), format!("the device {name:?}"));
    }
    let files: BTreeSet<&str> = entries(&declared.files).map(|(path, _)| path).collect();
    for Occupant { path, what, at } in occupants(declared) {
        let mut parents = path.match_indices('/').map(|(end, _)| &path[..end]);
        if let Some(other) = taken.get(path) {
            let detail =
                format!("Both {other} and {what} are at {path:?}. Give each its own path.");
            issues.push(Issue::new(at, "A path is used twice", detail));
        } else if let Some(file) =
            parents.find(|parent| !parent.is_empty() && files.contains(parent))
        {
            let detail = format!(
                "`files` declares {file:?} as a file, so that path can't contain {what}. Change one of the paths."
            );
            issues.push(Issue::new(at, "A path leads through a file", detail));
        }
        taken.entry(path).or_insert(what);
    }
    check_shares(declared, issues);
    check_device_names(declared, issues);
}

/// Refuses a volume, mount, tmpfs or disk inside the path of an NFS or SMB share, because the share would hide it. LXC
/// mounts shares after the disks of Incus, and before `files`.
fn check_shares(declared: &Declared, issues: &mut Vec<Issue>) {
    let shares = entries(&declared.mounts).filter_map(|(name, mount)| {
        let mount = mount.filter(|mount| !mount.source.is_set())?;
        Some((name, mount.path.known()?.as_str()))
    });
    let shares = Vec::from_iter(shares);
    let files = entries(&declared.files).map(|(path, _)| path);
    let on_top = BTreeSet::from_iter(files.chain(shares.iter().map(|(_, path)| *path)));
    let devices =
        disks(declared).map(|(name, path)| (path.as_str(), format!("the device {name:?}")));
    let others = occupants(declared)
        .into_iter()
        .map(|one| (one.path, one.what));
    for (path, what) in others
        .chain(devices)
        .filter(|(path, _)| !on_top.contains(path))
    {
        let is_above = |top: &str| top.len() > 1 && is_within(path, top);
        if let Some((name, top)) = shares.iter().find(|(_, top)| is_above(top)) {
            issues.push(Issue::new(
                at("mounts", name, "path"),
                "A share would hide another mount",
                format!("The share {name:?} is at {top:?}, and {what} is inside it, at {path:?}. Change one of the paths."),
            ));
        }
    }
}

fn occupants(declared: &Declared) -> Vec<Occupant<'_>> {
    let mut all = Vec::new();
    let mut add = |path, what, at| all.push(Occupant { path, what, at });
    for (name, volume) in entries(&declared.volumes) {
        if let Some(path) = volume.and_then(|volume| volume.path.known()) {
            add(
                path.as_str(),
                format!("the volume {name:?}"),
                at("volumes", name, "path"),
            );
        }
    }
    for (name, mount) in entries(&declared.mounts) {
        if let Some(path) = mount.and_then(|mount| mount.path.known()) {
            add(
                path,
                format!("the mount {name:?}"),
                at("mounts", name, "path"),
            );
        }
    }
    if let Some(workload) = declared.workload.known() {
        for (path, _) in entries(&workload.tmpfs) {
            add(path, "a tmpfs".to_owned(), tmpfs_at(path));
        }
        if workload.shm_size.known().is_some() {
            add(
                SHM,
                "`shm_size`".to_owned(),
                attribute_path(&["workload", "shm_size"]),
            );
        }
    }
    for (path, _) in entries(&declared.files) {
        add(path, "a file".to_owned(), element("files", path));
    }
    all
}

/// Returns the names and paths of the declared disk devices.
fn disks(declared: &Declared) -> impl Iterator<Item = (&str, &String)> {
    let devices = declared
        .workload
        .known()
        .into_iter()
        .flat_map(|workload| entries(&workload.devices));
    devices.filter_map(|(name, device)| {
        let setting = |key: &str| device?.get(key)?.known();
        (setting("type")? == "disk").then_some((name, setting("path")?))
    })
}

/// Refuses names in `workload.devices` that are reserved for the devices of `mounts` and `tmpfs`.
fn check_device_names(declared: &Declared, issues: &mut Vec<Issue>) {
    let Some(workload) = declared.workload.known() else {
        return;
    };
    let has_any = declared.mounts.is_set() || workload.tmpfs.is_set() || workload.shm_size.is_set();
    for (name, _) in
        entries(&workload.devices).filter(|(name, _)| has_any && is_reserved_device(name))
    {
        let mut at = attribute_path(&["workload", "devices"]);
        at.push(Step::Key(name.to_owned()));
        issues.push(Issue::new(
            at,
            "The name of a device is reserved",
            "The names \"mount_…\" and \"tmpfs_…\" are reserved for `mounts` and `tmpfs`. Choose another name.",
        ));
    }
}

/// Iterates over a map's entries. An entry whose value is unknown or null yields `(key, None)`.
fn entries<T>(map: &Given<BTreeMap<String, Given<T>>>) -> impl Iterator<Item = (&str, Option<&T>)> {
    let entries = map.known().into_iter().flatten();
    entries.map(|(key, value)| (key.as_str(), value.known()))
}

/// Returns the path of the innermost volume, mount, tmpfs or disk that contains `file`.
pub(super) fn mount_point_of<'a>(declared: &'a Declared, file: &str) -> Option<&'a str> {
    let others = occupants(declared).into_iter().map(|one| one.path);
    let points = others.chain(disks(declared).map(|(_, path)| path.as_str()));
    points
        .filter(|point| *point != file && is_within(file, point))
        .max_by_key(|point| point.len())
}
