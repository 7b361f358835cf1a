//! Finds the seed partition in an image's GPT partition table, and accepts only the layout of IncusOS.
//! The backup table at the end of the disk is neither read nor changed.

use flate2::Crc;

/// The number of bytes at the start of an image that contain the table. The first partition begins after them.
pub(crate) const HEAD: usize = 1 << 20;

/// The offset of the seed partition in every release: 1 MiB for the table and 2 GiB for the first partition. IncusOS's
/// own tools hard-code this offset, so any other offset means an unknown layout.
const SEED_START: u64 = 2_148_532_224;
/// The size of the seed partition in bytes.
const SEED_SIZE: u64 = 100 * 1024 * 1024;
const SEED_NAME: &str = "seed-data";
/// The index of the seed partition, counted from zero.
const SEED_INDEX: usize = 1;

/// The possible sector sizes: 512 bytes for the `.img`, and 2048 for the `.iso`.
const SECTORS: [usize; 2] = [512, 2048];
const MAGIC: &[u8] = b"EFI PART";
const SMALLEST_HEADER: usize = 92;
const SMALLEST_ENTRY: usize = 128;

/// The layout of an image, read from its partition table. All values are in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Layout {
    /// The offset of the seed partition.
    pub(crate) seed_start: u64,
    /// The size of the seed partition.
    pub(crate) seed_size: u64,
    /// The minimum size of the image, which ends with the backup table.
    pub(crate) image_size: u64,
    /// The image's sector size. Firmware finds the partition table only if the boot device has this sector size too.
    pub(crate) sector: u64,
}

/// A partition table without a usable seed partition. Each message continues the sentence "The image …".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum GptError {
    #[error("has no GPT partition table, so it isn't an IncusOS image")]
    NoTable,
    #[error("has a damaged partition table (its {part})")]
    Damaged { part: &'static str },
    #[error(
        "has no seed partition: partition 2 is named {name:?} and has {size} bytes at byte {start}; expected {SEED_NAME:?} with \
         {SEED_SIZE} bytes at byte {SEED_START}, as in images of IncusOS"
    )]
    NoSeedPartition { name: String, start: u64, size: u64 },
}

/// Reads the table from the first [`HEAD`] bytes of an image.
pub(crate) fn read(head: &[u8]) -> Result<Layout, GptError> {
    let has_table = |sector: &usize| head.get(*sector..).is_some_and(|at| at.starts_with(MAGIC));
    let sector = SECTORS
        .into_iter()
        .find(has_table)
        .ok_or(GptError::NoTable)?;
    let header = header(head, sector).ok_or(GptError::Damaged { part: "header" })?;
    let entries = entries(head, sector, header).ok_or(GptError::Damaged { part: "entries" })?;
    let (name, start, size) = partition(entries, sector).ok_or(GptError::Damaged {
        part: "second entry",
    })?;
    if (name.as_str(), start, size) != (SEED_NAME, SEED_START, SEED_SIZE) {
        return Err(GptError::NoSeedPartition { name, start, size });
    }
    let last = read_u64(header, 32).and_then(|last| last.checked_add(1));
    let image_size = last.and_then(|sectors| sectors.checked_mul(sector as u64));
    let image_size = image_size.filter(|size| *size > SEED_START + SEED_SIZE);
    Ok(Layout {
        seed_start: SEED_START,
        seed_size: SEED_SIZE,
        image_size: image_size.ok_or(GptError::Damaged { part: "header" })?,
        sector: sector as u64,
    })
}

/// Returns the GPT header if its checksum is valid.
fn header(head: &[u8], sector: usize) -> Option<&[u8]> {
    let whole = head.get(sector..2 * sector)?;
    let length = read_u32(whole, 12)?;
    let header = whole.get(..length).filter(|_| length >= SMALLEST_HEADER)?;
    // The checksum covers the header with the checksum field set to zero.
    let mut crc = Crc::new();
    crc.update(&header[..16]);
    crc.update(&[0; 4]);
    crc.update(&header[20..]);
    (read_u32(header, 16)? == crc.sum() as usize).then_some(header)
}

/// Returns the partition entries and the size of one entry, if their checksum is valid.
fn entries<'a>(head: &'a [u8], sector: usize, header: &[u8]) -> Option<(&'a [u8], usize)> {
    let start = usize::try_from(read_u64(header, 72)?)
        .ok()?
        .checked_mul(sector)?;
    let (count, size) = (read_u32(header, 80)?, read_u32(header, 84)?);
    let end = start.checked_add(count.checked_mul(size)?)?;
    let entries = head.get(start..end).filter(|_| size >= SMALLEST_ENTRY)?;
    let mut crc = Crc::new();
    crc.update(entries);
    (read_u32(header, 88)? == crc.sum() as usize).then_some((entries, size))
}

/// Returns the name, offset and size of the partition that should hold the seed. An unused entry has an empty name.
fn partition((entries, size): (&[u8], usize), sector: usize) -> Option<(String, u64, u64)> {
    let entry = entries.get(SEED_INDEX * size..)?.get(..SMALLEST_ENTRY)?;
    let (first, last) = (read_u64(entry, 32)?, read_u64(entry, 40)?);
    let sectors = if first == 0 && last == 0 {
        0
    } else {
        last.checked_sub(first)?.checked_add(1)?
    };
    let units = entry[56..]
        .chunks(2)
        .map(|unit| u16::from_le_bytes([unit[0], unit[1]]));
    let units: Vec<u16> = units.take_while(|unit| *unit != 0).collect();
    let bytes = |sectors: u64| sectors.checked_mul(sector as u64);
    Some((
        String::from_utf16_lossy(&units),
        bytes(first)?,
        bytes(sectors)?,
    ))
}

fn read_u64(bytes: &[u8], at: usize) -> Option<u64> {
    let bytes = bytes.get(at..at + 8)?.try_into().ok()?;
    Some(u64::from_le_bytes(bytes))
}

fn read_u32(bytes: &[u8], at: usize) -> Option<usize> {
    let bytes = bytes.get(at..at + 4)?.try_into().ok()?;
    Some(u32::from_le_bytes(bytes) as usize)
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Builds the first mebibyte of an image with the given second partition and valid checksums.
    pub(crate) fn head(sector: usize, name: &str, start: u64, size: u64, image: u64) -> Vec<u8> {
        let mut head = vec![0; HEAD];
        let mut put = |at: usize, bytes: &[u8]| head[at..at + bytes.len()].copy_from_slice(bytes);
        let sectors = |bytes: u64| bytes / sector as u64;
        let table = 2 * sector;
        // The first partition starts at 1 MiB.
        put(table + 32, &sectors(1 << 20).to_le_bytes());
        let entry = table + 128;
        put(entry, &[0xaf; 16]);
        put(entry + 32, &sectors(start).to_le_bytes());
        put(entry + 40, &(sectors(start + size) - 1).to_le_bytes());
        let name: Vec<u8> = name.encode_utf16().flat_map(u16::to_le_bytes).collect();
        put(entry + 56, &name);
        let header = sector;
        put(header, b"EFI PART\0\0\x01\0\x5c\0\0\0");
        put(header + 24, &1u64.to_le_bytes());
        put(header + 32, &(sectors(image) - 1).to_le_bytes());
        put(header + 72, &2u64.to_le_bytes());
        put(header + 80, &128u32.to_le_bytes());
        put(header + 84, &128u32.to_le_bytes());
        let sum = crc(&head[table..table + 128 * 128]);
        head[header + 88..header + 92].copy_from_slice(&sum);
        let sum = crc(&head[header..header + 92]);
        head[header + 16..header + 20].copy_from_slice(&sum);
        head
    }

    /// Builds the first mebibyte of a valid IncusOS image.
    pub(crate) fn usual(sector: usize, image: u64) -> Vec<u8> {
        head(sector, SEED_NAME, SEED_START, SEED_SIZE, image)
    }

    fn crc(bytes: &[u8]) -> [u8; 4] {
        let mut crc = Crc::new();
        crc.update(bytes);
        crc.sum().to_le_bytes()
    }

    const IMAGE: u64 = 3 << 30;

    /// The `.img` has sectors of 512 bytes, and the `.iso` has sectors of 2048 bytes.
    #[test]
    fn finds_the_seed_partition_in_img_and_iso() {
        for sector in SECTORS {
            let expected = Layout {
                seed_start: 2_148_532_224,
                seed_size: 104_857_600,
                image_size: IMAGE,
                sector: sector as u64,
            };
            assert_eq!(read(&usual(sector, IMAGE)), Ok(expected), "{sector}");
        }
    }

    #[test]
    fn another_layout_is_refused_and_shown() {
        let (start, size) = (SEED_START, SEED_SIZE);
        for (name, start, size) in [
            ("esp", start, size),
            ("SEED_DATA", start, size),
            (SEED_NAME, start + 2048, size),
            (SEED_NAME, start, size - 2048),
        ] {
            let refused = read(&head(512, name, start, size, IMAGE)).expect_err(name);
            let expected = GptError::NoSeedPartition {
                name: name.into(),
                start,
                size,
            };
            assert_eq!(refused, expected);
            let told = refused.to_string();
            for part in [name, &start.to_string(), &size.to_string(), "104857600"] {
                assert!(told.contains(part), "{told}");
            }
        }
    }

    #[test]
    fn rejects_data_without_a_gpt_header() {
        for head in [Vec::new(), vec![0; HEAD], usual(512, IMAGE).split_off(1)] {
            assert_eq!(read(&head), Err(GptError::NoTable));
        }
    }

    #[test]
    fn rejects_a_damaged_table() {
        for (at, part) in [(512 + 40, "header"), (1024 + 5000, "entries")] {
            let mut head = usual(512, IMAGE);
            head[at] ^= 1;
            assert_eq!(read(&head), Err(GptError::Damaged { part }));
        }
        let cut = &usual(512, IMAGE)[..4096];
        assert_eq!(read(cut), Err(GptError::Damaged { part: "entries" }));
        let too_small = usual(512, SEED_START);
        assert_eq!(read(&too_small), Err(GptError::Damaged { part: "header" }));
    }

    proptest! {
        #[test]
        fn the_parser_never_panics(
            numbers in proptest::collection::vec((512usize..1200, any::<u64>()), 1..6),
            is_sealed: bool,
        ) {
            let mut head = usual(512, IMAGE);
            for (at, number) in numbers {
                head[at..at + 8].copy_from_slice(&number.to_le_bytes());
            }
            if is_sealed {
                head[512..528].copy_from_slice(b"EFI PART\0\0\x01\0\x5c\0\0\0");
                head[528..532].fill(0);
                let sum = crc(&head[512..604]);
                head[528..532].copy_from_slice(&sum);
            }
            let _ = read(&head);
        }
    }
}
