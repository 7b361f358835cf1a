//! Stubs of Linux system calls for macOS and Windows, where `homelabctl` writes images to files but not to devices.
//! Without those system calls, the callers use a hidden temporary file and plain reads and writes.

use std::fs::{File, Metadata};
use std::io::{self, ErrorKind};
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};

use super::base::Base;
use super::copy::CopyError;
use crate::progress::Progress;

/// The canonical path of a file. Hard links count as different files, because replacing one doesn't affect another.
pub(crate) type Identity = PathBuf;

pub(crate) fn identity(path: &Path) -> io::Result<Identity> {
    path.canonicalize()
}

pub(crate) fn device_numbers(_: &Metadata) -> Option<(u32, u32)> {
    None
}

pub(crate) fn open_exclusively(_: &Path) -> io::Result<File> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn nameless(_: &Path) -> io::Result<File> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn link(_: &File, _: &Path) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn clone(
    _: &Base,
    _: &File,
    _: u64,
    _: &File,
    _: &mut Progress,
) -> Result<bool, CopyError> {
    Ok(false)
}

pub(crate) fn forget(_: &File, _: u64, _: Option<NonZeroU64>) {}
