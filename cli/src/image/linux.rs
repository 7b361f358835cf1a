//! System calls that only Linux has: block devices, unnamed temporary files, and copies in the kernel.

use std::fs::{File, Metadata, OpenOptions};
use std::io;
use std::num::NonZeroU64;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::Path;

use rustix::fs::{
    Advice, AtFlags, CWD, OFlags, SeekFrom, copy_file_range, fadvise, linkat, major, minor, seek,
};
use rustix::io::Errno;

use super::base::Base;
use super::copy::CopyError;
use crate::progress::Progress;

/// The number of bytes that the kernel copies between two progress updates.
const COPY_CHUNK: u64 = 64 << 20;

/// The device and inode numbers of a file. They are equal for two paths of the same file.
pub(crate) type Identity = (u64, u64);

pub(crate) fn identity(path: &Path) -> io::Result<Identity> {
    path.metadata().map(|there| (there.dev(), there.ino()))
}

/// Returns the major and minor numbers if the file is a block device.
pub(crate) fn device_numbers(there: &Metadata) -> Option<(u32, u32)> {
    there
        .file_type()
        .is_block_device()
        .then(|| (major(there.rdev()), minor(there.rdev())))
}

/// Opens a device exclusively, so that nothing can mount it while it is open.
pub(crate) fn open_exclusively(path: &Path) -> io::Result<File> {
    open(path, OFlags::EXCL)
}

/// Creates a file that has no name until [`link`] gives it one.
pub(crate) fn nameless(folder: &Path) -> io::Result<File> {
    open(folder, OFlags::TMPFILE)
}

fn open(path: &Path, flags: OFlags) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).mode(0o600);
    options.custom_flags(flags.bits() as i32).open(path)
}

pub(crate) fn link(file: &File, path: &Path) -> io::Result<()> {
    let open = format!("/proc/self/fd/{}", file.as_raw_fd());
    Ok(linkat(CWD, open, CWD, path, AtFlags::SYMLINK_FOLLOW)?)
}

/// Copies a file with `copy_file_range` and skips its holes. Returns `false` if the kernel can't copy between the
/// files.
pub(crate) fn clone(
    base: &Base,
    from: &File,
    size: u64,
    to: &File,
    progress: &mut Progress,
) -> Result<bool, CopyError> {
    let mut done = 0;
    while done < size {
        let data = match seek(from, SeekFrom::Data(done)) {
            Ok(data) => data,
            // The rest of the file is a hole.
            Err(Errno::NXIO) => break,
            // The file system does not support `SEEK_DATA`.
            Err(_) => done,
        };
        let hole = seek(from, SeekFrom::Hole(data)).unwrap_or(size);
        let (mut source, mut sink) = (data, data);
        while source < hole {
            let length = (hole - source).min(COPY_CHUNK) as usize;
            match copy_file_range(from, Some(&mut source), to, Some(&mut sink), length) {
                Ok(0) => {
                    let ended = io::ErrorKind::UnexpectedEof.into();
                    return Err(base.read_error(ended).into());
                }
                Ok(_) => progress.update(source),
                // The kernel can't copy between these files, for example across file systems. The caller uses buffers
                // instead.
                Err(_) if source == 0 => return Ok(false),
                Err(error) => {
                    let source = error.into();
                    return Err(CopyError::Write { at: sink, source });
                }
            }
        }
        done = hole;
    }
    Ok(true)
}

/// Drops a synced range of a file from the page cache, so that the next read comes from the disk. Without `length`, the
/// range extends to the end of the file.
pub(crate) fn forget(file: &File, at: u64, length: Option<NonZeroU64>) {
    // If this fails, the verification reads from the page cache, which is still better than no verification.
    let _ = fadvise(file, at, length, Advice::DontNeed);
}
