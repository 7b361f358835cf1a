//! The files of the agent and the updater. None of them holds an app or one of its secrets.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use domain_devices::config::{AGENT_FOLDER, Config, REQUEST_FILE, UPDATER_FOLDER};
use domain_devices::upgrade::UpgradeRecord;

/// The agent creates this file once it has reached NATS and Podman. systemd removes it when the service stops.
pub(crate) const READY: &str = "/run/homelab-device/ready";

pub(crate) fn request() -> PathBuf {
    Path::new(AGENT_FOLDER).join(REQUEST_FILE)
}

/// The program that the agent has downloaded for its request.
pub(crate) fn download() -> PathBuf {
    Path::new(AGENT_FOLDER).join("upgrade.program")
}

pub(crate) fn network() -> PathBuf {
    Path::new(AGENT_FOLDER).join("network.json")
}

pub(crate) fn record() -> PathBuf {
    Path::new(UPDATER_FOLDER).join("record.json")
}

/// Returns a function that adds the path to an error.
pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

pub(crate) fn read_config(path: &Path) -> Result<Config, String> {
    let read = fs::read(path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    read.map_err(|error| format!("{}. Run `sudo homelabctl device install`", at(path)(error)))
}

/// Reads the password, which systemd decrypts into memory when it starts the service.
pub(crate) fn read_password() -> Result<String, String> {
    let folder = std::env::var_os("CREDENTIALS_DIRECTORY");
    let folder = folder.ok_or(
        "the agent gets its password from systemd. Run `sudo systemctl start homelab-device`",
    )?;
    let path = Path::new(&folder).join("password");
    fs::read_to_string(&path).map_err(at(&path))
}

pub(crate) fn read_record() -> Result<UpgradeRecord, String> {
    match fs::read(record()) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(UpgradeRecord::default()),
        read => read
            .and_then(|bytes| Ok(serde_json::from_slice(&bytes)?))
            .map_err(at(&record())),
    }
}

/// Keeps other processes out of a folder while the returned file is open.
pub(crate) fn lock(folder: &str) -> Result<File, String> {
    let file = File::open(folder).map_err(at(Path::new(folder)))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            Err(format!("another homelab-device is running in {folder}"))
        }
        Err(TryLockError::Error(error)) => Err(at(Path::new(folder))(error)),
    }
}

/// Replaces a file so that a power cut leaves the old or the new content.
pub(crate) fn replace(path: &Path, content: &[u8], mode: u32) -> Result<(), String> {
    let write = |new: &Path| {
        let mut file = File::create(new)?;
        file.write_all(content)?;
        file.set_permissions(fs::Permissions::from_mode(mode))?;
        file.sync_all()
    };
    replace_with(path, write)
}

/// Lets `create` make a file or a link under another name, and renames it to `path`.
pub(crate) fn replace_with(
    path: &Path,
    create: impl FnOnce(&Path) -> io::Result<()>,
) -> Result<(), String> {
    let new = path.with_added_extension("new");
    // An interrupted attempt may have left it.
    let _ = fs::remove_file(&new);
    let replaced = create(&new).and_then(|()| fs::rename(&new, path));
    replaced
        .and_then(|()| File::open(path.parent().unwrap_or(path))?.sync_all())
        .map_err(at(path))
}
