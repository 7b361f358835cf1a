//! Removes the processes, namespaces, cgroups and files of a lab, using only the record file in the lab's folder.
//! Running a teardown twice is safe, even concurrently.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};

use super::record::{Host, Record};
use super::remove_folder;
use crate::process::{self, run, tool, wait_until};

/// How often `power_off` finds and kills a member's processes, at most. One round is not enough, because a daemon may
/// start another process just before it is killed.
const ROUNDS: usize = 10;

pub(super) fn take_down(record: &Record) -> Result<()> {
    let mut failures = Vec::new();
    let mut attempt =
        |result: Result<()>| failures.extend(result.err().map(|error| format!("{error:#}")));
    for place in record.places() {
        attempt(power_off(place));
    }
    crate::logs::save_lab(&record.directory);
    remove_shared_groups();
    // Docker keeps the cgroups of its containers below one with the name of the lab.
    remove_groups(Vec::from_iter(
        hierarchies().map(|path| path.join(&record.id)),
    ));
    for namespace in record
        .places()
        .map(|place| &place.namespace)
        .chain([&record.hub])
    {
        attempt(delete_namespace(namespace));
    }
    if failures.is_empty() {
        // Remove the lab's folder last, because a repeated teardown needs the record file in that folder.
        return remove_folder(&record.directory);
    }
    bail!("taking down {}: {}", record.id, failures.join("; "))
}

/// Kills every process of a member, and the descendants of those processes.
///
/// A process belongs to the member if it is in the member's network namespace, is an Incus process with the member's
/// `INCUS_DIR`, or has its root below that folder. The last rule finds a container's init after its daemon has died.
pub(super) fn power_off(place: &Host) -> Result<()> {
    for _ in 0..ROUNDS {
        let processes = processes(place);
        if processes.is_empty() {
            return Ok(());
        }
        let groups: Vec<PathBuf> = processes
            .iter()
            .flat_map(|pid| container_groups(*pid))
            .collect();
        process::kill_and_wait(&processes)
            .with_context(|| format!("powering off {}", place.name))?;
        remove_groups(groups);
    }
    bail!("powering off {}: new processes keep coming", place.name)
}

fn processes(place: &Host) -> Vec<u32> {
    let namespace = fs::metadata(format!("/run/netns/{}", place.namespace)).ok();
    let namespace = namespace.map(|file| (file.dev(), file.ino()));
    let folder = format!("{}/", place.directory.display());
    let own: Vec<u32> = process::all()
        .into_iter()
        .filter(|pid| process::is_alive(*pid))
        .filter(|pid| {
            (namespace.is_some() && network_of(*pid) == namespace)
                || has_root_below(*pid, &folder)
                || is_incus_of(*pid, &place.directory)
        })
        .collect();
    process::with_descendants(&own)
}

fn network_of(pid: u32) -> Option<(u64, u64)> {
    fs::metadata(format!("/proc/{pid}/ns/net"))
        .ok()
        .map(|file| (file.dev(), file.ino()))
}

/// Whether the process's root mount comes from below `folder`.
fn has_root_below(pid: u32, folder: &str) -> bool {
    let mounts = fs::read_to_string(format!("/proc/{pid}/mountinfo")).unwrap_or_default();
    mounts.lines().any(|line| {
        let mut fields = line.split(' ').skip(3);
        let (source, point) = (fields.next(), fields.next());
        point == Some("/") && source.is_some_and(|source| source.starts_with(folder))
    })
}

/// Whether this is an Incus process with this `INCUS_DIR`. Incus runs a DHCP client in the network of each OCI
/// container, and that client outlives the container and the daemon.
fn is_incus_of(pid: u32, folder: &Path) -> bool {
    let program = fs::read_link(format!("/proc/{pid}/exe")).unwrap_or_default();
    let environment = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
    let wanted = format!("INCUS_DIR={}", folder.display());
    program.ends_with("incusd")
        && environment
            .split(|byte| *byte == 0)
            .any(|variable| variable == wanted.as_bytes())
}

/// Returns the cgroups that LXC or Podman created for the container of a process.
fn container_groups(pid: u32) -> Vec<PathBuf> {
    let text = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
    text.lines()
        .filter_map(|line| {
            let mut fields = line.splitn(3, ':').skip(1);
            let (controllers, path) = (fields.next()?, fields.next()?);
            let of_podman = path
                .strip_prefix('/')
                .filter(|path| path.starts_with("libpod_parent/libpod-"));
            let group = of_podman
                .or_else(|| path.split('/').find(|segment| segment.starts_with("lxc.")))?;
            Some((
                controllers.trim_start_matches("name=").to_owned(),
                group.to_owned(),
            ))
        })
        .flat_map(|(hierarchy, group)| {
            let root = Path::new("/sys/fs/cgroup");
            let hierarchies = if hierarchy.is_empty() {
                vec![root.join("unified"), root.to_owned()]
            } else {
                vec![root.join(hierarchy)]
            };
            hierarchies
                .into_iter()
                .map(move |hierarchy| hierarchy.join(&group))
        })
        .collect()
}

/// Removes cgroups, and ignores failures. An empty cgroup that remains is harmless. A cgroup that is not empty is in
/// use by an unrelated process, and must stay.
fn remove_groups(mut groups: Vec<PathBuf>) {
    groups.sort();
    groups.dedup();
    let _ = wait_until("control groups are empty", Duration::from_secs(2), || {
        groups.retain(|group| !remove_group(group));
        Ok(groups.is_empty())
    });
}

fn remove_group(group: &Path) -> bool {
    let Ok(entries) = fs::read_dir(group) else {
        return true;
    };
    for entry in entries.filter_map(Result::ok) {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_group(&entry.path());
        }
    }
    fs::remove_dir(group).is_ok()
}

/// Removes the shared cgroups that liblxc and Podman leave behind. The kernel refuses to remove one that is in use.
fn remove_shared_groups() {
    for hierarchy in hierarchies() {
        for group in ["lxc.pivot", "libpod_parent/conmon", "libpod_parent"] {
            let _ = fs::remove_dir(hierarchy.join(group));
        }
    }
}

/// Returns the folders that may be the root of a cgroup hierarchy, in either version of cgroups.
fn hierarchies() -> impl Iterator<Item = PathBuf> {
    let root = PathBuf::from("/sys/fs/cgroup");
    let entries = fs::read_dir(&root).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).chain([root])
}

fn delete_namespace(namespace: &str) -> Result<()> {
    if !Path::new("/run/netns").join(namespace).exists() {
        return Ok(());
    }
    match run(&mut tool("ip", &["netns", "delete", namespace])) {
        // A concurrent teardown has deleted the namespace.
        Err(_) if !Path::new("/run/netns").join(namespace).exists() => Ok(()),
        other => other.map(drop),
    }
}
