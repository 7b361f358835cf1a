//! Looks into a mounted folder, and tells config files from data.

use std::path::Path;

use domain_spec::app::file::{MAX_FILE_BYTES, MAX_FILES};

use super::last_name;
use super::parse::Mount;
use crate::compose::files::can_convert;
use crate::compose::text::Text;
use crate::input::{Files, Metadata};

const CONFIG_EXTENSIONS: [&str; 24] = [
    "cfg",
    "cnf",
    "conf",
    "crt",
    "css",
    "env",
    "hcl",
    "html",
    "ini",
    "js",
    "json",
    "key",
    "pem",
    "php",
    "properties",
    "py",
    "sh",
    "sql",
    "template",
    "toml",
    "txt",
    "xml",
    "yaml",
    "yml",
];

const DATA_EXTENSIONS: [&str; 4] = ["db", "sqlite", "sqlite3", "log"];

/// The words in the names of folders that the user fills.
const CONFIG_WORDS: [&str; 12] = [
    "cfg",
    "conf",
    "config",
    "configs",
    "configuration",
    "etc",
    "htdocs",
    "html",
    "settings",
    "site",
    "static",
    "www",
];

/// The words in the names of folders that the app fills.
const DATA_WORDS: [&str; 10] = [
    "backup", "backups", "cache", "data", "database", "db", "logs", "state", "storage", "uploads",
];

/// What the source of a mount holds.
pub(super) enum Content {
    /// The converter sees no files there.
    Unknown,
    Config(Vec<ConfigFile>),
    /// Files that the user must copy.
    LeftBehind,
    /// Another mount of the same volume reports the files.
    OfOtherMount,
}

pub(super) struct ConfigFile {
    pub(super) source: Text,
    pub(super) target: String,
    pub(super) metadata: Metadata,
}

impl Content {
    /// `local` is the folder on the machine of `host`, if it exists.
    pub(super) fn of(source: &Text, local: Option<&Path>, mount: &Mount, host: &dyn Files) -> Self {
        let names = [source.as_str().trim_end_matches('/'), &mount.target].map(last_name);
        let is_named = |words| names.iter().any(|name| has_word(name, words));
        let Some(local) = local else {
            return if is_named(&CONFIG_WORDS) {
                Self::LeftBehind
            } else {
                Self::Unknown
            };
        };
        let is_config = |path: &str| {
            let fits = is_named(&CONFIG_WORDS) || looks_like_file(path) && !is_named(&DATA_WORDS);
            let is_data = is_data_file(path)
                || path
                    .rsplit_once('/')
                    .is_some_and(|(folder, _)| has_word(folder, &DATA_WORDS));
            mount.is_read_only || fits && !is_data && can_convert(host, &local.join(path))
        };
        match list(host, local) {
            Some(files) if files.is_empty() => Self::Unknown,
            Some(files)
                if source.as_str().starts_with('.')
                    && files.iter().all(|(path, _)| is_config(path)) =>
            {
                let files = files.into_iter().map(|(path, metadata)| ConfigFile {
                    source: Text::join([source, &path.as_str().into()], "/"),
                    target: format!("{}/{path}", mount.target),
                    metadata,
                });
                Self::Config(files.collect())
            }
            _ => Self::LeftBehind,
        }
    }
}

impl ConfigFile {
    /// Returns the owner that the file has under Docker, unless that is root.
    pub(super) fn owner(&self) -> Option<String> {
        let Metadata { uid, gid, .. } = self.metadata;
        (uid != 0).then(|| format!("{uid}:{gid}"))
    }
}

/// Whether the paths alone say that a folder has config files.
pub(super) fn is_named_config(source: &Text, mount: &Mount) -> bool {
    has_word(
        last_name(source.as_str().trim_end_matches('/')),
        &CONFIG_WORDS,
    ) || has_word(&mount.target, &CONFIG_WORDS)
        || mount.target.starts_with("/docker-entrypoint")
}

pub(super) fn has_word(text: &str, words: &[&str]) -> bool {
    text.to_lowercase()
        .split(|letter: char| !letter.is_alphanumeric())
        .any(|word| words.contains(&word))
}

pub(super) fn is_data_file(path: &str) -> bool {
    has_extension(path, &DATA_EXTENSIONS) || last_name(path) == "acme.json"
}

pub(super) fn looks_like_file(path: &str) -> bool {
    has_extension(path, &CONFIG_EXTENSIONS)
        || has_extension(path, &DATA_EXTENSIONS)
        || last_name(path) == "Caddyfile"
}

fn has_extension(path: &str, extensions: &[&str]) -> bool {
    last_name(path)
        .rsplit_once('.')
        .is_some_and(|(_, extension)| extensions.contains(&extension))
}

/// Lists the files of a folder and its subfolders, unless it has more than an app can have.
fn list(host: &dyn Files, root: &Path) -> Option<Vec<(String, Metadata)>> {
    let (mut files, mut folders) = (Vec::new(), vec![String::new()]);
    let (mut entries, mut bytes) = (0, 0);
    while let Some(folder) = folders.pop() {
        let names = host.list(&root.join(&folder)).ok()?;
        entries += names.len();
        if entries > MAX_FILES {
            return None;
        }
        for name in names {
            let path = format!("{folder}{}", name.to_str()?);
            let metadata = host.metadata(&root.join(&path)).ok()?;
            if metadata.is_folder {
                folders.push(format!("{path}/"));
            } else if !path.ends_with(".gitkeep") && !path.ends_with(".gitignore") {
                bytes += metadata.size;
                files.push(metadata.is_file.then_some((path, metadata))?);
            }
            if bytes > MAX_FILE_BYTES as u64 {
                return None;
            }
        }
    }
    files.sort_by(|(one, _), (other, _)| one.cmp(other));
    Some(files)
}
