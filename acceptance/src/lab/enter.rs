//! Builds commands that run a daemon or another program in a lab's namespaces and root file system. Each program gets
//! its own mount namespace, so that no mount outlives it.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::record::Host;
use super::version::{INCUSD, Incus};

/// The first script. It saves the host's cgroup mounts, and enters the network namespace while the host's `/run` is
/// still visible. Its arguments are the namespace, an empty folder, and the other arguments of [`INSIDE`].
const OUTSIDE: &str = r#"
mount --make-rprivate /
mkdir -p "$2"
mount --rbind /sys/fs/cgroup "$2"
namespace=$1
shift
exec nsenter --net="/run/netns/$namespace" sh -ec "$INSIDE" sh "$@"
"#;

/// The second script. It mounts a `/sys` with the namespace's NICs and the host's cgroups. Its arguments are the empty
/// folder, a root file system or "", the lab's folder, and the command.
///
/// Labs share the root file system, so the script puts a tmpfs overlay on it. The lab's folder keeps its path. The
/// script uses `pivot_root`, because the kernel refuses the containers' user namespaces in a chroot.
const INSIDE: &str = r#"
unset INSIDE
mount -t sysfs sysfs /sys
mount --move "$1" /sys/fs/cgroup
if [ -n "$2" ]; then
    mount -t tmpfs tmpfs "$1"
    mkdir "$1/upper" "$1/work" "$1/root"
    mount -t overlay -o "lowerdir=$2,upperdir=$1/upper,workdir=$1/work" overlay "$1/root"
    for shared in dev proc sys; do
        mount --rbind "/$shared" "$1/root/$shared"
    done
    mkdir -p "$1/root$3"
    mount --bind "$3" "$1/root$3"
    # Resolve the names of public registries to the lab's mirror.
    cp "$3/public/hosts" "$1/root/etc/hosts"
    cp "$3/public/ca.crt" "$1/root/etc/ssl/certs/lab.crt"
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
    command
}

/// Returns a command prefix that enters the namespace of `place`. Append the program to run. Without `tree`, the
/// program uses the host's root file system.
pub(super) fn enter(place: &Host, tree: Option<PathBuf>) -> Command {
    let lab = place.directory.parent().unwrap_or(Path::new("/"));
    let mut command = Command::new("unshare");
    command
        .args(["-m", "sh", "-ec", OUTSIDE, "sh", &place.namespace])
        .arg(place.directory.with_extension("mounts"))
        .args([&*tree.unwrap_or_default(), lab])
        .env("INSIDE", INSIDE);
    command
}
