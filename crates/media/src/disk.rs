//! Turns a published disk image into the two files that Incus imports: a qcow2 disk and a metadata archive.
//!
//! The same input must give the same bytes in every release. They decide the image's fingerprint, by which a backup
//! finds its image on a new cluster.

mod compression;
mod qcow2;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, Read, Write as _};

use qcow2::CLUSTER_SIZE;

/// The end of the first sector of a disk with an MBR or a GPT.
const BOOT_SIGNATURE: [u8; 2] = [0x55, 0xaa];

#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    #[error("unpacking the image")]
    Read(#[source] io::Error),
    #[error("writing a temporary file")]
    Write(#[source] io::Error),
    #[error("the image is neither a qcow2 file nor a raw disk with a partition table")]
    UnknownFormat,
    #[error("the qcow2 file has a backing file")]
    BackingFile,
    #[error("the qcow2 file has an external data file")]
    ExternalData,
    #[error("the qcow2 file is encrypted")]
    Encrypted,
}

/// Writes a qcow2 or raw disk as qcow2 into the empty file `output`. The disk may be compressed with xz, gzip or zstd.
pub fn to_qcow2(input: &mut dyn Read, output: &mut File) -> Result<(), DiskError> {
    let mut disk = compression::decompress(input).map_err(DiskError::Read)?;
    let first = first_cluster(&mut disk)?;
    let whole = &mut first.as_slice().chain(disk);
    if first.starts_with(qcow2::MAGIC) {
        for_each_cluster(whole, |cluster| output.write_all(cluster))
    } else {
        let mut writer = qcow2::Writer::new(output).map_err(DiskError::Write)?;
        for_each_cluster(whole, |cluster| writer.push(cluster))?;
        writer.finish().map_err(DiskError::Write)
    }
}

/// Fails if the first bytes show that [`to_qcow2`] will refuse the input.
pub fn check_format(input: &mut dyn Read) -> Result<(), DiskError> {
    first_cluster(&mut compression::decompress(input).map_err(DiskError::Read)?).map(drop)
}

/// Reads the start of a qcow2 file or of a raw disk, and refuses anything else.
fn first_cluster(disk: &mut dyn Read) -> Result<Vec<u8>, DiskError> {
    let first = read_up_to(disk, CLUSTER_SIZE).map_err(DiskError::Read)?;
    if first.starts_with(qcow2::MAGIC) {
        qcow2::check_header(&first)?;
    } else if first.get(510..512) != Some(&BOOT_SIGNATURE) {
        return Err(DiskError::UnknownFormat);
    }
    Ok(first)
}

/// Returns a tar archive that has `yaml` as `metadata.yaml`.
pub fn metadata_archive(yaml: &str) -> io::Result<Vec<u8>> {
    let mut header = tar::Header::new_ustar();
    header.set_size(yaml.len() as u64);
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    let mut archive = tar::Builder::new(Vec::new());
    archive.append_data(&mut header, "metadata.yaml", yaml.as_bytes())?;
    archive.into_inner()
}

fn for_each_cluster(
    input: &mut dyn Read,
    mut write: impl FnMut(&[u8]) -> io::Result<()>,
) -> Result<(), DiskError> {
    loop {
        let cluster = read_up_to(input, CLUSTER_SIZE).map_err(DiskError::Read)?;
        if cluster.is_empty() {
            return Ok(());
        }
        write(&cluster).map_err(DiskError::Write)?;
    }
}

/// Returns fewer than `size` bytes only at the end of the input.
fn read_up_to(input: &mut dyn Read, size: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(size);
    input.take(size as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}
