//! Decides whether the output may be overwritten. Does no I/O.

use std::path::PathBuf;

use super::system::Identity;
use super::target::{Device, Kind, Target};
use crate::progress::size;

/// Describes the data to be written, so that `check_target` can decide whether the `--output` path is suitable.
#[derive(Debug, Clone)]
pub(crate) struct PlannedWrite {
    /// The number of bytes that the output device must be able to hold.
    pub(crate) size: u64,
    /// True for a disk image, which needs a whole disk. False for a seed volume, which may also go into a partition.
    pub(crate) is_disk: bool,
    /// The sector size of an image; `None` for a seed volume, which works with any sector size.
    pub(crate) sector: Option<u64>,
    /// The device name that the user passed to `--yes`, such as `sdb`.
    pub(crate) confirmed: Option<String>,
    /// The input files, which the output must not overwrite.
    pub(crate) inputs: Vec<(PathBuf, Identity)>,
}

/// A reason not to write to the output.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("{path} is a folder; pass a file or a device to --output")]
    Folder { path: PathBuf },
    #[error("{path} is neither a file nor a disk")]
    Other { path: PathBuf },
    #[error(
        "{path} is the same file as {input}, which is an input of this command; choose another file for --output"
    )]
    Input { path: PathBuf, input: PathBuf },
    #[error("{device} is in use: {}. Unmount it, or choose another device", uses.join(", "))]
    Used { device: String, uses: Vec<String> },
    #[error("{device} is write-protected")]
    ReadOnly { device: String },
    #[error(
        "{device} is a partition of {disk}; an install image needs a whole disk. Use --output /dev/{disk}"
    )]
    Partition { device: String, disk: String },
    #[error("{device} is too small: it has {has} bytes, and {needs} are needed")]
    Small {
        device: String,
        has: u64,
        needs: u64,
    },
    #[error(
        "A machine can't boot from {device} with this image: the device has sectors of {has} bytes, but the image \
         needs sectors of {needs} bytes. {}",
        if *needs == 2048 {
            "The IncusOS .iso only boots from virtual drives; write the .img to a stick"
        } else {
            "Write the image to another device"
        }
    )]
    Sector {
        device: String,
        has: u64,
        needs: u64,
    },
    #[error("Everything on {device} would be lost. If this is the right device, add --yes {name}")]
    Unconfirmed { device: String, name: String },
    #[error("--yes names {given}, but --output is {device}. Nothing was written")]
    Misconfirmed { device: String, given: String },
    #[error(
        "--yes names a device, but {path} isn't one. Is it plugged in? To write a file, leave out --yes"
    )]
    NoDevice { path: PathBuf },
    #[error("The device {path} does not exist. Is it plugged in?")]
    AmongDevices { path: PathBuf },
}

/// Fails if `target` must not be overwritten.
pub(crate) fn check_target(target: &Target, intent: &PlannedWrite) -> Result<(), Refusal> {
    let path = target.path.clone();
    let is_file = matches!(target.kind, Kind::Nothing | Kind::File { .. });
    // `--yes` means that the user expects a device. If it is unplugged, don't create a regular file at its path.
    if is_file && intent.confirmed.is_some() {
        return Err(Refusal::NoDevice { path });
    }
    if is_file && target.is_among_devices {
        return Err(Refusal::AmongDevices { path });
    }
    match &target.kind {
        Kind::Nothing => Ok(()),
        Kind::Folder => Err(Refusal::Folder { path }),
        Kind::Other => Err(Refusal::Other { path }),
        Kind::File { identity } => {
            let input = intent.inputs.iter().find(|(_, input)| input == identity);
            input.map_or(Ok(()), |(input, _)| {
                let input = input.clone();
                Err(Refusal::Input { path, input })
            })
        }
        Kind::Device(device) => check_device(device, intent),
    }
}

fn check_device(device: &Device, intent: &PlannedWrite) -> Result<(), Refusal> {
    let name = device.name.clone();
    let shown = describe_device(device);
    if !device.uses.is_empty() {
        let uses = device.uses.clone();
        return Err(Refusal::Used {
            device: shown,
            uses,
        });
    }
    if device.is_read_only {
        return Err(Refusal::ReadOnly { device: shown });
    }
    if let Some(disk) = device.part_of.clone().filter(|_| intent.is_disk) {
        return Err(Refusal::Partition {
            device: shown,
            disk,
        });
    }
    if device.size < intent.size {
        return Err(Refusal::Small {
            device: shown,
            has: device.size,
            needs: intent.size,
        });
    }
    if let (Some(has), Some(needs)) = (device.sector, intent.sector)
        && has != needs
    {
        return Err(Refusal::Sector {
            device: shown,
            has,
            needs,
        });
    }
    match &intent.confirmed {
        None => Err(Refusal::Unconfirmed {
            device: shown,
            name,
        }),
        // Accept both `sdb` and `/dev/sdb`.
        Some(given) if *given == name || *given == format!("/dev/{name}") => Ok(()),
        Some(given) => Err(Refusal::Misconfirmed {
            device: shown,
            given: given.clone(),
        }),
    }
}

/// Whether an opened file is `device`. `opened` is the file's major and minor number, or `None` for a non-block file.
pub(crate) fn is_same_device(device: &Device, opened: Option<(u32, u32)>) -> bool {
    opened == Some(device.rdev)
}

/// Describes a device by path, model and size.
fn describe_device(device: &Device) -> String {
    let model = device.model.as_deref().unwrap_or("unknown model");
    format!("/dev/{} ({model}, {})", device.name, size(device.size))
}

#[cfg(test)]
mod tests {
    use super::super::target::tests::stick;
    use super::*;

    fn intent() -> PlannedWrite {
        PlannedWrite {
            size: 3 << 30,
            is_disk: true,
            sector: Some(512),
            confirmed: Some("sdb".into()),
            inputs: vec![("IncusOS.img".into(), (1, 2)), ("seed.tar".into(), (1, 3))],
        }
    }

    fn refusal_message(kind: Kind, intent: &PlannedWrite) -> String {
        refusal_message_at(kind, false, intent)
    }

    fn refusal_message_at(kind: Kind, is_among_devices: bool, intent: &PlannedWrite) -> String {
        let target = Target {
            path: "out".into(),
            kind,
            is_among_devices,
        };
        let refused = check_target(&target, intent);
        refused.map_or_else(|refusal| refusal.to_string(), |()| String::new())
    }

    #[test]
    fn files_and_confirmed_sticks_are_written() {
        let mut to_a_file = intent();
        to_a_file.confirmed = None;
        for (kind, intent) in [
            (Kind::Nothing, &to_a_file),
            (Kind::File { identity: (1, 9) }, &to_a_file),
            (Kind::File { identity: (2, 2) }, &to_a_file),
            (Kind::Device(stick()), &intent()),
        ] {
            assert_eq!(refusal_message(kind, intent), "");
        }
        assert_eq!(
            refusal_message_at(Kind::Device(stick()), true, &intent()),
            ""
        );
        let mut by_path = intent();
        by_path.confirmed = Some("/dev/sdb".into());
        assert_eq!(refusal_message(Kind::Device(stick()), &by_path), "");
    }

    /// The `.iso` of IncusOS is not a hybrid image, so it would not boot from a USB stick.
    #[test]
    fn an_iso_is_not_written_to_a_stick() {
        let mut iso = intent();
        iso.sector = Some(2048);
        assert!(refusal_message(Kind::Device(stick()), &iso).contains("write the .img to a stick"));
        assert_eq!(
            refusal_message(
                Kind::Nothing,
                &PlannedWrite {
                    confirmed: None,
                    ..iso.clone()
                }
            ),
            ""
        );
        let mut drive = stick();
        drive.sector = Some(2048);
        assert_eq!(refusal_message(Kind::Device(drive), &iso), "");
    }

    /// With the USB stick unplugged, `--output /dev/sdb` must not create a regular file, for an image or a seed volume.
    #[test]
    fn a_device_that_is_missing_is_not_replaced_by_a_file() {
        let (mut confirmed, mut unconfirmed) = (intent(), intent());
        unconfirmed.confirmed = None;
        for is_disk in [true, false] {
            (confirmed.is_disk, unconfirmed.is_disk) = (is_disk, is_disk);
            for kind in [Kind::Nothing, Kind::File { identity: (1, 9) }] {
                for (is_among_devices, intent, part) in [
                    (false, &confirmed, "--yes names a device, but out isn't one"),
                    (true, &confirmed, "--yes names a device, but out isn't one"),
                    (true, &unconfirmed, "The device out does not exist"),
                ] {
                    let told = refusal_message_at(kind.clone(), is_among_devices, intent);
                    assert!(told.contains(part), "{told:?}");
                }
            }
        }
    }

    #[test]
    fn only_the_checked_device_is_accepted_after_opening() {
        assert!(is_same_device(&stick(), Some((8, 16))));
        assert!(!is_same_device(&stick(), Some((8, 17))));
        assert!(!is_same_device(&stick(), None));
    }

    #[test]
    fn rejects_folders_special_files_and_inputs_as_output() {
        let mut intent = intent();
        intent.confirmed = None;
        for (kind, part) in [
            (Kind::Folder, "out is a folder"),
            (Kind::Other, "neither a file nor a disk"),
            (
                Kind::File { identity: (1, 2) },
                "out is the same file as IncusOS.img, which is an input",
            ),
            (
                Kind::File { identity: (1, 3) },
                "out is the same file as seed.tar, which is an input",
            ),
        ] {
            let told = refusal_message(kind, &intent);
            assert!(told.contains(part), "{told}");
        }
    }

    /// An unsuitable device is refused even with `--yes`. This protects the disk of the running system.
    #[test]
    fn a_device_that_is_used_too_small_or_no_disk_is_refused() {
        let device = |change: fn(&mut Device)| {
            let mut device = stick();
            change(&mut device);
            Kind::Device(device)
        };
        for (kind, part) in [
            (
                device(|device| device.uses = vec!["sdb1 is mounted on /".into()]),
                "/dev/sdb (Cruzer, 8.0 GiB) is in use: sdb1 is mounted on /. Unmount",
            ),
            (
                device(|device| device.is_read_only = true),
                "write-protected",
            ),
            (
                device(|device| device.part_of = Some("sdx".into())),
                "--output /dev/sdx",
            ),
            (
                device(|device| device.size = (3 << 30) - 1),
                "has 3221225471 bytes, and 3221225472 are needed",
            ),
        ] {
            let told = refusal_message(kind, &intent());
            assert!(told.contains(part), "{told}");
        }
        assert_eq!(
            refusal_message(device(|device| device.size = 3 << 30), &intent()),
            ""
        );
    }

    #[test]
    fn a_device_is_written_only_if_its_name_is_repeated() {
        let mut intent = intent();
        for (confirmed, part) in [
            (
                None,
                "Everything on /dev/sdb (Cruzer, 8.0 GiB) would be lost. If this is the right device, add --yes sdb",
            ),
            (Some("sda"), "--yes names sda, but --output is /dev/sdb"),
            (Some("sdb1"), "--yes names sdb1"),
            (Some(""), "Nothing was written"),
        ] {
            intent.confirmed = confirmed.map(str::to_owned);
            let told = refusal_message(Kind::Device(stick()), &intent);
            assert!(told.contains(part), "{told}");
        }
    }

    /// IncusOS finds a seed volume by its label, also in a partition.
    #[test]
    fn a_volume_may_go_into_a_partition() {
        let mut intent = intent();
        intent.is_disk = false;
        let mut device = stick();
        device.part_of = Some("sdx".into());
        assert_eq!(refusal_message(Kind::Device(device), &intent), "");
    }
}
