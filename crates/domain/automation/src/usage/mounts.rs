//! Parses a container's mount table, which shows facts about the storage pools that Incus doesn't report.

pub const TABLE: &str = "/proc/1/mountinfo";

/// The file systems of pools.
const POOL_TYPES: [&str; 4] = ["btrfs", "ext4", "xfs", "zfs"];

/// The mount options that the kernel sets on a file system after a disk error.
const FAILED_OPTIONS: [&str; 3] = ["ro", "emergency_ro", "shutdown"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mount<'a> {
    /// The mounted folder, within its file system.
    root: &'a str,
    pub path: &'a str,
    source: &'a str,
    /// The options of the whole file system. A disk with `readonly` doesn't change them.
    options: &'a str,
}

/// Returns the mounts that may belong to a pool.
pub fn parse(table: &str) -> impl Iterator<Item = Mount<'_>> {
    table.lines().filter_map(|line| {
        let (mount, file_system) = line.split_once(" - ")?;
        let (mut mount, mut file_system) = (mount.split(' '), file_system.split(' '));
        file_system
            .next()
            .filter(|kind| POOL_TYPES.contains(kind))?;
        Some(Mount {
            root: mount.nth(3)?,
            path: mount.next()?,
            source: file_system.next()?,
            options: file_system.next()?,
        })
    })
}

impl<'a> Mount<'a> {
    pub fn has_failed(self) -> bool {
        self.options
            .split(',')
            .any(|one| FAILED_OPTIONS.contains(&one))
    }

    /// Returns the last part of the block device's path.
    pub fn device(self) -> &'a str {
        self.source.rsplit('/').next().unwrap_or_default()
    }

    /// Returns the id of the btrfs subvolume, if this mount shows the custom volume `name` or a folder of it.
    pub fn subvolume_of(self, name: &str) -> Option<u64> {
        let (_, below) = self.root.split_once("/custom/")?;
        let (_project, volume) = below.split('/').next()?.split_once('_')?;
        let id = self
            .options
            .split(',')
            .find_map(|one| one.strip_prefix("subvolid="));
        id.filter(|_| volume == name)?.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOUNTS: &str = "\
1 0 0:50 /containers/db-g0/rootfs / rw,relatime shared:1 - btrfs /dev/loop1 ro,subvolid=258
2 1 0:51 / /dev/incus ro,relatime - tmpfs tmpfs ro,size=100k
3 1 0:52 /custom/default_db-data/sub /data ro,relatime - btrfs /dev/sdb rw,subvolid=260
4 1 8:1 /pool/custom/default_files /files rw - ext4 /dev/sda1 rw,errors=remount-ro";

    #[test]
    fn only_a_read_only_file_system_of_a_pool_has_failed() {
        let failed = parse(MOUNTS).filter(|one| one.has_failed());
        assert_eq!(Vec::from_iter(failed.map(|one| one.path)), ["/"]);
    }

    #[test]
    fn a_volume_is_found_by_its_whole_name() {
        let find =
            |name| parse(MOUNTS).find_map(|one| Some((one.device(), one.subvolume_of(name)?)));
        assert_eq!(
            ["db-data", "data", "files"].map(find),
            [Some(("sdb", 260)), None, None]
        );
    }
}
