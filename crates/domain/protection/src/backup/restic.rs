//! Builds restic's command lines, and chooses the member, the network and the pool of the container that runs them.
//!
//! A backup's restic host names the unit (an app or a stack), such as `app-db` or `stack-wiki`. Each volume has the
//! path `/data/<volume>`.

use std::collections::BTreeMap;

use domain_fleet::data::backup::stored::{StoredBackup, backup_path};
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_spec::app::device::{Devices, devices_of_profiles};

/// The start of the name of each restic container.
pub const NAME_PREFIX: &str = "homelab-restic-";
/// The exit code of restic if the repository doesn't exist.
pub const NO_REPOSITORY: i64 = 10;
pub const WRONG_PASSWORD: i64 = 12;
/// The timeout for opening the repository. Without it, restic would retry an unreachable server for 15 minutes.
const OPEN_TIMEOUT_SECONDS: &str = "60";
/// The folder of restic's cache in its container.
pub const CACHE_PATH: &str = "/cache";

pub type Command = Vec<String>;

fn words(words: &[&str]) -> Command {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Lists the backups of `unit`, or with `None` all backups.
pub fn list(unit: Option<&Unit>) -> Command {
    let mut command = words(&[
        "timeout",
        OPEN_TIMEOUT_SECONDS,
        "restic",
        "snapshots",
        "--json",
        "--no-lock",
    ]);
    command.extend(unit.map(|unit| format!("--host={}", unit.key())));
    command
}

pub fn init() -> Command {
    words(&["timeout", OPEN_TIMEOUT_SECONDS, "restic", "init"])
}

/// Deletes the locks that no restic has renewed for 30 minutes.
pub fn unlock() -> Command {
    words(&["timeout", OPEN_TIMEOUT_SECONDS, "restic", "unlock"])
}

/// Interrupts restic, so that it deletes its lock, and waits until it has exited.
pub fn interrupt() -> Command {
    let script = r#"for process in /proc/[0-9]*; do
        while read -r name <"$process/comm" && [ "$name" = restic ]; do kill -INT "${process#/proc/}"; sleep 1; done
    done"#;
    words(&["sh", "-c", script])
}

/// Makes the backup `new`. Without a `parent`, restic reads all files.
pub fn backup(new: &StoredBackup, parent: Option<&StoredBackup>) -> Command {
    let time = String::from_iter(
        new.time
            .replace('T', " ")
            .chars()
            .take("2026-01-31 12:00:00".len()),
    );
    let parent = parent.and_then(|parent| parent.point.snapshot.as_ref());
    // Don't add `--ignore-inode`: restic would also ignore the ctime, and miss a change that keeps size and mtime.
    let mut command = words(&[
        "restic",
        "backup",
        "--json",
        "--quiet",
        "--cleanup-cache",
        "--retry-lock=10m",
    ]);
    command.extend([
        format!("--host={}", new.host),
        format!("--time={time}"),
        parent.map_or("--force".to_owned(), |id| format!("--parent={id}")),
    ]);
    command.extend(new.tags().iter().map(|tag| format!("--tag={tag}")));
    command.extend(
        new.point
            .volumes
            .iter()
            .map(|source| backup_path(&source.name)),
    );
    command
}

pub fn forget(expired: &[&StoredBackup]) -> Command {
    let mut command = words(&["restic", "forget", "--quiet", "--retry-lock=1m"]);
    command.extend(expired.iter().filter_map(|one| one.point.snapshot.clone()));
    command
}

/// Frees the space of the forgotten backups.
pub fn prune() -> Command {
    words(&["restic", "prune", "--quiet", "--retry-lock=1m"])
}

pub fn check() -> Command {
    words(&[
        "restic",
        "check",
        "--quiet",
        "--retry-lock",
        "1m",
        "--read-data-subset=5%",
    ])
}

pub fn restore(snapshot: &str, volumes: &[&str]) -> Command {
    let mut command = words(&[
        "restic",
        "restore",
        "--quiet",
        "--no-lock",
        "--sparse",
        "--verify",
        "--target=/",
        snapshot,
    ]);
    command.extend(
        volumes
            .iter()
            .map(|name| format!("--include={}", backup_path(name))),
    );
    command
}

/// Lists a file, or a folder and its entries.
pub fn ls(snapshot: &str, path: &str) -> Command {
    words(&["restic", "ls", "--json", "--no-lock", snapshot, path])
}

pub fn dump_file(snapshot: &str, path: &str) -> Command {
    words(&["restic", "dump", "--quiet", "--no-lock", snapshot, path])
}

/// Prints the entries of a folder as a tar archive.
pub fn dump_folder(snapshot: &str, path: &str) -> Command {
    dump_file(&format!("{snapshot}:{path}"), "/")
}

/// Returns a NIC for restic's container, in the same network as the unit's apps but without their addresses. With
/// `None`, the container gets its NIC from the profile `default`.
pub fn nic(site: &Site) -> Option<BTreeMap<String, String>> {
    let devices = |(spec, _): (&domain_spec::app::AppSpec, _)| -> Devices {
        let mut devices = devices_of_profiles(spec, &site.facts.profiles);
        devices.extend(spec.workload.devices.clone());
        devices
    };
    let is_shareable = |device: &BTreeMap<String, String>| {
        let text = |key: &str| device.get(key).map_or("", String::as_str);
        let network = site
            .facts
            .networks
            .get(text("network"))
            .map_or("", String::as_str);
        text("type") == "nic"
            && (["bridged", "macvlan"].contains(&text("nictype"))
                || ["bridge", "macvlan", "ovn"].contains(&network))
    };
    let mut nic = site
        .specs()
        .flat_map(|app| devices(app).into_values())
        .find(is_shareable)?;
    nic.retain(|key, _| ["type", "network", "nictype", "parent", "vlan"].contains(&key.as_str()));
    nic.insert("name".to_owned(), "eth0".to_owned());
    Some(nic)
}

/// Returns the member for restic's container: the one with the data, or else any that is online.
pub fn member(site: &Site, unit: &Unit) -> String {
    let home = site.home(unit);
    let online = site
        .members
        .iter()
        .filter(|member| member.status == domain_fleet::observation::MemberStatus::Online);
    online
        .min_by_key(|member| member.name != home)
        .map(|member| member.name.clone())
        .unwrap_or_default()
}

/// Returns the pool that has the root disks of the unit's apps.
pub fn root_pool(site: &Site) -> Option<&str> {
    site.apps.iter().find_map(|(app, _)| {
        Some(
            site.fleet
                .apps
                .get(app)?
                .resume_info()?
                .storage_pool
                .as_str(),
        )
    })
}
