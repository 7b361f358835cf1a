//! Reads the values in volumes and backups without the product: from the members' disks, and with restic.
//!
//! PostgreSQL opens a copy of each database, so a damaged one has no values.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use judge::{Place, Store, Values};

use super::clients::{LIST_ROWS, parse_values};
use super::fleet::{Unit, VOLUMES, Volume};
use super::lock;
use super::losses::Point;
use super::site::Site;
use super::witness::Promise;
use crate::lab::{Lab, Member, containers};
use crate::process::{run, run_with_input, tool};
use crate::scenarios::protection::site::PASSWORD;

/// Copies the volume `$1` to `$2`. A snapshot keeps the files of a running app consistent.
const COPY_LIVE: &str = r#"btrfs subvolume snapshot -r "$1" reading
trap 'btrfs subvolume delete reading' EXIT
cp -a reading "$2""#;

/// Runs PostgreSQL on `/data` in the root file system `$0`, with statements from stdin.
const OPEN_DATABASE: &str = r#"rm -f "$0/data/postmaster.pid"
chown -R 999:999 "$0/data"
chmod 700 "$0/data"
exec chroot --userspec=999:999 "$0" /usr/lib/postgresql/17/bin/postgres --single -F -D /data \
    -c dynamic_shared_memory_type=mmap -c shared_buffers=4MB -c exit_on_error=on postgres"#;

pub(super) struct Reader {
    /// A copy of PostgreSQL's root file system.
    root: PathBuf,
    /// The backups that were read before, by id.
    backups: BTreeMap<String, Option<(Volume, Values)>>,
}

impl Reader {
    pub(super) fn new(lab: &Lab) -> Reader {
        Reader {
            root: lab.directory().join("reader"),
            backups: BTreeMap::new(),
        }
    }

    pub(super) fn install_postgresql(&self, lab: &Lab) -> Result<()> {
        let db = containers::running(lab)
            .into_iter()
            .find(|container| container.is_of("db"));
        let root = format!("/proc/{}/root/.", db.context("db has no container")?.pid);
        run(tool("cp", &["-a", "--one-file-system", &root]).arg(&self.root)).map(drop)
    }

    /// Lets `fetch` create a folder with the files of a volume. Its files tell which volume it is.
    fn read(&self, fetch: impl FnOnce(&str) -> Result<String>) -> Result<Option<(Volume, Values)>> {
        let folder = self.root.join("data");
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fetch(&folder.to_string_lossy())?;
        for volume in VOLUMES {
            let notes = folder.join(format!("{}.values", volume.key));
            let text = match volume.unit {
                Unit::Db if folder.join("PG_VERSION").exists() => {
                    let mut postgres =
                        tool("unshare", &["--ipc", "--net", "sh", "-ec", OPEN_DATABASE]);
                    run_with_input(postgres.arg(&self.root), &format!("{LIST_ROWS}\n"))?
                }
                Unit::Wiki if notes.exists() => fs::read_to_string(notes)?,
                _ => continue,
            };
            return Ok(Some((volume, parse_values(&text))));
        }
        Ok(None)
    }
}

impl Site {
    pub(super) fn check_stores(&self) -> Result<()> {
        let stores = self.stores(&[])?;
        Ok(lock(&self.witness).judge.check_stores(&stores)?)
    }

    /// Reads all live volumes, rescue volumes and backups, and these copies.
    pub(super) fn stores(&self, copies: &[Point]) -> Result<Vec<Store>> {
        let mut stores = Vec::new();
        let mut add = |place: Place, found: Vec<(Volume, Values)>| {
            stores.extend(found.into_iter().map(|(volume, values)| Store {
                app: volume.name.to_owned(),
                place: place.clone(),
                values,
            }));
        };
        for member in self.lab.members() {
            let name = || member.name().to_owned();
            let live = VOLUMES
                .map(|volume| format!("custom/default_{}", volume.name))
                .join(" ");
            add(
                Place::Live { member: name() },
                self.read_volumes(member, &live)?,
            );
            add(
                Place::Rescue { member: name() },
                self.read_volumes(member, "custom/default_homelab.rescue.*")?,
            );
            for copy in copies {
                let snapshots = format!("custom-snapshots/default_homelab.standby.*/*{}", copy.id);
                add(
                    Place::Copy { member: name() },
                    self.read_volumes(member, &snapshots)?,
                );
            }
        }
        add(Place::Backup, self.read_backups()?);
        let lines = stores.iter().map(|Store { app, place, values }| {
            format!(
                "\n{app}, {place:?}: {} values up to {:?}",
                values.len(),
                values.last()
            )
        });
        self.journal.note(&format!(
            "{} volumes and backups have values.{}",
            stores.len(),
            String::from_iter(lines)
        ));
        Ok(stores)
    }

    pub(super) fn data_of_rescue(&self, unit: Unit, point: &Point) -> Result<Promise> {
        let member = self
            .lab
            .member(point.member.as_deref().unwrap_or_default())?;
        let mut found = self.read_volumes(
            member,
            &format!("custom/default_homelab.rescue.{}.*", point.id),
        )?;
        found.retain(|(volume, _)| volume.unit == unit);
        Ok(found)
    }

    /// Reads the folders of a pool that match the shell patterns.
    fn read_volumes(&self, member: &Member, patterns: &str) -> Result<Vec<(Volume, Values)>> {
        let index = self
            .lab
            .members()
            .iter()
            .position(|other| other.name() == member.name());
        let disk = lock(&self.machines[index.context("no such member")?].disk);
        let (reader, mut found) = (lock(&self.reader), Vec::new());
        for path in disk.run("ls -d $1 || true", &[patterns])?.lines() {
            let copy = if path.contains("_homelab.") {
                r#"cp -a "$1" "$2""#
            } else {
                COPY_LIVE
            };
            match reader.read(|folder| disk.run(copy, &[path, folder])) {
                Ok(values) => found.extend(values),
                Err(error) => self.journal.note(&format!(
                    "{path} on {} is unreadable.\n{error:#}",
                    member.name()
                )),
            }
        }
        Ok(found)
    }

    fn read_backups(&self) -> Result<Vec<(Volume, Values)>> {
        let (mut reader, mut found) = (lock(&self.reader), Vec::new());
        // The agent creates the repository with its first backup.
        if self.s3.request("GET", "backups/config").is_err() {
            return Ok(found);
        }
        for id in self.s3.restic(PASSWORD, &["list", "snapshots"])?.lines() {
            if !reader.backups.contains_key(id) {
                let source = format!("{id}:/data/db-data");
                let values = reader.read(|folder| {
                    self.s3
                        .restic(PASSWORD, &["restore", &source, "--target", folder])
                })?;
                reader.backups.insert(id.to_owned(), values);
            }
            found.extend(reader.backups[id].clone());
        }
        Ok(found)
    }
}
