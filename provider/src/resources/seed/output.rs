//! Validates, writes and deletes a seed's output file. Tracks the paths of all seeds in this process, because two seeds
//! with the same path would produce install media for the wrong machine.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_spec::value::mac::Mac;
use media::{Files, Format, Recipient};
use tfplugin::{Diagnostic, Diagnostics, Value};

use super::plan::sha256;
use crate::diagnose;

/// The output files that this process has planned or written.
#[derive(Debug, Default)]
pub(crate) struct Outputs(Mutex<OutputPaths>);

#[derive(Debug, Default)]
struct OutputPaths {
    /// The machine whose seed is planned for each file.
    planned: BTreeMap<PathBuf, MachineId>,
    /// The files written in this run.
    written: BTreeSet<PathBuf>,
}

/// Identifies a machine by name and MAC address, because two sites may use the same machine name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct MachineId {
    name: String,
    mac: String,
}

impl MachineId {
    fn of(config: &Value) -> MachineId {
        let machine = config.attr("machine");
        let text = |name: &str| machine.attr(name).as_str().unwrap_or_default().to_owned();
        let mac = text("mac");
        MachineId {
            name: text("name"),
            // Normalise the MAC address, so that `52-54-…` and `52:54:…` identify the same machine.
            mac: Mac::parse(&mac).map_or(mac, |mac| mac.to_string()),
        }
    }
}

impl Outputs {
    /// Resets the state for a new OpenTofu run.
    pub(crate) fn reset(&self) {
        *self.known() = OutputPaths::default();
    }

    /// Reserves `path` for this seed. If another machine already uses `path`, returns that machine's name.
    pub(super) fn plan(&self, path: &str, config: &Value) -> Option<String> {
        let mut known = self.known();
        let planned = known.planned.entry(canonical_path(path));
        let ours = MachineId::of(config);
        let owner = planned.or_insert_with(|| ours.clone());
        (*owner != ours).then(|| owner.name.clone())
    }

    fn known(&self) -> MutexGuard<'_, OutputPaths> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the canonical form of `path`. The file doesn't need to exist.
pub(super) fn canonical_path(path: &str) -> PathBuf {
    let path = Path::new(path);
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let (folder, name) = (absolute.parent(), absolute.file_name());
    match (
        folder.and_then(|folder| fs::canonicalize(folder).ok()),
        name,
    ) {
        (Some(folder), Some(name)) => folder.join(name),
        _ => absolute,
    }
}

/// Returns `output.path` of a configuration or state, if it is set and known.
pub(super) fn path(value: &Value) -> Option<&str> {
    value.attr("output").attr("path").as_str()
}

/// Returns the SHA-256 of a file, or `None` if the file is unreadable or empty. The provider keeps this digest in the
/// private state, so that it can detect changes to a seed file without decrypting the file.
pub(super) fn digest(path: &str) -> Option<String> {
    let content = fs::read(path).ok().filter(|content| !content.is_empty())?;
    Some(sha256(content))
}

/// Whether the file exists and has the digest `noted`. If `noted` is `None`, any non-empty file matches.
pub(super) fn file_matches(path: &str, noted: Option<&str>) -> bool {
    match (digest(path), noted) {
        (Some(seen), Some(noted)) => seen == noted,
        (seen, _) => seen.is_some(),
    }
}

/// Validates `output` and `encrypt_to`.
pub(super) fn check(config: &Value) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    let output = config.attr("output");
    if let Some(path) = path(config)
        && (path.is_empty() || path.ends_with('/') || is_non_regular_file(path))
    {
        diagnostics.push(
            Diagnostic::error("The output of a seed is not a file")
                .detail(format!(
                    "The path is {path:?}. Expected the path of a file, such as \"seeds/attic.tar\". To write to a device, use \
                     `homelabctl image write`."
                ))
                .at(tfplugin::Path::new("output").attr("path")),
        );
    }
    if let Some(text) = output.attr("format").as_str()
        && let Err(error) = text.parse::<Format>()
    {
        diagnostics.push(
            Diagnostic::error("Unknown output format of a seed")
                .detail(diagnose::describe(&error))
                .at(tfplugin::Path::new("output").attr("format")),
        );
    }
    diagnostics.extend(check_recipients(config));
    diagnostics
}

/// Whether `path` exists but is not a regular file, such as a folder or a device.
fn is_non_regular_file(path: &str) -> bool {
    fs::metadata(path).is_ok_and(|file| !file.is_file())
}

fn check_recipients(config: &Value) -> Diagnostics {
    let at = tfplugin::Path::new("encrypt_to");
    let Some(recipients) = config.attr("encrypt_to").as_list() else {
        return Diagnostics::new();
    };
    if !recipients.is_empty() && config.attr("output").is_null() {
        let error = Diagnostic::error("Nothing is encrypted").detail(
            "`encrypt_to` encrypts the file in `output`. Set `output`, or remove `encrypt_to`.",
        );
        return error.at(at).into();
    }
    let refusal = |(index, recipient): (usize, &Value)| {
        let error = match recipient {
            Value::Unknown => return None,
            // Reject a null recipient. Skipping it would encrypt the seed only for the other recipients, or not at all.
            Value::Null => "".parse::<Recipient>().err()?,
            text => Recipient::parse_all(text.as_str()?).err()?,
        };
        let refusal = Diagnostic::error("A recipient of a seed is not valid");
        let index = i64::try_from(index).unwrap_or(i64::MAX);
        Some(
            refusal
                .detail(diagnose::describe(&error))
                .at(at.clone().index(index)),
        )
    };
    recipients.iter().enumerate().filter_map(refusal).collect()
}

impl Outputs {
    /// Writes the output file, if one is configured, and returns its digest.
    pub(super) fn write(
        &self,
        config: &Value,
        machine: &str,
        files: &Files,
    ) -> Result<Option<String>, Diagnostic> {
        let Some(path) = path(config) else {
            return Ok(None);
        };
        // Hold the lock, so that no other resource deletes the file during the write.
        let mut known = self.known();
        write(config, path, files).map_err(|error| {
            Diagnostic::error(format!(
                "The seed of machine {machine} could not be written"
            ))
            .detail(format!(
                "{error} Check that you can write to the folder of `output.path`, and apply again."
            ))
            .at(tfplugin::Path::new("output").attr("path"))
        })?;
        known.written.insert(canonical_path(path));
        Ok(digest(path))
    }

    /// Deletes a seed's old output file, unless this run has written a seed to the same path. If the file's digest
    /// differs from `noted`, keeps the file and returns a warning.
    pub(super) fn remove(
        &self,
        path: &str,
        noted: Option<&str>,
        machine: &str,
    ) -> Option<Diagnostic> {
        let known = self.known();
        if known.written.contains(&canonical_path(path)) {
            return None;
        }
        if digest(path).is_some() && !file_matches(path, noted) {
            return Some(
                Diagnostic::warning(format!("The provider didn't delete the seed of machine {machine}"))
                    .detail(format!(
                        "{path} has changed since the provider wrote it. Remove it by hand unless you still need it, \
                         because the file may hold the machine's secrets."
                    )),
            );
        }
        match fs::remove_file(path) {
            Ok(()) => None,
            Err(error) if is_gone(&error) => None,
            Err(error) => Some(
                Diagnostic::error(format!(
                    "The seed of machine {machine} could not be removed"
                ))
                .detail(format!(
                    "Removing {path}: {error}. The file holds the machine's secrets: remove it by hand, and apply again."
                )),
            ),
        }
    }
}

/// Whether the error means that the file or one of its parent folders doesn't exist.
fn is_gone(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
    )
}

fn write(config: &Value, path: &str, files: &Files) -> Result<(), String> {
    let text = config.attr("output").attr("format").as_str();
    let format: Result<Format, _> = text.unwrap_or_default().parse();
    let format = format.map_err(|error| diagnose::describe(&error))?;
    let recipients = config.attr("encrypt_to").as_list().unwrap_or_default();
    let recipients = recipients
        .iter()
        .map(|one| one.as_str().unwrap_or_default());
    let recipients: Result<Vec<Vec<Recipient>>, _> = recipients.map(Recipient::parse_all).collect();
    let recipients = recipients
        .map_err(|error| diagnose::describe(&error))?
        .concat();
    media::write_output(Path::new(path), format, files, &recipients)
        .map_err(|error| diagnose::describe(&error))
}
