//! Finds out the output's file type. For a device, also reads its size and mounts from `/sys` and `/proc`.
//! The result can become stale, so the device is later opened exclusively.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::system::{self, Identity};

/// The facts about an output path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    /// The path as the user gave it.
    pub(crate) path: PathBuf,
    pub(crate) kind: Kind,
    /// Whether the path is below `/dev`.
    pub(crate) is_among_devices: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The path does not exist.
    Nothing,
    /// A regular file.
    File {
        identity: Identity,
    },
    Folder,
    Device(Device),
    /// A special file, such as a pipe, a terminal or `/dev/null`.
    Other,
}

/// A block device: a disk, a USB stick or a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Device {
    /// The kernel's name, such as `sdb`.
    pub(crate) name: String,
    /// The major and minor numbers.
    pub(crate) rdev: (u32, u32),
    pub(crate) model: Option<String>,
    /// The size in bytes.
    pub(crate) size: u64,
    /// The logical sector size in bytes, if the kernel reports it.
    pub(crate) sector: Option<u64>,
    /// The name of the parent disk, if the device is a partition.
    pub(crate) part_of: Option<String>,
    pub(crate) is_read_only: bool,
    /// The uses of the device and its partitions, such as "sdb1 is mounted on /mnt".
    pub(crate) uses: Vec<String>,
}

/// The paths of `/proc`, `/sys` and `/dev`. Tests replace them.
pub(crate) struct KernelPaths {
    pub(crate) proc: PathBuf,
    pub(crate) sys: PathBuf,
    pub(crate) dev: PathBuf,
}

impl KernelPaths {
    pub(crate) fn running() -> Self {
        Self {
            proc: "/proc".into(),
            sys: "/sys".into(),
            dev: "/dev".into(),
        }
    }
}

/// Inspects `path`, following symbolic links.
pub(crate) fn inspect(path: &Path, kernel: &KernelPaths) -> io::Result<Target> {
    let kind = match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Kind::Nothing,
        Err(error) => return Err(error),
        Ok(there) if there.is_file() => Kind::File {
            identity: system::identity(path)?,
        },
        Ok(there) if there.is_dir() => Kind::Folder,
        Ok(there) => match system::device_numbers(&there) {
            Some(numbers) => Kind::Device(device(kernel, numbers)?),
            None => Kind::Other,
        },
    };
    Ok(Target {
        path: path.to_owned(),
        kind,
        is_among_devices: is_below(path, &kernel.dev)?,
    })
}

/// Whether `path` is below the folder `top`, even if some of its parent folders don't exist.
fn is_below(path: &Path, top: &Path) -> io::Result<bool> {
    let path = std::path::absolute(path)?;
    // Resolve symlinks only in the parent folders. If `path` is a symlink, the output replaces it, not its target.
    let mut folders = path.ancestors().skip(1);
    let folder = folders.find_map(|folder| fs::canonicalize(folder).ok());
    let top = fs::canonicalize(top).unwrap_or_else(|_| top.to_owned());
    Ok(folder.is_some_and(|folder| folder.starts_with(top)))
}

/// Reads from sysfs the facts about the device with these major and minor numbers.
fn device(kernel: &KernelPaths, rdev: (u32, u32)) -> io::Result<Device> {
    let (major, minor) = rdev;
    let numbers = format!("{major}:{minor}");
    let folder = fs::canonicalize(kernel.sys.join("dev/block").join(numbers))?;
    let is_partition = folder.join("partition").exists();
    let disk = folder.parent().filter(|_| is_partition);
    // sysfs reports the size in units of 512 bytes, regardless of the device's sector size.
    let sectors: u64 = line(&folder, "size")?.parse().map_err(io::Error::other)?;
    let mut uses = uses_of(kernel, &folder)?;
    for partition in partitions(&folder)? {
        uses.extend(uses_of(kernel, &partition)?);
    }
    Ok(Device {
        name: name_of(&folder),
        rdev,
        model: line(disk.unwrap_or(&folder), "device/model").ok(),
        size: sectors * 512,
        sector: line(disk.unwrap_or(&folder), "queue/logical_block_size")
            .ok()
            .and_then(|text| text.parse().ok()),
        part_of: disk.map(name_of),
        is_read_only: line(&folder, "ro").is_ok_and(|text| text == "1"),
        uses,
    })
}

/// Lists the mounts, swap areas and holders of one device, without those of its partitions.
fn uses_of(kernel: &KernelPaths, folder: &Path) -> io::Result<Vec<String>> {
    let name = name_of(folder);
    let node = format!("/dev/{name}");
    let numbers = line(folder, "dev")?;
    let mut uses = Vec::new();
    let mounts = fs::read_to_string(kernel.proc.join("self/mountinfo"))?;
    for mount in mounts.lines() {
        let (before, behind) = mount.split_once(" - ").unwrap_or((mount, ""));
        let fields: Vec<&str> = before.split(' ').collect();
        // For btrfs, `mountinfo` shows a virtual device number, so also match the device path, such as `/dev/sdb1`.
        let is_its = fields.get(2) == Some(&numbers.as_str())
            || behind.split(' ').nth(1) == Some(node.as_str());
        if let Some(place) = fields.get(4).filter(|_| is_its) {
            uses.push(format!("{name} is mounted on {}", unescape(place)));
        }
    }
    let swaps = fs::read_to_string(kernel.proc.join("swaps")).unwrap_or_default();
    if swaps
        .lines()
        .any(|swap| swap.split_whitespace().next() == Some(node.as_str()))
    {
        uses.push(format!("{name} is used as swap"));
    }
    let holders = children(&folder.join("holders")).unwrap_or_default();
    uses.extend(
        holders
            .iter()
            .map(|holder| format!("{name} is used by {}", name_of(holder))),
    );
    Ok(uses)
}

fn partitions(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut partitions = children(folder)?;
    partitions.retain(|child| child.join("partition").exists());
    Ok(partitions)
}

fn children(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut children: Vec<PathBuf> = entries.collect::<io::Result<_>>()?;
    children.sort();
    Ok(children)
}

fn name_of(folder: &Path) -> String {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    // The kernel writes `!` for the slash in names such as `cciss/c0d0`.
    name.replace('!', "/")
}

fn line(folder: &Path, file: &str) -> io::Result<String> {
    let text = fs::read_to_string(folder.join(file))?;
    Ok(text.trim().to_owned())
}

/// Decodes a mount point from `mountinfo`, which escapes a space as `\040`.
fn unescape(place: &str) -> String {
    place.replace("\\040", " ")
}

#[cfg(test)]
pub(crate) mod tests {
    use std::os::unix::fs::{MetadataExt, symlink};

    use super::*;

    /// Builds fake `/proc` and `/sys` trees with the system disk `sda` and the USB stick `sdb`.
    fn machine() -> (tempfile::TempDir, KernelPaths) {
        let home = tempfile::tempdir().expect("a folder");
        let kernel = KernelPaths {
            proc: home.path().join("proc"),
            sys: home.path().join("sys"),
            dev: home.path().join("dev"),
        };
        let write = |path: &str, text: &str| {
            let path = home.path().join(path);
            fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
            fs::write(path, text).expect("a file");
        };
        fs::create_dir_all(kernel.sys.join("dev/block")).expect("a folder");
        for (disk, model, minor) in [("sda", "Evo 1TB", 0), ("sdb", "Cruzer", 16)] {
            let folder = format!("sys/devices/{disk}");
            write(&format!("{folder}/device/model"), &format!("{model}  \n"));
            write(&format!("{folder}/ro"), "0\n");
            let parts = (0..3).map(|part| match part {
                0 => (folder.clone(), minor),
                part => (format!("{folder}/{disk}{part}"), minor + part),
            });
            for (folder, minor) in parts {
                write(&format!("{folder}/dev"), &format!("8:{minor}\n"));
                write(&format!("{folder}/size"), "16777216\n");
                let link = kernel.sys.join(format!("dev/block/8:{minor}"));
                symlink(home.path().join(&folder), link).expect("a link");
                fs::create_dir_all(home.path().join(&folder).join("holders")).expect("a folder");
                if minor % 16 > 0 {
                    write(&format!("{folder}/partition"), "1\n");
                }
            }
        }
        write("sys/devices/sda/sda2/holders/dm-0", "");
        write(
            "proc/self/mountinfo",
            "22 1 8:1 / / rw,relatime - ext4 /dev/sda1 rw\n\
             30 22 0:44 /root /media/my\\040stick rw shared:1 - btrfs /dev/sdb2 rw\n\
             31 22 0:5 / /proc rw - proc proc rw\n",
        );
        write(
            "proc/swaps",
            "Filename Type Size Used Priority\n/dev/sdb1 partition 1 0 -2\n",
        );
        (home, kernel)
    }

    #[test]
    fn a_disk_is_used_if_any_part_of_it_is() {
        let (_home, kernel) = machine();
        let sda = device(&kernel, (8, 0)).expect("a disk");
        assert_eq!(
            (sda.name.as_str(), sda.model.as_deref()),
            ("sda", Some("Evo 1TB"))
        );
        assert_eq!((sda.size, &sda.part_of), (8 << 30, &None));
        assert_eq!(sda.rdev, (8, 0));
        assert_eq!(sda.uses, ["sda1 is mounted on /", "sda2 is used by dm-0"]);
        let sdb = device(&kernel, (8, 16)).expect("a stick");
        let uses = ["sdb1 is used as swap", "sdb2 is mounted on /media/my stick"];
        assert_eq!(sdb.uses, uses);
    }

    #[test]
    fn a_partition_reports_its_parent_disk() {
        let (_home, kernel) = machine();
        let sdb1 = device(&kernel, (8, 17)).expect("a partition");
        assert_eq!(
            (sdb1.name.as_str(), sdb1.part_of.as_deref()),
            ("sdb1", Some("sdb"))
        );
        assert_eq!(sdb1.model.as_deref(), Some("Cruzer"));
        assert_eq!(sdb1.uses, ["sdb1 is used as swap"]);
    }

    #[test]
    fn detects_write_protection() {
        let (_home, kernel) = machine();
        assert!(!device(&kernel, (8, 16)).expect("a stick").is_read_only);
        fs::write(kernel.sys.join("devices/sdb/ro"), "1\n").expect("a file");
        assert!(device(&kernel, (8, 16)).expect("a stick").is_read_only);
    }

    #[test]
    fn classifies_paths_and_follows_links() {
        let (home, kernel) = machine();
        let at = |name: &str| home.path().join(name);
        fs::write(at("file"), "").expect("a file");
        symlink(at("file"), at("link")).expect("a link");
        let kind = |path: &Path| inspect(path, &kernel).expect("a place").kind;
        let there = fs::metadata(at("file")).expect("a file");
        let identity = (there.dev(), there.ino());
        assert_eq!(kind(&at("file")), Kind::File { identity });
        assert_eq!(kind(&at("link")), Kind::File { identity });
        assert_eq!(kind(&at("none")), Kind::Nothing);
        assert_eq!(kind(home.path()), Kind::Folder);
        assert_eq!(kind(Path::new("/dev/zero")), Kind::Other);
        assert!(inspect(&at("file/none"), &kernel).is_err());
    }

    /// The check follows `..` and linked folders, and works if parent folders are missing.
    #[test]
    fn detects_paths_below_dev() {
        let (home, kernel) = machine();
        let at = |name: &str| home.path().join(name);
        fs::create_dir_all(at("dev/disk")).expect("a folder");
        fs::write(at("dev/file"), "").expect("a file");
        symlink(at("dev"), at("link")).expect("a link");
        symlink(at("dev/sdb"), at("stick")).expect("a link");
        for (name, expected) in [
            ("dev/sdb", true),
            ("dev/file", true),
            ("dev/disk/by-id/stick", true),
            ("dev/../dev/sdb", true),
            ("link/sdb", true),
            ("link/none/sdb", true),
            ("device", false),
            ("dev/../out", false),
            // `stick` is a symlink. The output would replace the symlink, not its target below `/dev`.
            ("stick", false),
        ] {
            let target = inspect(&at(name), &kernel).expect("a place");
            assert_eq!(target.is_among_devices, expected, "{name}");
        }
    }

    /// Returns an unused 8 GiB USB stick named `sdb`.
    pub(crate) fn stick() -> Device {
        Device {
            name: "sdb".into(),
            rdev: (8, 16),
            model: Some("Cruzer".into()),
            size: 8 << 30,
            sector: Some(512),
            part_of: None,
            is_read_only: false,
            uses: Vec::new(),
        }
    }
}
