//! Builds commands that run a daemon or another program in a lab's namespaces and root file system. Each program gets
//! its own mount namespace, so that no mount outlives it.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::record::Host;
use super::version::{INCUSD, Incus, is_monthly};

/// A script that bind-mounts the host's cgroups on an empty folder, and then runs [`INSIDE`] in a network namespace.
/// Its first argument is the name of the namespace. It passes all further arguments to [`INSIDE`].
const OUTSIDE: &str = r#"
mount --make-rprivate /
mkdir -p "$2"
mount --rbind "${CGROUPS:-/sys/fs/cgroup}" "$2"
namespace=$1
shift
exec nsenter --net="/run/netns/$namespace" sh -ec "$INSIDE" sh "$@"
"#;

/// The script that [`OUTSIDE`] runs. It mounts a `/sys` with the namespace's NICs and the host's cgroups, and runs a
/// command. Arguments: the folder with the cgroup mounts, a root file system or "", the lab's folder, and the command.
///
/// Labs share the root file system, so the script puts a tmpfs overlay on it, and mounts the lab's folder at its host
/// path. The script uses `pivot_root`, because in a chroot the kernel refuses to create user namespaces for containers.
const INSIDE: &str = r#"
unset INSIDE
    [ -z "${LAB_HOSTNAME:-}" ] || hostname "$LAB_HOSTNAME"
mount -t sysfs sysfs /sys
mount --move "$1" /sys/fs/cgroup
if [ -n "$2" ]; then
    mount -t tmpfs tmpfs "$1"
    mkdir "$1/upper" "$1/work" "$1/root"
    mount -t overlay -o "lowerdir=$2,upperdir=$1/upper,workdir=$1/work" overlay "$1/root"
    for shared in dev proc sys; do
        mount --rbind "/$shared" "$1/root/$shared"
    done
    # On a real machine, udev opens this device to all users, and thus to containers.
    if [ -c /dev/net/tun ]; then
        mknod -m 666 "$1/tun" c 10 200
        mount --bind "$1/tun" "$1/root/dev/net/tun"
    fi
    mkdir -p "$1/root$3"
    mount --bind "$3" "$1/root$3"
    # Resolve the names of public registries to the lab's mirror.
    cp "$3/public/hosts" "$1/root/etc/hosts"
    cp "$3/public/ca.crt" "$1/root/etc/ssl/certs/lab.crt"
    # A member with this folder keeps its /run when only the daemon restarts.
    if [ -n "${INCUS_DIR:-}" ] && [ -d "$INCUS_DIR.run" ]; then
        mount --bind "$INCUS_DIR.run" "$1/root/run"
    fi
    # Incus takes a machine with the first folder for IncusOS, and looks for its API in the second.
    if [ -n "${INCUS_DIR:-}" ] && [ -d "$INCUS_DIR.os" ]; then
        mkdir -p "$1/root/var/lib/incus-os" "$1/root/run/incus-os"
        mount --bind "$INCUS_DIR.os" "$1/root/run/incus-os"
        printf 'NAME="IncusOS"\nID="IncusOS"\n' >"$1/root/usr/lib/os-release"
    fi
    cd "$1/root"
    pivot_root . mnt/old
    cd /
    umount -l /mnt/old
fi
# The agent looks for the socket of its member where Incus usually has it.
if [ -n "${INCUS_DIR:-}" ] && [ -d /var/lib/incus ]; then
    mount --bind "$INCUS_DIR" /var/lib/incus
fi
shift 3
exec "$@"
"#;

/// Returns the command that runs a member's daemon.
pub(super) fn daemon(place: &Host, incus: Incus) -> Command {
    let mut command = program(place, incus, INCUSD);
    command
        .args(["--group", "incus-admin", "--logfile"])
        .arg(place.directory.with_extension("log"));
    command
}

/// Returns a command that runs `program` in the environment of a member's daemon.
pub(super) fn program(place: &Host, incus: Incus, program: &str) -> Command {
    let mut command = enter(place, incus.rootfs());
    command
        .arg(program)
        .env("INCUS_DIR", &place.directory)
        .env("INCUS_SECURITY_APPARMOR", "false")
        .env("INCUS_SKIP_INSTANCE_TYPES", "true");
    // LXC 7 starts no container on a machine that has both versions of cgroups.
    let unified = Path::new("/sys/fs/cgroup/unified");
    if incus != Incus::V6 && is_monthly() && unified.exists() {
        command.env("CGROUPS", unified);
    }
    command
}

/// Returns a command that enters the network namespace of `place`. The caller appends the program to run. `tree` is the
/// program's root file system, or `None` for the host's.
pub(super) fn enter(place: &Host, tree: Option<PathBuf>) -> Command {
    let lab = place.directory.parent().unwrap_or(Path::new("/"));
    let mut command = Command::new("unshare");
    command
        .args(["-m", "-u", "sh", "-ec", OUTSIDE, "sh", &place.namespace])
        .arg(place.directory.with_extension("mounts"))
        .args([&*tree.unwrap_or_default(), lab])
        .env("INSIDE", INSIDE);
    command
}
