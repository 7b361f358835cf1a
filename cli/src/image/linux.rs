//! System calls that only Linux has: devices, files without a name, and copies in the kernel.
//!
//! `portable.rs` has the same functions for macOS and Windows.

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

/// What the kernel copies before the progress is shown again.
const CLONED: u64 = 64 << 20;

/// Equal for two paths of the same file: its file system and its inode.
pub(crate) type Identity = (u64, u64);

pub(crate) fn identity(path: &Path) -> io::Result<Identity> {
    path.metadata().map(|there| (there.dev(), there.ino()))
}

/// The major and the minor number, if this is a block device.
pub(crate) fn device_numbers(there: &Metadata) -> Option<(u32, u32)> {
    there
        .file_type()
        .is_block_device()
        .then(|| (major(there.rdev()), minor(there.rdev())))
}

/// Opens a device so that nothing can mount it meanwhile.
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

/// Lets the kernel copy what is no hole, and says whether it can.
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
            // From here on there is only a hole.
            Err(Errno::NXIO) => break,
            // A file system that knows no holes.
            Err(_) => done,
        };
        let hole = seek(from, SeekFrom::Hole(data)).unwrap_or(size);
        let (mut source, mut sink) = (data, data);
        while source < hole {
            let length = (hole - source).min(CLONED) as usize;
            match copy_file_range(from, Some(&mut source), to, Some(&mut sink), length) {
                Ok(0) => {
                    let ended = io::ErrorKind::UnexpectedEof.into();
                    return Err(base.failed(ended).into());
                }
                Ok(_) => progress.reach(source),
                // Other file systems, or a kernel that does not copy between these two: then it is read and written.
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

/// Asks the kernel to forget what it remembers of a file that is on the disk, so that reading it back asks the disk. Without
/// a length it is all from there on.
pub(crate) fn forget(file: &File, at: u64, length: Option<NonZeroU64>) {
    // Where it does not help, the comparison is of what the kernel has; that is no reason not to make it.
    let _ = fadvise(file, at, length, Advice::DontNeed);
}
