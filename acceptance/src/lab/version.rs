//! The Incus releases that a lab can run, and their locations on this machine.

use std::path::PathBuf;

use anyhow::{Result, bail};
use serde::{Deserialize, Serialize};

use crate::process::Missing;
use crate::tofu::repository;

/// The path of the daemon in Debian's package.
pub(super) const INCUSD: &str = "/usr/libexec/incus/incusd";

/// The environment variable that selects the release for labs that don't require a specific one.
const CHOICE: &str = "LAB_INCUS";

/// With this value of [`CHOICE`], each lab that would run 7.0 runs the monthly Incus with LXC 7.
const MONTHLY: &str = "monthly";

pub(super) fn is_monthly() -> bool {
    std::env::var(CHOICE).is_ok_and(|name| name == MONTHLY)
}

/// A release of Incus.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Incus {
    /// 6.0, installed on the machine itself.
    #[default]
    V6,
    /// 7.0, in its own root file system, because it can't be installed beside 6.0.
    V7,
    /// 7.0 on a member that imitates IncusOS.
    Os,
    /// 7.0 with QEMU, which runs virtual machines in software emulation.
    Vms,
}

impl Incus {
    /// Returns the release that `LAB_INCUS` names. The default is 6.0.
    pub fn chosen() -> Result<Incus> {
        Incus::named(std::env::var(CHOICE).unwrap_or_default().as_str())
    }

    fn named(name: &str) -> Result<Incus> {
        match name {
            "" | "6.0" => Ok(Incus::V6),
            "7.0" | MONTHLY => Ok(Incus::V7),
            "incusos" => Ok(Incus::Os),
            other => bail!("{CHOICE} must be incusos, monthly, 6.0 or 7.0, not {other:?}"),
        }
    }

    /// Returns the value of `LAB_INCUS` for this release.
    pub fn number(self) -> &'static str {
        match self {
            Incus::V6 => "6.0",
            Incus::V7 if is_monthly() => MONTHLY,
            Incus::V7 => "7.0",
            Incus::Os => "incusos",
            Incus::Vms => "7.0",
        }
    }

    /// Returns the root file system that contains this Incus release. `None` if the release is installed on the host.
    pub(super) fn rootfs(self) -> Option<PathBuf> {
        match self {
            Incus::V6 => None,
            Incus::Vms => Some(repository().join("target/incus-vms")),
            _ if is_monthly() => Some(repository().join("target/incus-monthly")),
            Incus::V7 | Incus::Os => Some(repository().join("target/incus-7.0")),
        }
    }

    /// Returns the path of this release's `incusd`, as seen from the host.
    pub fn daemon(self) -> PathBuf {
        self.rootfs().map_or_else(
            || PathBuf::from(INCUSD),
            |tree| tree.join(INCUSD.trim_start_matches('/')),
        )
    }

    /// Fails with [`Missing`] if this release is not installed.
    pub fn check(self) -> Result<()> {
        let daemon = self.daemon();
        if daemon.exists() {
            return Ok(());
        }
        let from = match self {
            Incus::V6 => "acceptance/prerequisites installs incus-base",
            Incus::Vms => "acceptance/vms/build makes it",
            _ if is_monthly() => "acceptance/rootfs-monthly makes it",
            Incus::V7 | Incus::Os => "acceptance/rootfs-7.0 makes it",
        };
        Err(Missing(format!("{} ({from})", daemon.display())).into())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn a_release_is_chosen_by_its_number() {
        for (name, expected) in [("", Incus::V6), ("6.0", Incus::V6), ("7.0", Incus::V7)] {
            assert_eq!(Incus::named(name).expect("a release"), expected, "{name:?}");
        }
        let error = Incus::named("7").expect_err("no such release");
        assert!(error.to_string().contains("6.0 or 7.0"), "{error}");
    }

    #[test]
    fn each_release_has_a_daemon_of_its_own() {
        assert_eq!(Incus::V6.daemon(), Path::new(INCUSD));
        assert!(
            Incus::V7
                .daemon()
                .ends_with("incus-7.0/usr/libexec/incus/incusd")
        );
    }
}
