//! Seeds that IncusOS accepts and that probably don't do what the user wants. The provider shows each as a warning.

use super::check::is_by_address;
use super::declared::{Declared, DeclaredTailscale, DeclaredUpdate};
use crate::install::machine::disk;
use crate::value::given::Given;

/// What the user should look at.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Advice {
    /// The machine has no address or no role: it comes up as a server of its own.
    PlainServer,
    /// The hub is named by an address, which is written onto the medium.
    HubByAddress,
    /// There are maintenance windows and no time zone, and IncusOS then means UTC.
    WindowsInUtc,
    /// Tailscale has no key, so the machine never joins the tailnet.
    TailscaleWithoutKey,
    /// No disk has the declared bus.
    UnknownBus,
    /// The choice may fall on a disk that is smaller than the 50 GiB that IncusOS takes.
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
            endpoint.is_some_and(|endpoint| is_by_address(endpoint)),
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

/// Or may have one, as far as it is known.
fn has_timezone(seed: &Declared) -> bool {
    match &seed.time {
        Given::Known(time) => time.timezone.is_set(),
        time => time.is_set(),
    }
}

/// IncusOS tries to join for 30 seconds at its first start, without a key in vain, and never again.
fn lacks_key(tailscale: &DeclaredTailscale) -> bool {
    tailscale.auth_key == Given::Absent
        && matches!(tailscale.enabled, Given::Absent | Given::Known(true))
}

/// IncusOS looks for the word in what `lsblk` calls the subsystems of a disk, such as `block:scsi:pci`, which SATA disks
/// have too.
fn has_unknown_bus(disk: &disk::Declared) -> bool {
    const SUBSYSTEMS: &str =
        "block:nvme:pci block:scsi:usb:pci block:virtio:pci block:mmc:mmc_host:pci:platform";
    let bus = disk.bus.known().map(|bus| bus.to_lowercase());
    bus.is_some_and(|bus| !SUBSYSTEMS.contains(&bus))
}

/// Without a bound of its own the seed has one of 50 GiB.
fn may_be_too_small(disk: &disk::Declared) -> bool {
    let bytes = disk
        .min_size
        .known()
        .and_then(|text| disk::parse_size(text));
    bytes.is_some_and(|bytes| bytes < disk::SMALLEST)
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
