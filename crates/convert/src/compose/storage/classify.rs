//! Guesses what a mount is for. A Compose file doesn't say whether `./x` is a file, a config folder, data or media.

use std::path::Path;

use super::content::{ConfigFile, Content, has_word, is_data_file, looks_like_file};
use super::parse::{Mount, Source};
use super::places::place;
use super::shares::Share;
use super::{flags, last_name};
use crate::compose::context::Context;
use crate::compose::facts::mounts::FOLDER;
use crate::compose::files::local_path;
use crate::compose::settings::clean_path;
use crate::compose::text::Text;

/// The prefix of the key of a named volume.
pub(super) const NAMED: &str = "named ";

/// The folders below `/etc` in which well-known images keep their data.
const DATA_IN_ETC: [&str; 5] = [
    "/etc/dnsmasq.d",
    "/etc/letsencrypt",
    "/etc/pihole",
    "/etc/wireguard",
    "/etc/openvpn",
];

const SYSTEM_FOLDERS: [&str; 9] = [
    "/proc",
    "/sys",
    "/run",
    "/var/run",
    "/var/log",
    "/lib",
    "/usr",
    "/etc/ssl",
    "/tmp/.X11-unix",
];

const SYSTEM_FILES: [&str; 6] = [
    "/etc/machine-id",
    "/etc/passwd",
    "/etc/group",
    "/etc/os-release",
    "/etc/hostname",
    "/etc/hosts",
];

/// The names of folders that people or other programs fill.
const MEDIA: [&str; 18] = [
    "media",
    "movies",
    "tv",
    "shows",
    "series",
    "music",
    "audiobooks",
    "podcasts",
    "books",
    "photos",
    "pictures",
    "videos",
    "downloads",
    "torrents",
    "documents",
    "share",
    "shares",
    "nas",
];

/// What a service uses a mount for.
pub(super) enum Purpose {
    DockerSocket,
    /// A single file to which the app writes its data.
    DataFile(Text),
    TimeZone,
    Device(Text),
    File(Text),
    /// A file for which `files` has no room.
    LargeFile(Text),
    ConfigFolder(Vec<ConfigFile>),
    Share(Share),
    HostFile(Text),
    HostFolder {
        source: Text,
        is_system: bool,
    },
    /// Mounts with the same key share the volume.
    Volume {
        key: String,
        name: String,
        content: Content,
    },
}

impl Purpose {
    /// Whether the app gets its own copy in `files`.
    pub(super) fn is_copy(&self) -> bool {
        matches!(self, Self::File(_) | Self::ConfigFolder(_))
    }

    /// Whether a file or a folder of the user stays on the member.
    pub(super) fn is_on_member(&self) -> bool {
        matches!(
            self,
            Self::DataFile(_)
                | Self::LargeFile(_)
                | Self::HostFolder {
                    is_system: false,
                    ..
                }
        )
    }

    /// Whether the app mounts a whole folder.
    pub(super) fn is_folder(&self) -> bool {
        matches!(self, Self::Volume { .. } | Self::HostFolder { .. })
    }

    /// Whether the source has the user's files, and not those of the host's operating system.
    pub(super) fn is_of_user(&self) -> bool {
        self.is_copy() || self.is_on_member() || matches!(self, Self::Volume { .. })
    }
}

pub(super) fn classify(mount: &Mount, context: &Context<'_>) -> Purpose {
    match &mount.source {
        Source::Anonymous(service) => Purpose::Volume {
            key: format!("anonymous {service} {}", mount.target),
            name: last_name(&mount.target).to_owned(),
            content: Content::Unknown,
        },
        Source::Named(name) => Purpose::Volume {
            key: format!(
                "{NAMED}{}",
                mount.volume.as_ref().map_or(name, |volume| &volume.name)
            ),
            name: name.clone(),
            content: Content::Unknown,
        },
        Source::Share(share) => Purpose::Share(share.clone()),
        Source::Path(path) => of_host(path, mount).unwrap_or_else(|| of_user(path, mount, context)),
    }
}

/// Recognises the parts of the host's operating system.
fn of_host(source: &Text, mount: &Mount) -> Option<Purpose> {
    let cleaned = clean_path(source);
    let path = cleaned.as_str();
    let is_docker = |path: &str| matches!(last_name(path), "docker.sock" | "podman.sock");
    let is_system = path == "/"
        || SYSTEM_FOLDERS
            .iter()
            .any(|folder| Path::new(path).starts_with(folder));
    Some(if is_docker(path) || is_docker(&mount.target) {
        Purpose::DockerSocket
    } else if matches!(mount.target.as_str(), "/etc/localtime" | "/etc/timezone") {
        Purpose::TimeZone
    } else if Path::new(path).starts_with("/dev") && path != "/dev/shm" {
        Purpose::Device(cleaned)
    } else if SYSTEM_FILES.contains(&path)
        || path.starts_with('/') && path.ends_with(".sock")
        || is_system && looks_like_file(path)
    {
        Purpose::HostFile(cleaned)
    } else if is_system || path == "/dev/shm" {
        Purpose::HostFolder {
            source: cleaned,
            is_system: true,
        }
    } else {
        return None;
    })
}

fn of_user(source: &Text, mount: &Mount, context: &Context<'_>) -> Purpose {
    let (path, target) = (clean_path(source), mount.target.as_str());
    let files = context.options.files();
    let (local, metadata) = local_path(source, context)
        .and_then(|local| {
            files
                .metadata(&local)
                .ok()
                .map(|metadata| (local, metadata))
        })
        .unzip();
    let is_file = metadata.map_or_else(
        || looks_like_file(path.as_str()) || looks_like_file(target),
        |metadata| !metadata.is_folder,
    );
    if is_file {
        return if is_data_file(target) && !mount.is_read_only {
            Purpose::DataFile(source.clone())
        } else {
            Purpose::File(source.clone())
        };
    }
    let flag = flags::stays_on_member(source, context);
    let content = match Content::of(source, local.as_deref(), mount, files) {
        Content::Config(files)
            if flag.is_none() && (mount.is_read_only || is_only_for_config(target, &files)) =>
        {
            return Purpose::ConfigFolder(files);
        }
        content => content,
    };
    let stays = flag.unwrap_or_else(|| {
        is_absolute(source) && (is_media(source, mount, context) || mount.is_read_only)
    });
    if let Some(source) = on_member(source, context).filter(|_| stays) {
        return Purpose::HostFolder {
            source,
            is_system: false,
        };
    }
    let name = Some(last_name(path.as_str()))
        .filter(|name| name.contains(char::is_alphanumeric))
        .unwrap_or(last_name(target));
    Purpose::Volume {
        key: format!("{FOLDER}{}", place(source, context)),
        name: name.to_owned(),
        content,
    }
}

/// Whether a path means the same on the member. One that begins with an unset variable is taken to.
pub(super) fn is_absolute(source: &Text) -> bool {
    !source.as_str().starts_with(['.', '~'])
}

/// Returns the path on the member. A relative one is known only for a project that Docker runs.
pub(super) fn on_member(source: &Text, context: &Context<'_>) -> Option<Text> {
    if is_absolute(source) {
        return Some(clean_path(source));
    }
    let is_known = context.options.running().is_some() && source.known().is_some();
    let place = place(source, context);
    (is_known && place.starts_with('/')).then(|| place.as_str().into())
}

/// Whether each Linux has this path, so that it ties no data to the Docker host.
pub(super) fn is_on_every_linux(path: &str) -> bool {
    ["/", "/dev/shm"]
        .iter()
        .chain(&SYSTEM_FOLDERS)
        .chain(&SYSTEM_FILES)
        .any(|known| *known == path)
        || [
            "/proc",
            "/sys",
            "/lib/modules",
            "/usr/lib/modules",
            "/run/udev",
        ]
        .iter()
        .any(|folder| Path::new(path).starts_with(folder))
}

pub(super) fn is_media(source: &Text, mount: &Mount, context: &Context<'_>) -> bool {
    has_word(&context.variables.describe_unknown(source), &MEDIA)
        || has_word(last_name(&mount.target), &MEDIA)
}

/// Whether an app is unlikely to store anything next to these files.
fn is_only_for_config(target: &str, files: &[ConfigFile]) -> bool {
    (target.starts_with("/etc/") || target.starts_with("/docker-entrypoint"))
        && !DATA_IN_ETC.contains(&target)
        && files.iter().all(|file| looks_like_file(&file.target))
}
