//! Simulates restic with one repository outside the cluster. It has no locks and no passwords.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};

use super::Incus;
use super::instance::Power;
use super::instance::inside::Exit;
use super::state::{Key, State};
use super::storage::Volume;

/// How long a backup or a restore takes.
const TRANSFER: Duration = Duration::from_secs(8);
/// How long each other command takes.
const OPEN: Duration = Duration::from_millis(300);
/// The options of `forget` that keep the last backup of a period, with a time format that names the period.
const PERIODS: [(&str, &str); 6] = [
    ("--keep-last", "%s"),
    ("--keep-hourly", "%F %H"),
    ("--keep-daily", "%F"),
    ("--keep-weekly", "%G %V"),
    ("--keep-monthly", "%Y %m"),
    ("--keep-yearly", "%Y"),
];

#[derive(Default)]
pub(super) struct Repository {
    exists: bool,
    pub(super) is_unreachable: bool,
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
    host: String,
    tags: Vec<String>,
}

/// Runs restic in an instance, and returns its output.
pub(super) async fn run(incus: &Incus, of: &Key, arguments: &[String]) -> Result<String, Exit> {
    let verb = arguments.first().map_or("", String::as_str);
    if verb == "restore" {
        for path in option(arguments, "--include") {
            mounted(&mut incus.state(), of, path)?.head.is_complete = false;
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
        "snapshots" => return Ok(repository.list(arguments).to_string()),
        "backup" => return back_up(state, of, arguments),
        "restore" => restore(state, of, arguments)?,
        "forget" => repository.forget(arguments),
        "unlock" | "check" => {}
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
    state.repository.last_id += 1;
    let mut backup = StoredBackup {
        id: format!("{:08x}", state.repository.last_id).repeat(8),
        paths: BTreeMap::new(),
        is_complete: true,
        time: time.ok_or_else(|| fatal("error in time option"))?,
        host: option(arguments, "--host").collect(),
        tags: option(arguments, "--tag").map(str::to_owned).collect(),
    };
    for path in arguments.iter().filter(|word| word.starts_with('/')) {
        let data = &mounted(state, of, path)?.head;
        backup.paths.insert(path.clone(), data.records.clone());
        backup.is_complete &= data.is_complete;
    }
    let summary = json!({ "message_type": "summary", "snapshot_id": backup.id });
    state.repository.backups.push(backup);
    state.repository.backups.sort_by_key(|backup| backup.time);
    Ok(summary.to_string())
}

fn restore(state: &mut State, of: &Key, arguments: &[String]) -> Result<(), Exit> {
    let mut backups = state.repository.backups.iter();
    let backup = backups
        .find(|backup| arguments.contains(&backup.id))
        .cloned();
    let backup = backup.ok_or_else(|| fatal("failed to find snapshot"))?;
    for path in option(arguments, "--include") {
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
    fn matches(&self, arguments: &[String]) -> bool {
        option(arguments, "--host").all(|host| host == self.host)
            && option(arguments, "--tag").all(|tag| self.tags.iter().any(|own| own == tag))
    }
}

impl Repository {
    fn list(&self, arguments: &[String]) -> Value {
        let show = |backup: &StoredBackup| {
            let paths = Vec::from_iter(backup.paths.keys());
            json!({ "id": backup.id, "time": backup.time.to_string(), "paths": paths, "tags": backup.tags })
        };
        self.backups
            .iter()
            .filter(|backup| backup.matches(arguments))
            .map(show)
            .collect()
    }

    fn forget(&mut self, arguments: &[String]) {
        let newest_first = || {
            self.backups
                .iter()
                .rev()
                .filter(|backup| backup.matches(arguments))
        };
        let mut kept = Vec::new();
        for (name, format) in PERIODS {
            let count = option(arguments, name).find_map(|count| count.parse().ok());
            let mut last_of_each = Vec::from_iter(newest_first());
            last_of_each.dedup_by_key(|backup| backup.time.strftime(format).to_string());
            kept.extend(last_of_each.into_iter().take(count.unwrap_or(0)));
        }
        let within =
            option(arguments, "--keep-within").find_map(|time| time.parse::<SignedDuration>().ok());
        if let Some((within, newest)) = within.zip(newest_first().next()) {
            kept.extend(
                newest_first().filter(|backup| newest.time.duration_since(backup.time) < within),
            );
        }
        let kept: BTreeSet<String> = kept.into_iter().map(|backup| backup.id.clone()).collect();
        self.backups
            .retain(|backup| !backup.matches(arguments) || kept.contains(&backup.id));
    }
}
