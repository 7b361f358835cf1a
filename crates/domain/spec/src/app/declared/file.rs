//! Validates `files`, the files that are written into each workload of an app.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::parse::{absolute_path, at, parsed, read_each};
use super::reload::{self, DeclaredReload};
use super::{Declared, write_once};
use crate::app::file::{MAX_FILES, check_size, missing_secret};
use crate::app::mount::is_within;
use crate::app::secret::SecretMap;
use crate::app::{File, FileSource, Mode, Owner};
use crate::image::Image;
use crate::value::given::Given;
use crate::value::issue::{Issue, attribute, element};

const DEFAULT_MODE: Mode = Mode(0o644);

/// Incus or the provider writes these files when a workload starts.
const MANAGED_FILES: [&str; 4] = [
    "/etc/hosts",
    "/etc/hosts.homelab",
    "/etc/hostname",
    "/etc/resolv.conf",
];

/// The kernel or the provider fills these folders.
const MANAGED_FOLDERS: [&str; 4] = ["/dev", "/proc", "/sys", crate::app::file::BOUND_FILES];

/// An element of `files`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredFile {
    pub content: Given<String>,
    pub content_base64: Given<String>,
    pub secret: Given<String>,
    pub mode: Given<String>,
    pub owner: Given<String>,
    pub reload: Given<DeclaredReload>,
    pub write_once: Given<bool>,
}

pub fn read(
    declared: &Declared,
    image: Option<&Image>,
    issues: &mut Vec<Issue>,
) -> Option<BTreeMap<String, File>> {
    let count = declared.files.known().map_or(0, BTreeMap::len);
    if count > MAX_FILES {
        issues.push(Issue::new(
            attribute("files"),
            format!("{} has too many files", declared.noun.indefinite()),
            format!("The {} has {count} files, and the limit is {MAX_FILES}. Put the files into the image or into a mount.", declared.noun),
        ));
        return None;
    }
    if count > 0 && declared.is_vm() {
        issues.push(Issue::new(
            attribute("files"),
            "A virtual machine can't have `files`",
            "Incus can't write files into a stopped virtual machine. Use the key `cloud-init.user-data` in `workload.config`. An image without incus-agent also needs this in `workload.devices`: `cloud-init = { type = \"disk\", source = \"cloud-init:config\" }`.",
        ));
    }
    let mut total = 0;
    let files = read_each(&declared.files, |path, file| {
        check_path(path, issues);
        let source = read_source(declared, path, file, issues);
        let bytes = source
            .as_ref()
            .and_then(|source| source.bytes(&SecretMap::new()));
        total += bytes.map_or(0, |bytes| bytes.len());
        let mode = parsed(&file.mode, "The mode", at("files", path, "mode"), issues);
        let owner = parsed(&file.owner, "The owner", at("files", path, "owner"), issues);
        let reload = reload::read((declared, image), path, file, issues);
        let write_once = write_once::read(declared, path, file, issues);
        Some(File {
            source: source?,
            mode: mode?.unwrap_or(DEFAULT_MODE),
            owner: owner?.unwrap_or(Owner::ROOT),
            reload: reload?,
            write_once: write_once?,
        })
    });
    issues.extend(check_size(total));
    files
}

/// Whether an entry of `files` uses the secret `name` as its content, or might once all values are known.
pub(super) fn may_use_secret(declared: &Declared, name: &str) -> bool {
    let uses = |file: &Given<DeclaredFile>| match file.known().map(|file| &file.secret) {
        Some(Given::Known(secret)) => secret == name,
        Some(Given::Absent) => false,
        Some(Given::Unknown) | None => true,
    };
    declared.files.is_unknown()
        || declared
            .files
            .known()
            .is_some_and(|files| files.values().any(uses))
}

fn check_path(path: &str, issues: &mut Vec<Issue>) {
    if absolute_path(path, element("files", path), issues).is_none() {
        return;
    }
    let reason = if MANAGED_FILES
        .iter()
        .any(|file| is_within(file, path) || is_within(path, file))
    {
        "The container runtime writes /etc/hosts, /etc/hostname and /etc/resolv.conf when a workload starts. In a cluster, apps of one `stack` reach each other by name"
    } else if MANAGED_FOLDERS.iter().any(|folder| is_within(path, folder)) {
        "The path is in a folder that the kernel or the provider manages. Choose another path"
    } else {
        return;
    };
    issues.push(Issue::new(
        element("files", path),
        format!("A file can't be at {path}"),
        format!("{reason}."),
    ));
}

fn read_source(
    declared: &Declared,
    path: &str,
    file: &DeclaredFile,
    issues: &mut Vec<Issue>,
) -> Option<FileSource> {
    let sources = [&file.content, &file.content_base64, &file.secret];
    let known = sources
        .iter()
        .filter(|source| source.known().is_some())
        .count();
    let is_unknown = sources.iter().any(|source| source.is_unknown());
    let source = match sources.map(Given::known) {
        _ if is_unknown && known <= 1 => return None,
        [Some(text), None, None] => FileSource::Text(text.clone()),
        // Tools such as `base64` break their output into lines.
        [None, Some(encoded), None] => FileSource::Base64(encoded.split_whitespace().collect()),
        [None, None, Some(name)] => FileSource::Secret(name.clone()),
        _ => {
            issues.push(Issue::new(
                element("files", path),
                "Set exactly one of `content`, `content_base64` and `secret`",
                format!("The file {path:?} has {known} of them."),
            ));
            return None;
        }
    };
    match &source {
        FileSource::Base64(_) if source.bytes(&SecretMap::new()).is_none() => {
            issues.push(Issue::new(
                at("files", path, "content_base64"),
                "The content of a file is not valid Base64",
                "Use `filebase64(\"…\")` to read a binary file, or `content` for text.",
            ))
        }
        FileSource::Secret(name) if lacks_secret(declared, name) => {
            issues.push(missing_secret(path))
        }
        _ => {}
    }
    Some(source)
}

/// Whether the app certainly has no secret called `name`. The OpenTofu state holds `secrets_wo_version` but not the
/// secrets' names. For such input this returns `false`, and the apply checks again.
pub(super) fn lacks_secret(declared: &Declared, name: &str) -> bool {
    let is_missing = match &declared.secrets {
        Given::Known(names) => !names.contains(name),
        Given::Absent => !declared.secrets_version.is_set(),
        Given::Unknown => false,
    };
    is_missing && !declared.node_secrets_version.is_set()
}
