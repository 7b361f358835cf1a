//! The commands of restic, and the tags that describe a backup.
//!
//! A backup has the host `app-db` or `stack-wiki`, and the path `/data/<volume>` for each volume.

use std::collections::BTreeMap;

use super::{Backup, Images, Point, PointKind, retention};
use crate::app::preflight::{Devices, devices_of_profiles};
use crate::image::{Image, ImageReference, ImageServer, Protocol};
use crate::moves::{Site, Unit};
use crate::value::moment::Moment;
use crate::volume_copy::{DATA_ID, Source};

/// The exit code of restic if the repository doesn't exist.
pub const NO_REPOSITORY: i64 = 10;
/// restic would retry an unreachable server for 15 minutes.
const OPEN_TIMEOUT_SECONDS: &str = "60";
const DATA_TAG: &str = "data:";
const IMAGE_TAG: &str = "image:";
/// Marks a backup that has compared the ctime of files. Version 0.2 didn't, and may have stored a new ctime with old
/// content. So the backup after one without this tag reads all files.
const CTIME_TAG: &str = "compared:ctime";
const SHORT_ID: usize = 8;

pub type Command = Vec<String>;

fn words(words: &[&str]) -> Command {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Returns the path of a volume in restic's container.
pub fn path(volume: &str) -> String {
    format!("/data/{volume}")
}

pub fn list(unit: &Unit) -> Command {
    words(&[
        "timeout",
        OPEN_TIMEOUT_SECONDS,
        "restic",
        "snapshots",
        "--json",
        "--no-lock",
        "--host",
        &unit.key(),
    ])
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

/// `time` is the time of `point`, as `2026-01-31 12:00:00` in UTC. `parent_tags` are those of the unit's newest backup.
pub fn backup(
    unit: &Unit,
    point: &Point,
    data_id: &str,
    time: &str,
    parent_tags: &[String],
) -> Command {
    // Don't add `--ignore-inode`: restic would also ignore the ctime, and miss a change that keeps size and mtime.
    let mut command = words(&[
        "restic",
        "backup",
        "--json",
        "--quiet",
        "--retry-lock",
        "10m",
        "--group-by",
        "host",
    ]);
    command.extend([
        format!("--host={}", unit.key()),
        format!("--time={time}"),
        format!("--tag={DATA_TAG}{data_id}"),
        format!("--tag={CTIME_TAG}"),
    ]);
    if !parent_tags.iter().any(|tag| tag == CTIME_TAG) {
        command.push("--force".to_owned());
    }
    command.extend(
        point
            .images
            .iter()
            .filter_map(|(app, image)| image_tag(app, image))
            .map(|tag| format!("--tag={tag}")),
    );
    command.extend(point.volumes.iter().map(|source| path(&source.name)));
    command
}

/// Deletes the old backups of this data, and of no other.
pub fn prune(unit: &Unit, backup: &Backup, data_id: &str) -> Command {
    let mut forget = words(&[
        "restic",
        "forget",
        "--quiet",
        "--prune",
        "--retry-lock",
        "1m",
        "--group-by",
        "host",
    ]);
    forget.extend([
        format!("--host={}", unit.key()),
        format!("--tag={DATA_TAG}{data_id}"),
    ]);
    forget.extend(retention::options(backup));
    forget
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

pub fn restore(snapshot: &str, volumes: &[Source]) -> Command {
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
            .map(|source| format!("--include={}", path(&source.name))),
    );
    command
}

/// Returns `image:APP NAME DIGEST [PROTOCOL SERVER]`. restic would split a tag at a comma.
fn image_tag(app: &str, image: &Image) -> Option<String> {
    let mut parts = vec![app, image.reference.as_str(), image.digest.as_deref()?];
    parts.extend(
        image
            .server
            .iter()
            .flat_map(|server| [server.protocol.as_str(), &server.url]),
    );
    parts
        .iter()
        .all(|part| !part.contains([' ', ',']))
        .then(|| format!("{IMAGE_TAG}{}", parts.join(" ")))
}

fn parse_image_tag(tag: &str) -> Option<(String, Image)> {
    let parts: Vec<&str> = tag.strip_prefix(IMAGE_TAG)?.split(' ').collect();
    let [app, name, digest, server @ ..] = parts.as_slice() else {
        return None;
    };
    let server = match server {
        [] => None,
        [protocol, url] => Some(ImageServer::parse(Protocol::parse(protocol)?, url).ok()?),
        _ => return None,
    };
    let reference = if digest.starts_with(name) {
        ImageReference::Fingerprint
    } else {
        ImageReference::Alias
    };
    let image = Image {
        server,
        digest: Some((*digest).to_owned()),
        ..Image::local(reference((*name).to_owned()))
    };
    Some(((*app).to_owned(), image))
}

/// Returns the id that restic shows for a snapshot.
pub fn short_id(id: &str) -> String {
    id.chars().take(SHORT_ID).collect()
}

/// Converts a snapshot of restic. Returns `None` if homelab didn't make it.
pub fn point(id: &str, at: Moment, paths: &[String], tags: &[String]) -> Option<Point> {
    let data_id = tags.iter().find_map(|tag| tag.strip_prefix(DATA_TAG))?;
    let source = |stored: &String| {
        let keys = BTreeMap::from([(DATA_ID.to_owned(), data_id.to_owned())]);
        Some(Source {
            pool: String::new(),
            name: stored.strip_prefix(&path(""))?.to_owned(),
            keys,
        })
    };
    let images: Images = tags.iter().filter_map(|tag| parse_image_tag(tag)).collect();
    id.bytes()
        .all(|digit| digit.is_ascii_hexdigit())
        .then(|| Point {
            id: short_id(id),
            kind: PointKind::Backup,
            at,
            member: String::new(),
            set: None,
            snapshot: Some(id.to_owned()),
            volumes: paths.iter().filter_map(source).collect(),
            images,
            took_ms: None,
            unknown: Default::default(),
        })
}

/// Returns a NIC in the network of the unit's apps, without their addresses. `None` leaves it to the profile `default`.
pub fn nic(site: &Site) -> Option<BTreeMap<String, String>> {
    let devices = |(spec, _): (&crate::app::spec::AppSpec, _)| -> Devices {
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
        .filter(|member| member.status == crate::app::observation::MemberStatus::Online);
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
