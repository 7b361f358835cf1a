//! Simulates restic with one repository outside the cluster. It has no passwords, and only stale locks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};

use super::Incus;
use super::instance::Power;
use super::instance::inside::{Exit, File};
use super::state::{Key, State};
use super::storage::Volume;
use super::storage::root::archive::Archive;
use super::storage::space::RECORD_SIZE;

/// How long a backup or a restore takes.
const TRANSFER: Duration = Duration::from_secs(8);
/// How long each other command takes.
const OPEN: Duration = Duration::from_millis(300);

#[derive(Default)]
pub(super) struct Repository {
    pub(super) exists: bool,
    pub(super) is_unreachable: bool,
    pub(super) has_stale_lock: bool,
    pub(super) is_append_only: bool,
    pub(super) prunes: usize,
    /// Oldest first.
    pub(super) backups: Vec<StoredBackup>,
    last_id: u32,
    /// When the latest command in each instance ends, by the name of the instance.
    pub(super) busy_until: BTreeMap<String, Instant>,
}

/// The true content of a snapshot of restic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredBackup {
    pub id: String,
    /// The records in each path.
    pub paths: BTreeMap<String, BTreeSet<u64>>,
    /// False if a volume was torn.
    pub is_complete: bool,
    pub time: Timestamp,
    /// The archive of an instance in each path that is no volume, with the path of its file.
    archives: BTreeMap<String, (String, File)>,
    host: String,
    pub tags: Vec<String>,
}

/// Runs restic in an instance, and returns its output.
pub(super) async fn run(incus: &Incus, of: &Key, arguments: &[String]) -> Result<String, Exit> {
    let verb = arguments.first().map_or("", String::as_str);
    if verb == "restore" {
        for path in option(arguments, "--include") {
            if let Ok(volume) = mounted(&mut incus.state(), of, path) {
                volume.head.is_complete = false;
            }
        }
    }
    let end = Instant::now()
        + match verb {
            "backup" | "restore" => TRANSFER,
            _ => OPEN,
        };
    incus
        .state()
        .repository
        .busy_until
        .insert(of.1.clone(), end);
    sleep_until(end).await;
    let state = &mut *incus.state();
    if state
        .instances
        .get(of)
        .is_none_or(|instance| instance.power == Power::Stopped)
    {
        return Err(Exit::failure(137, ""));
    }
    let repository = &mut state.repository;
    match verb {
        _ if repository.is_unreachable => {
            return Err(fatal("unable to open repository: connection refused"));
        }
        "init" if repository.exists => return Err(fatal("config file already exists")),
        "init" => repository.exists = true,
        _ if !repository.exists => {
            return Err(Exit::failure(10, "Fatal: repository does not exist"));
        }
        "unlock" => repository.has_stale_lock = false,
        _ if repository.has_stale_lock && !arguments.iter().any(|word| word == "--no-lock") => {
            return Err(Exit::failure(
                11,
                "repository is already locked exclusively",
            ));
        }
        "snapshots" => return Ok(repository.list(arguments).to_string()),
        "backup" => return back_up(state, of, arguments),
        "restore" => restore(state, of, arguments)?,
        // restic 0.18 exits with 0 all the same.
        "forget" if repository.is_append_only => {}
        "forget" => repository
            .backups
            .retain(|backup| !arguments.contains(&backup.id)),
        "prune" => repository.prunes += 1,
        "check" => {}
        _ => return Err(fatal("unknown command")),
    }
    Ok(String::new())
}

fn fatal(text: &str) -> Exit {
    Exit::failure(1, &format!("Fatal: {text}"))
}

/// Returns the values of `--name=value` and `--name value`.
fn option<'a>(arguments: &'a [String], name: &'a str) -> impl Iterator<Item = &'a str> {
    let words = arguments.iter().enumerate();
    words.filter_map(move |(index, word)| match word.strip_prefix(name)? {
        "" => arguments.get(index + 1).map(String::as_str),
        rest => rest.strip_prefix('='),
    })
}

/// Returns the volume that an instance has at `path`.
fn mounted<'a>(state: &'a mut State, of: &Key, path: &str) -> Result<&'a mut Volume, Exit> {
    let missing = || fatal(&format!("{path} does not exist"));
    let instance = state.instances.get(of).ok_or_else(missing)?;
    let mut devices = instance.expanded.1.values();
    let disk = devices.find(|device| device.get("path").is_some_and(|set| set == path));
    let name = disk.and_then(|disk| disk.get("source"));
    let mut volumes = state.volumes.iter_mut();
    volumes
        .find(|volume| Some(&volume.name) == name && volume.is_attached_to(instance))
        .ok_or_else(missing)
}

fn back_up(state: &mut State, of: &Key, arguments: &[String]) -> Result<String, Exit> {
    let time = option(arguments, "--time").find_map(|time| format!("{time}Z").parse().ok());
    let mut backup = StoredBackup {
        id: String::new(),
        paths: BTreeMap::new(),
        archives: BTreeMap::new(),
        is_complete: true,
        time: time.ok_or_else(|| fatal("error in time option"))?,
        host: option(arguments, "--host").collect(),
        tags: option(arguments, "--tag").map(str::to_owned).collect(),
    };
    for path in arguments.iter().filter(|word| word.starts_with('/')) {
        let mut files = state.instances[of].files.clone().into_iter();
        let data = match files.find(|(name, _)| name.starts_with(&format!("{path}/"))) {
            Some(file) => {
                let archive: Archive =
                    serde_json::from_slice(&file.1.content).map_err(|_| fatal("not an archive"))?;
                backup.archives.insert(path.clone(), file);
                archive.data
            }
            None => mounted(state, of, path)?.head.clone(),
        };
        backup.paths.insert(path.clone(), data.records.clone());
        backup.is_complete &= data.is_complete;
    }
    let bytes = backup.bytes();
    let summary =
        json!({ "total_bytes_processed": bytes, "snapshot_id": state.repository.add(backup) });
    Ok(summary.to_string())
}

fn restore(state: &mut State, of: &Key, arguments: &[String]) -> Result<(), Exit> {
    let mut backups = state.repository.backups.iter();
    let backup = backups
        .find(|backup| arguments.contains(&backup.id))
        .cloned();
    let backup = backup.ok_or_else(|| fatal("failed to find snapshot"))?;
    for path in option(arguments, "--include") {
        if let Some(file) = backup.archives.get(path) {
            state.change(of, |instance| instance.files.extend([file.clone()]));
            continue;
        }
        let location = mounted(state, of, path)?.location.clone();
        if state.member(&location).is_some_and(|member| member.is_full) {
            return Err(fatal("no space left on device"));
        }
        let data = &mut mounted(state, of, path)?.head;
        data.records
            .extend(backup.paths.get(path).into_iter().flatten());
        data.is_complete = backup.is_complete;
    }
    Ok(())
}

impl StoredBackup {
    fn bytes(&self) -> usize {
        self.paths
            .values()
            .map(|records| records.len() * RECORD_SIZE)
            .sum()
    }
}

impl Repository {
    fn list(&self, arguments: &[String]) -> Value {
        let show = |backup: &StoredBackup| {
            let paths = Vec::from_iter(backup.paths.keys());
            json!({
                "id": backup.id, "time": backup.time.to_string(), "hostname": backup.host, "paths": paths,
                "tags": backup.tags, "summary": { "total_bytes_processed": backup.bytes() },
            })
        };
        self.backups
            .iter()
            .filter(|backup| option(arguments, "--host").all(|host| host == backup.host))
            .map(show)
            .collect()
    }

    /// Stores a backup under a new id, and returns that id.
    pub(super) fn add(&mut self, backup: StoredBackup) -> String {
        self.last_id += 1;
        let id = format!("{:08x}", self.last_id).repeat(8);
        self.backups.push(StoredBackup {
            id: id.clone(),
            ..backup
        });
        self.backups.sort_by_key(|backup| backup.time);
        id
    }
}
