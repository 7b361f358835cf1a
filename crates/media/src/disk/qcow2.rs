//! Checks the header of a qcow2 file, and writes a raw disk as such a file in one pass.
//!
//! A qcow2 file consists of clusters. Its L1 table points to L2 tables, which point to the clusters of the disk.

use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::mem;

use super::DiskError;

pub(super) const MAGIC: &[u8] = b"QFI\xfb";

const CLUSTER_BITS: u32 = 16;
pub(super) const CLUSTER_SIZE: usize = 1 << CLUSTER_BITS;

const SECTOR_SIZE: u64 = 512;
const OFFSETS_PER_CLUSTER: usize = CLUSTER_SIZE / size_of::<u64>();
const REFCOUNTS_PER_CLUSTER: usize = CLUSTER_SIZE / size_of::<u16>();

/// The flag of a table entry whose cluster has exactly one reference.
const COPIED: u64 = 1 << 63;

/// One of the incompatible features of version 3.
const EXTERNAL_DATA_FILE: u64 = 1 << 2;

static ZEROS: [u8; CLUSTER_SIZE] = [0; CLUSTER_SIZE];

/// Refuses a file that isn't complete in itself. A member would look for the other file among its own.
pub(super) fn check_header(header: &[u8]) -> Result<(), DiskError> {
    let header = header.get(..80).ok_or(DiskError::UnknownFormat)?;
    let [
        version,
        backing_file_offset,
        encryption,
        incompatible_features,
    ] = [4..8, 8..16, 32..36, 72..80].map(|field| {
        header[field]
            .iter()
            .fold(0, |number, byte| (number << 8) | u64::from(*byte))
    });
    if !matches!(version, 2 | 3) {
        Err(DiskError::UnknownFormat)
    } else if backing_file_offset != 0 {
        Err(DiskError::BackingFile)
    } else if version == 3 && incompatible_features & EXTERNAL_DATA_FILE != 0 {
        Err(DiskError::ExternalData)
    } else if encryption != 0 {
        Err(DiskError::Encrypted)
    } else {
        Ok(())
    }
}

/// Writes version 2, and leaves out clusters of zeros. Each table follows what it points to.
pub(super) struct Writer<'a> {
    file: &'a mut File,
    /// The number of clusters in the file.
    clusters: usize,
    disk_size: u64,
    l1_table: Vec<u64>,
    l2_table: Vec<u64>,
}

impl<'a> Writer<'a> {
    pub(super) fn new(file: &'a mut File) -> io::Result<Self> {
        // The header needs the size of the disk, so it is written last.
        file.write_all(&ZEROS)?;
        Ok(Self {
            file,
            clusters: 1,
            disk_size: 0,
            l1_table: Vec::new(),
            l2_table: Vec::new(),
        })
    }

    /// Adds the next cluster of the disk. Only the last one may be short.
    pub(super) fn push(&mut self, cluster: &[u8]) -> io::Result<()> {
        if self.l2_table.len() == OFFSETS_PER_CLUSTER {
            self.end_l2_table()?;
        }
        let entry = self.append_unless_zero(cluster)?;
        self.l2_table.push(entry);
        self.disk_size += cluster.len() as u64;
        Ok(())
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        self.end_l2_table()?;
        let l1_offset = self.append(&encode(&self.l1_table))?;
        let (refcount_offset, refcount_clusters) = self.append_refcounts()?;
        let count = |number: usize| {
            u32::try_from(number)
                .map(u32::to_be_bytes)
                .map_err(io::Error::other)
        };
        let (version, no_backing_file, no_encryption) = (2_u32, [0; 12], [0; 4]);
        let header = [
            MAGIC,
            &version.to_be_bytes(),
            &no_backing_file,
            &CLUSTER_BITS.to_be_bytes(),
            &self.disk_size.next_multiple_of(SECTOR_SIZE).to_be_bytes(),
            &no_encryption,
            &count(self.l1_table.len())?,
            &l1_offset.to_be_bytes(),
            &refcount_offset.to_be_bytes(),
            &count(refcount_clusters)?,
        ]
        .concat();
        self.file.rewind()?;
        self.file.write_all(&header)
    }

    fn end_l2_table(&mut self) -> io::Result<()> {
        let table = mem::take(&mut self.l2_table);
        let entry = self.append_unless_zero(&encode(&table))?;
        self.l1_table.push(entry);
        Ok(())
    }

    /// Counts one reference for each cluster. Returns the offset of the refcount table, and its number of clusters.
    fn append_refcounts(&mut self) -> io::Result<(u64, usize)> {
        // The blocks and their table count themselves too.
        let with_blocks =
            |blocks: usize| self.clusters + blocks + blocks.div_ceil(OFFSETS_PER_CLUSTER);
        let mut blocks = 1;
        while blocks * REFCOUNTS_PER_CLUSTER < with_blocks(blocks) {
            blocks += 1;
        }
        let (total, mut table) = (with_blocks(blocks), Vec::new());
        for first in (0..total).step_by(REFCOUNTS_PER_CLUSTER) {
            let block = 1_u16
                .to_be_bytes()
                .repeat(REFCOUNTS_PER_CLUSTER.min(total - first));
            table.push(self.append(&block)?);
        }
        Ok((
            self.append(&encode(&table))?,
            blocks.div_ceil(OFFSETS_PER_CLUSTER),
        ))
    }

    /// Returns the table entry for a cluster.
    fn append_unless_zero(&mut self, cluster: &[u8]) -> io::Result<u64> {
        if ZEROS.starts_with(cluster) {
            return Ok(0);
        }
        Ok(self.append(cluster)? | COPIED)
    }

    /// Pads `bytes` to whole clusters, and returns their offset.
    fn append(&mut self, bytes: &[u8]) -> io::Result<u64> {
        let offset = (self.clusters as u64) << CLUSTER_BITS;
        let clusters = bytes.len().div_ceil(CLUSTER_SIZE);
        self.file.write_all(bytes)?;
        self.file
            .write_all(&ZEROS[..clusters * CLUSTER_SIZE - bytes.len()])?;
        self.clusters += clusters;
        Ok(offset)
    }
}

fn encode(table: &[u64]) -> Vec<u8> {
    table.iter().flat_map(|entry| entry.to_be_bytes()).collect()
}
