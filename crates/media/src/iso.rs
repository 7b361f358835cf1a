//! Writes a seed as an ISO 9660 volume labelled `SEED_DATA`, sequentially. No ISO 9660 crate is maintained well enough
//! to depend on. File names are stored twice: as Rock Ridge for Linux, and as Joliet for other systems. The layout, in
//! 2048-byte sectors:
//!
//! ```text
//! 0 … 15 empty │ 16 volume │ 17 Joliet's volume │ 18 end │ 19 … 22 path tables │ root │ Joliet's root │ files
//! ```

mod directory;
mod names;

use std::io::{self, Write};

use crate::VOLUME_LABEL;
use crate::fat::write_zeros;
use crate::pack::Files;

use directory::{Extent, Kind};

const SECTOR: u64 = 2048;
const PATH_TABLES: u64 = 19;
const ROOT: u64 = 23;
/// The length of a path table in bytes. The root directory is its only entry.
const PATH_TABLE_LENGTH: u32 = 10;
/// 1 January 1980. The date is constant so that the output is reproducible.
const DATE: &[u8; 17] = b"1980010100000000\0";

pub(crate) fn write(files: &Files, sink: &mut impl Write) -> io::Result<()> {
    // Measure the root directories first, because the file offsets depend on their size. A directory's size doesn't
    // depend on the offsets that it lists.
    let size = |kind| directory::root(kind, files, Extent::default(), 0).len() as u64;
    let plain = Extent {
        sector: ROOT,
        length: size(Kind::RockRidge),
    };
    let joliet = Extent {
        sector: ROOT + plain.length / SECTOR,
        length: size(Kind::Joliet),
    };
    let first = joliet.sector + joliet.length / SECTOR;
    let total = first + files.values().map(|text| sectors_of(text)).sum::<u64>();

    write_zeros(16 * SECTOR, sink)?;
    sink.write_all(&descriptor(Kind::RockRidge, plain, total))?;
    sink.write_all(&descriptor(Kind::Joliet, joliet, total))?;
    sink.write_all(&sector(b"\xffCD001\x01"))?;
    for root in [plain, joliet] {
        let number = root.sector as u32;
        sink.write_all(&path_table(number.to_le_bytes(), 1u16.to_le_bytes()))?;
        sink.write_all(&path_table(number.to_be_bytes(), 1u16.to_be_bytes()))?;
    }
    sink.write_all(&directory::root(Kind::RockRidge, files, plain, first))?;
    sink.write_all(&directory::root(Kind::Joliet, files, joliet, first))?;
    for text in files.values() {
        sink.write_all(text.as_bytes())?;
        write_zeros(sectors_of(text) * SECTOR - text.len() as u64, sink)?;
    }
    sink.flush()
}

fn sectors_of(text: &str) -> u64 {
    (text.len() as u64).div_ceil(SECTOR)
}

/// Pads the bytes to one sector with zeros.
fn sector(bytes: &[u8]) -> Vec<u8> {
    let mut sector = bytes.to_vec();
    sector.resize(SECTOR as usize, 0);
    sector
}

fn path_table(root: [u8; 4], parent: [u8; 2]) -> Vec<u8> {
    let mut table = vec![1, 0];
    table.extend(root);
    table.extend(parent);
    sector(&table)
}

/// Builds the primary (Rock Ridge) or the supplementary (Joliet) volume descriptor.
fn descriptor(kind: Kind, root: Extent, total: u64) -> Vec<u8> {
    let text = |text: &str, length| kind.text(text, length);
    let tables = PATH_TABLES as u32 + if kind == Kind::Joliet { 2 } else { 0 };
    let mut bytes = vec![if kind == Kind::Joliet { 2 } else { 1 }];
    bytes.extend(b"CD001\x01\0");
    bytes.extend(text("", 32));
    bytes.extend(text(VOLUME_LABEL, 32));
    bytes.extend([0; 8]);
    bytes.extend(both_32(total as u32));
    // The escape sequence for Joliet level 3, whose names are UCS-2.
    let escape: &[u8] = if kind == Kind::Joliet { b"%/E" } else { b"" };
    bytes.extend(escape);
    bytes.resize(120, 0);
    // Volume set size (1), volume sequence number (1), and block size.
    bytes.extend([both_16(1), both_16(1), both_16(SECTOR as u16)].concat());
    bytes.extend(both_32(PATH_TABLE_LENGTH));
    bytes.extend(tables.to_le_bytes());
    bytes.extend([0; 4]);
    bytes.extend((tables + 1).to_be_bytes());
    bytes.extend([0; 4]);
    bytes.extend(directory::folder(0, root, &[]));
    // Blank identifiers for volume set, publisher, preparer and application, then for three optional files.
    bytes.extend([128; 4].map(|length| text("", length)).concat());
    bytes.extend([37; 3].map(|length| text("", length)).concat());
    // The dates of creation, modification, expiration (never) and taking effect.
    for date in [DATE, DATE, b"0000000000000000\0", DATE] {
        bytes.extend(date);
    }
    bytes.push(1);
    sector(&bytes)
}

/// Encodes a number as little-endian followed by big-endian, as ISO 9660 requires.
fn both_16(number: u16) -> [u8; 4] {
    let ([a, b], [c, d]) = (number.to_le_bytes(), number.to_be_bytes());
    [a, b, c, d]
}

/// Encodes a number as little-endian followed by big-endian, as ISO 9660 requires.
fn both_32(number: u32) -> [u8; 8] {
    let ([a, b, c, d], [e, f, g, h]) = (number.to_le_bytes(), number.to_be_bytes());
    [a, b, c, d, e, f, g, h]
}

#[cfg(test)]
mod tests;
