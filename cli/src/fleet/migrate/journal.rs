//! Keeps the record of a migration in the project's folder, and the files that keep the ports of new apps closed.

use std::cell::RefCell;
use std::fmt::Write as _;
use std::fs::{self, File, TryLockError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use domain_automation::migrate::{FORMAT, Project, Record};

use crate::fleet::Result;
use crate::{new_files, output, project};

const FILE: &str = "migrate.json";

/// Git ignores this folder. The record can't be the lock, because each write replaces its file.
const LOCK_FOLDER: &str = ".terraform";

pub(super) struct Journal {
    record: RefCell<Record>,
    /// It keeps a second command out.
    _lock: File,
}

impl Journal {
    pub(super) fn open() -> Result<Self> {
        let lock = fs::create_dir_all(LOCK_FOLDER)
            .and_then(|()| File::create(Path::new(LOCK_FOLDER).join("migrate.lock")))
            .map_err(|error| format!("this folder can't be written: {error}"))?;
        if let Err(TryLockError::WouldBlock) = lock.try_lock() {
            return Err("another `homelabctl migrate` runs in this folder. Wait for it".into());
        }
        Ok(Self {
            record: RefCell::new(read()?),
            _lock: lock,
        })
    }

    pub(super) fn record(&self) -> Record {
        self.record.borrow().clone()
    }

    /// Changes the record, and returns once the change is on the disk.
    pub(super) fn update(&self, change: impl FnOnce(&mut Record)) -> Result<()> {
        let mut record = self.record();
        change(&mut record);
        if record != *self.record.borrow() {
            new_files::replace(Path::new(FILE), output::json(&record)?.as_bytes())?;
            self.record.replace(record);
        }
        Ok(())
    }
}

/// Returns the record of the working folder, which is empty before the first migration.
pub(in crate::fleet) fn read() -> Result<Record> {
    let unreadable = |reason: String| {
        format!(
            "{FILE} can't be read: {reason}. It says which projects have moved, so bring it back from git"
        )
    };
    let record = match project::read_text(Path::new(FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Record::default(),
        Err(error) => return Err(unreadable(error.to_string()).into()),
        Ok(text) => serde_json::from_str(&text).map_err(|error| unreadable(error.to_string()))?,
    };
    if record.format > FORMAT {
        return Err(format!("a newer homelabctl has written {FILE}. Use that one").into());
    }
    Ok(record)
}

/// Makes the next apply give the apps of `project` no published ports.
pub(super) fn close_ports(project: &Project) -> Result<()> {
    let mut blocks = String::new();
    for service in project.services.iter().filter(|one| one.has_ports) {
        let (r#type, name) = service.address.split_once('.').unwrap_or_default();
        write!(
            blocks,
            "\nresource {type:?} {name:?} {{\n  service = null\n}}\n"
        )?;
    }
    if !blocks.is_empty() {
        let text = format!(
            "# Docker still has these ports. `homelabctl migrate` deletes this file when the new apps are healthy.\n\
             # If you delete {}, delete this file too.\n{blocks}",
            project.file
        );
        new_files::replace(&override_file(project), text.as_bytes())?;
    }
    Ok(())
}

/// Undoes [`close_ports`].
pub(super) fn open_ports(project: &Project) -> Result<()> {
    let path = override_file(project);
    match fs::remove_file(&path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(format!("{} can't be deleted: {error}", path.display()).into())
        }
        _ => Ok(()),
    }
}

/// OpenTofu merges a file with this ending into the others.
fn override_file(project: &Project) -> PathBuf {
    format!(
        "{}_migrate_override.tf",
        project.file.trim_end_matches(".tf")
    )
    .into()
}
