//! Finds settings in an install seed (the files that configure IncusOS at first boot) that IncusOS accepts, but that
//! are probably unintended. The provider shows each as a warning.

use domain_spec::value::given::Given;
use domain_spec::value::size;

use super::check::wireguard::has_ip_host;
use super::declared::{Declared, DeclaredTailscale, DeclaredUpdate};
use crate::install::machine::disk;

/// A warning about a valid seed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Advice {
    /// The machine has no address or no role, so it boots as a standalone server.
    PlainServer,
    /// The hub's endpoint is an IP address. The seed can't be changed later, so the hub must keep that address.
    HubByAddress,
    /// Maintenance windows are set without a time zone, so IncusOS interprets them in UTC.
    WindowsInUtc,
    /// Tailscale has no key, so the machine never joins the tailnet.
    TailscaleWithoutKey,
    /// The declared `bus` matches no known disk subsystem.
    UnknownBus,
    /// `min_size` allows disks below the 50 GiB that IncusOS needs.
    SmallDisk,
}

pub(super) fn advice(seed: &Declared) -> Vec<Advice> {
    let endpoint = seed
        .wireguard
        .known()
        .and_then(|wireguard| wireguard.endpoint.known());
    let disk = seed.machine.install_disk.known();
    [
        (
            seed.machine.clusterable() == Some(false),
            Advice::PlainServer,
        ),
        (
            endpoint.is_some_and(|endpoint| has_ip_host(endpoint)),
            Advice::HubByAddress,
        ),
        (
            seed.update.known().is_some_and(has_windows) && !has_timezone(seed),
            Advice::WindowsInUtc,
        ),
        (
            seed.tailscale.known().is_some_and(lacks_key),
            Advice::TailscaleWithoutKey,
        ),
        (disk.is_some_and(has_unknown_bus), Advice::UnknownBus),
        (disk.is_some_and(may_be_too_small), Advice::SmallDisk),
    ]
    .into_iter()
    .filter_map(|(applies, advice)| applies.then_some(advice))
    .collect()
}

fn has_windows(update: &DeclaredUpdate) -> bool {
    let windows = update.maintenance_windows.known();
    windows.is_some_and(|windows| !windows.is_empty())
}

/// Whether a time zone is set. An unknown value counts as set.
fn has_timezone(seed: &Declared) -> bool {
    match &seed.time {
        Given::Known(time) => time.timezone.is_set(),
        time => time.is_set(),
    }
}

/// Whether Tailscale is enabled without a key. IncusOS tries to join only once, for 30 seconds at first boot.
fn lacks_key(tailscale: &DeclaredTailscale) -> bool {
    tailscale.auth_key == Given::Absent
        && matches!(tailscale.enabled, Given::Absent | Given::Known(true))
}

/// Whether `bus` can never match. IncusOS searches for it in the disk's `lsblk` subsystems, such as `block:scsi:pci`.
/// SATA disks show up as `scsi`.
fn has_unknown_bus(disk: &disk::Declared) -> bool {
    const SUBSYSTEMS: &str =
        "block:nvme:pci block:scsi:usb:pci block:virtio:pci block:mmc:mmc_host:pci:platform";
    let bus = disk.bus.known().map(|bus| bus.to_lowercase());
    bus.is_some_and(|bus| !SUBSYSTEMS.contains(&bus))
}

/// Whether `min_size` is below the IncusOS minimum. Without `min_size`, the seed uses that minimum.
fn may_be_too_small(disk: &disk::Declared) -> bool {
    let bytes = disk
        .min_size
        .known()
        .and_then(|text| size::parse_size(text));
    bytes.is_some_and(|bytes| bytes < disk::MIN_SIZE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tailscale_without_a_key_is_pointed_out() {
        let mut seed = Declared::default();
        for (auth_key, expected) in [(Given::Absent, true), (Given::Unknown, false)] {
            seed.tailscale = Given::Known(DeclaredTailscale {
                auth_key,
                ..DeclaredTailscale::default()
            });
            assert_eq!(
                advice(&seed).contains(&Advice::TailscaleWithoutKey),
                expected
            );
        }
    }

    #[test]
    fn a_bus_that_no_disk_has_is_pointed_out() {
        let mut seed = Declared::default();
        for (bus, expected) in [
            ("sata", true),
            ("pcie", true),
            ("scsi", false),
            ("nvme", false),
        ] {
            seed.machine.install_disk = Given::Known(disk::Declared {
                bus: Given::Known(bus.to_owned()),
                ..disk::Declared::default()
            });
            assert_eq!(
                advice(&seed).contains(&Advice::UnknownBus),
                expected,
                "{bus}"
            );
        }
    }
}
