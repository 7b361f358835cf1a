//! Builds the `raw.lxc` lines that mount NFS and SMB shares. The hooks run as root on the member, so their commands
//! contain no user input. They read each share from a comment line, in which all user input is escaped.

use domain_spec::app::Owner;
use domain_spec::app::secret::SecretMap;
use domain_spec::app::share::{Protocol, Share, password};
use domain_spec::hook::{Event, Hook, Script};
use domain_spec::value::hex::hex;
use sha2::{Digest as _, Sha256};

/// The start of the comment that describes a share to `Script::MOUNT_SHARES`.
const MARK: &str = "#homelab-share";

/// With `soft`, a request times out after a minute. Without it, the app could not be stopped while its NAS hangs.
/// `nosharecache` keeps the mounts of different apps from blocking each other.
const NFS_OPTIONS: &str = "soft,timeo=200,retrans=2,proto=tcp,nosharecache";

/// A failed write loses data, so a writable share times out only after ten minutes. That is the kernel's limit, and is
/// longer than a reboot of the NAS.
const WRITABLE_NFS_OPTIONS: &str = "soft,timeo=600,retrans=9,proto=tcp,nosharecache";

/// Like [`NFS_OPTIONS`]. The kernel drops a connection after three echo intervals without an answer.
const SMB_OPTIONS: &str = "soft,echo_interval=15,nosharesock,iocharset=utf8";

/// A share and its mount point in a container.
#[derive(Debug)]
pub struct ShareMount<'a> {
    pub name: &'a str,
    pub share: &'a Share,
    pub path: &'a str,
    pub is_read_only: bool,
    /// Whether to use the long NFS timeout, because a failed write would lose data. A backup doesn't need it, since a
    /// failed backup is retried.
    pub must_wait: bool,
}

/// Returns the lines of `raw.lxc` that mount the shares into `instance`.
pub fn share_hooks(
    mut mounts: Vec<ShareMount<'_>>,
    secrets: &SecretMap,
    project: &str,
    instance: &str,
) -> String {
    let id = hex(&Sha256::digest(format!("{project}/{instance}"))[..8]);
    let link = format!("/run/homelab-shares/{id}");
    // Sort by path, so that a nested share is mounted after the share that contains it.
    mounts.sort_by_key(|mount| mount.path);
    let mut lines = Vec::new();
    for mount in mounts {
        let ShareMount { name, share, .. } = mount;
        let (uid, gid) = share.owner.unwrap_or(Owner::ROOT).ids();
        let (server, versions) = (&share.server, versions(share));
        let fstab = fstab_fields(&mount, secrets);
        lines.push(format!(
            "{MARK} {name} {server} {uid} {gid} {versions} {fstab}"
        ));
        let path = crate::render::files::fstab_path(mount.path);
        lines.push(format!(
            "lxc.mount.entry = {link}/{name} {path} none bind,create=dir 0 0"
        ));
    }
    for (event, script) in [
        (Event::PreStart, Script::MOUNT_SHARES),
        (Event::PostStop, Script::UNMOUNT_SHARES),
    ] {
        lines.push(Hook::new(event).set("b", &link).run(script).to_string());
    }
    lines.join("\n")
}

/// Returns the protocol versions to try, in order. The kernel negotiates the version for SMB, but not for NFS.
fn versions(share: &Share) -> &str {
    match (share.protocol, share.version.as_deref()) {
        (Protocol::Nfs, None) => "4.2,4.1,4.0,3",
        (Protocol::Nfs, Some("4")) => "4.2,4.1,4.0",
        (Protocol::Smb, None) => "default",
        (_, Some(version)) => version,
    }
}

/// Returns a line of `/etc/fstab` without its mount point.
fn fstab_fields(mount: &ShareMount<'_>, secrets: &SecretMap) -> String {
    let share = mount.share;
    let source = escape(&share.to_string());
    let access = if mount.is_read_only { "ro" } else { "rw" };
    let (r#type, options) = match share.protocol {
        Protocol::Nfs if mount.must_wait => ("nfs", WRITABLE_NFS_OPTIONS.to_owned()),
        Protocol::Nfs => ("nfs", NFS_OPTIONS.to_owned()),
        Protocol::Smb => ("cifs", smb_options(share, secrets)),
    };
    format!("{source} {type} {access},nosuid,nodev,{options} 0 0")
}

fn smb_options(share: &Share, secrets: &SecretMap) -> String {
    // These modes apply only on the member. The SMB server still checks the account's permissions.
    let modes = match share.owner {
        Some(_) => "file_mode=0664,dir_mode=0775",
        None => "file_mode=0666,dir_mode=0777",
    };
    let inodes = if share.ignores_server_inodes {
        ",noserverino"
    } else {
        ""
    };
    let Some(login) = &share.login else {
        return format!("{SMB_OPTIONS}{inodes},{modes},sec=none");
    };
    let password = share.password_secret().and_then(|name| secrets.get(name));
    // The password comes last, because a backslash at its end would escape the next comma.
    let values = [
        ("username", Some(login.username.clone())),
        ("domain", login.domain.clone()),
        ("password", password.map(password::option_value)),
    ];
    let values = values
        .into_iter()
        .filter_map(|(key, value)| Some(format!(",{key}={}", escape(&value?))));
    format!("{SMB_OPTIONS}{inodes},{modes}{}", String::from_iter(values))
}

/// Escapes every byte except ASCII letters and digits in octal, as `/etc/fstab` allows.
fn escape(text: &str) -> String {
    let escape = |byte: u8| {
        if byte.is_ascii_alphanumeric() {
            char::from(byte).to_string()
        } else {
            format!("\\{byte:03o}")
        }
    };
    text.bytes().map(escape).collect()
}
