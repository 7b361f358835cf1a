//! Writes a seed as a FAT16 volume labelled `SEED_DATA`, without seeking. Follows Microsoft's specification of 2000.
//! FAT16 has a contiguous root directory and is large enough for any seed. The smallest volume has about 8 MiB.
//!
//! ```text
//! boot sector │ table │ table again │ root, 32 sectors │ clusters 2, 3, …
//! ```
//!
//! There is no partition table, because IncusOS also finds the label on an unpartitioned disk.

mod directory;

use std::io::{self, Write};

use crate::VOLUME_LABEL;
use crate::pack::Files;

const SECTOR: u64 = 512;
const SECTORS_PER_CLUSTER: u64 = 4;
const CLUSTER: u64 = SECTOR * SECTORS_PER_CLUSTER;
/// The number of 32-byte root directory entries. 512 is usual, and 40 files with the longest names need only 280.
const ROOT_ENTRIES: u64 = 512;
const ROOT_SECTORS: u64 = ROOT_ENTRIES * 32 / SECTOR;
/// FAT drivers treat a volume with under 4085 clusters as FAT12. Drivers disagree slightly, so add a margin of 32.
const MIN_CLUSTERS: u64 = 4085 + 32;
/// The media descriptor of a non-removable disk, stored in the boot sector and in the FAT.
const FIXED_DISK: u8 = 0xf8;
const END_OF_FILE: u16 = 0xffff;
/// The volume serial number. It is constant so that the output is reproducible.
const SERIAL: u32 = 0x5eed_da7a;

/// The size of a volume: the number of clusters, the sectors per FAT, and the total sectors.
struct Layout {
    clusters: u64,
    table: u64,
    total: u64,
}

impl Layout {
    fn of(files: &Files) -> Self {
        let used: u64 = files.values().map(|text| clusters_of(text)).sum();
        let clusters = used.max(MIN_CLUSTERS);
        // The first two FAT entries are reserved.
        let table = ((clusters + 2) * 2).div_ceil(SECTOR);
        let total = 1 + 2 * table + ROOT_SECTORS + clusters * SECTORS_PER_CLUSTER;
        Self {
            clusters,
            table,
            total,
        }
    }
}

fn clusters_of(text: &str) -> u64 {
    (text.len() as u64).div_ceil(CLUSTER)
}

pub(crate) fn write(files: &Files, sink: &mut impl Write) -> io::Result<()> {
    let layout = Layout::of(files);
    let root = directory::root(files)?;
    sink.write_all(&boot_sector(&layout))?;
    let table = table(files, &layout);
    sink.write_all(&table)?;
    sink.write_all(&table)?;
    sink.write_all(&root)?;
    let mut used = 0;
    for text in files.values() {
        sink.write_all(text.as_bytes())?;
        let end = clusters_of(text) * CLUSTER;
        write_zeros(end - text.len() as u64, sink)?;
        used += clusters_of(text);
    }
    write_zeros((layout.clusters - used) * CLUSTER, sink)?;
    sink.flush()
}

pub(crate) fn write_zeros(count: u64, sink: &mut impl Write) -> io::Result<()> {
    let some = [0; 1 << 16];
    let mut left = count;
    while left > 0 {
        let now = left.min(some.len() as u64);
        sink.write_all(&some[..now as usize])?;
        left -= now;
    }
    Ok(())
}

fn boot_sector(layout: &Layout) -> [u8; SECTOR as usize] {
    let mut sector = [0; SECTOR as usize];
    let mut put = |at: usize, bytes: &[u8]| sector[at..at + bytes.len()].copy_from_slice(bytes);
    // The boot sector must begin with a jump. The volume isn't bootable, so the jump is an endless loop.
    put(0, &[0xeb, 0xfe, 0x90]);
    put(3, b"MSWIN4.1");
    put(11, &(SECTOR as u16).to_le_bytes());
    put(13, &[SECTORS_PER_CLUSTER as u8]);
    put(14, &1u16.to_le_bytes());
    put(16, &[2]);
    put(17, &(ROOT_ENTRIES as u16).to_le_bytes());
    match u16::try_from(layout.total) {
        Ok(total) => put(19, &total.to_le_bytes()),
        Err(_) => put(32, &(layout.total as u32).to_le_bytes()),
    }
    put(21, &[FIXED_DISK]);
    put(22, &(layout.table as u16).to_le_bytes());
    // Sectors per track and heads. Modern readers ignore them, but old ones divide by them.
    put(24, &32u16.to_le_bytes());
    put(26, &64u16.to_le_bytes());
    put(36, &[0x80, 0, 0x29]);
    put(39, &SERIAL.to_le_bytes());
    put(43, &directory::label(VOLUME_LABEL));
    put(54, b"FAT16   ");
    put(510, &[0x55, 0xaa]);
    sector
}

/// Builds the file allocation table. Each file gets consecutive clusters.
fn table(files: &Files, layout: &Layout) -> Vec<u8> {
    let mut table = vec![0xff00 | u16::from(FIXED_DISK), END_OF_FILE];
    for text in files.values() {
        for left in (0..clusters_of(text)).rev() {
            let next = table.len() as u16 + 1;
            table.push(if left == 0 { END_OF_FILE } else { next });
        }
    }
    table.resize((layout.table * SECTOR / 2) as usize, 0);
    table.into_iter().flat_map(u16::to_le_bytes).collect()
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Read};

    use proptest::prelude::*;

    use super::*;
    use crate::Format;
    use crate::pack::tests::{any_files, packed, usual};

    /// Reads the volume with `fatfs`, an independent implementation.
    fn read_back(volume: Vec<u8>) -> Files {
        let options = fatfs::FsOptions::new();
        let volume = fatfs::FileSystem::new(Cursor::new(volume), options).expect("a FAT volume");
        assert_eq!(volume.fat_type(), fatfs::FatType::Fat16);
        let root = volume.root_dir();
        let read = |entry: io::Result<fatfs::DirEntry<'_, _>>| {
            let entry = entry.expect("an entry");
            let mut text = String::new();
            let mut file = entry.to_file();
            file.read_to_string(&mut text).expect("a text");
            assert_eq!(text.len() as u64, entry.len());
            (entry.file_name(), text)
        };
        root.iter().map(read).collect()
    }

    #[test]
    fn label_is_in_the_boot_sector_and_the_root_directory() {
        let bytes = packed(&usual(), Format::SeedDataImg);
        assert_eq!(&bytes[43..54], b"SEED_DATA  ", "in the boot sector");
        let table = u64::from(u16::from_le_bytes([bytes[22], bytes[23]]));
        let root = ((1 + 2 * table) * SECTOR) as usize;
        assert_eq!(&bytes[root..root + 12], b"SEED_DATA  \x08", "in the root");
        assert_eq!(&bytes[54..59], b"FAT16");
        assert_eq!(&bytes[510..512], &[0x55, 0xaa]);
        let reader = fatfs::FileSystem::new(Cursor::new(bytes), fatfs::FsOptions::new());
        let reader = reader.expect("a FAT volume");
        let in_root = reader.read_volume_label_from_root_dir().expect("readable");
        assert_eq!(reader.volume_label(), "SEED_DATA");
        assert_eq!(in_root.as_deref(), Some("SEED_DATA"));
        assert_eq!(reader.volume_id(), SERIAL);
    }

    /// IncusOS mounts the volume with Linux's FAT driver and looks for long, lower-case names.
    #[test]
    fn long_names_are_kept_as_they_are() {
        let bytes = packed(&usual(), Format::SeedDataImg);
        assert_eq!(bytes.len() as u64 % SECTOR, 0);
        assert_eq!(read_back(bytes), usual());
    }

    #[test]
    fn a_volume_is_large_enough_for_its_seed_and_not_larger() {
        let large = Files::from([("incus.json".to_owned(), "x".repeat(20 << 20))]);
        for (files, mebibytes) in [(usual(), 8), (large, 20)] {
            let bytes = packed(&files, Format::SeedDataImg);
            assert_eq!(bytes.len() >> 20, mebibytes);
            assert!(read_back(bytes) == files);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]
        #[test]
        fn packed_files_round_trip(files in any_files()) {
            prop_assert_eq!(read_back(packed(&files, Format::SeedDataImg)), files);
        }
    }
}
