//! Copies an image with the seed written over its seed partition, and verifies the copy.
//! One thread reads and decompresses while another writes. If possible, the kernel copies an uncompressed image itself.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::num::NonZeroU64;
use std::sync::mpsc::sync_channel;
use std::thread;

use super::base::{Base, BaseError};
use super::system::{clone, forget};
use crate::progress::Progress;

/// The size of one buffer, large enough to make the overhead of system calls and disks negligible.
const BUFFER: usize = 4 << 20;
/// The number of buffers: one being filled, one being written, and one queued in each direction.
const BUFFERS: usize = 4;
/// The shortest run of zeros that becomes a hole in a sparse file.
const HOLE: usize = 64 << 10;
/// The bytes written to a device between two syncs. Without syncs, the progress would only show the page cache filling.
const SYNC_INTERVAL_BYTES: u64 = 64 << 20;

/// The bytes of the seed and their offset in the image.
#[derive(Clone, Copy)]
pub(crate) struct Seed<'a> {
    pub(crate) at: u64,
    pub(crate) bytes: &'a [u8],
}

/// The destination of an image.
#[derive(Clone, Copy)]
pub(crate) enum Sink<'a> {
    /// An empty file. Runs of zeros are skipped.
    File(&'a File),
    /// A device with old content, so zeros must be written too.
    Device(&'a File),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum CopyError {
    #[error(transparent)]
    Base(#[from] BaseError),
    #[error("Writing at byte {at} failed")]
    Write {
        at: u64,
        #[source]
        source: io::Error,
    },
    #[error("Flushing the data to the disk failed")]
    Sync(#[source] io::Error),
    #[error("Reading back at byte {at} failed")]
    ReadBack {
        at: u64,
        #[source]
        source: io::Error,
    },
    #[error(
        "Verification failed at byte {at}: the medium is damaged, or another program wrote to it"
    )]
    Differs { at: u64 },
}

/// Copies the base image to `sink` with the seed inserted, syncs `sink`, and returns the number of bytes.
///
/// Only the new seed's bytes differ from the base image. If the base image has a longer seed, its tail remains.
pub(crate) fn write(
    base: &Base,
    seed: Seed<'_>,
    sink: Sink<'_>,
    progress: &mut Progress,
) -> Result<u64, CopyError> {
    let file = match sink {
        Sink::File(file) | Sink::Device(file) => file,
    };
    let size = match (sink, base.plain(), base.size) {
        (Sink::File(file), Some(plain), Some(size))
            if clone(base, plain, size, file, progress)? =>
        {
            write_at(file, seed.at, seed.bytes)?;
            size
        }
        _ => stream(base, seed, sink, progress)?,
    };
    if let Sink::File(file) = sink {
        // Set the file's length, because a sparse write skips trailing zeros and leaves the file too short.
        file.set_len(size)
            .map_err(|source| CopyError::Write { at: size, source })?;
    }
    file.sync_all().map_err(CopyError::Sync)?;
    base.check_complete(size)?;
    Ok(size)
}

pub(crate) fn write_at(mut file: &File, at: u64, bytes: &[u8]) -> Result<(), CopyError> {
    let written = file
        .seek(SeekFrom::Start(at))
        .and_then(|_| file.write_all(bytes));
    written.map_err(|source| CopyError::Write { at, source })
}

/// Reads in one thread and writes in another.
fn stream(
    base: &Base,
    seed: Seed<'_>,
    sink: Sink<'_>,
    progress: &mut Progress,
) -> Result<u64, CopyError> {
    let mut unsynced = 0;
    for_each_chunk(base, seed, |at, bytes| {
        match sink {
            Sink::File(file) => write_sparse(file, at, bytes)?,
            Sink::Device(file) => {
                write_at(file, at, bytes)?;
                unsynced += bytes.len() as u64;
                if unsynced >= SYNC_INTERVAL_BYTES {
                    unsynced = 0;
                    file.sync_data().map_err(CopyError::Sync)?;
                }
            }
        }
        progress.update(at + bytes.len() as u64);
        Ok(())
    })
}

/// Writes `bytes` but skips long runs of zeros, which a sparse file reads as zeros anyway.
fn write_sparse(file: &File, at: u64, bytes: &[u8]) -> Result<(), CopyError> {
    static ZEROS: [u8; HOLE] = [0; HOLE];
    let is_zero = |piece: &&[u8]| **piece == ZEROS[..piece.len()];
    let mut start = 0;
    while start < bytes.len() {
        let pieces = || bytes[start..].chunks(HOLE);
        let zeros: usize = pieces().take_while(is_zero).map(<[u8]>::len).sum();
        let data: usize = pieces()
            .skip(zeros.div_ceil(HOLE))
            .take_while(|piece| !is_zero(piece))
            .map(<[u8]>::len)
            .sum();
        let data_start = start + zeros;
        write_at(
            file,
            at + data_start as u64,
            &bytes[data_start..data_start + data],
        )?;
        start = data_start + data;
    }
    Ok(())
}

/// Reads the base image again and compares every written byte with the image and the seed.
pub(crate) fn compare_all(
    base: &Base,
    seed: Seed<'_>,
    written: &File,
    progress: &mut Progress,
) -> Result<(), CopyError> {
    forget(written, 0, None);
    let mut there = vec![0; BUFFER];
    for_each_chunk(base, seed, |at, bytes| {
        compare(written, at, bytes, &mut there)?;
        progress.update(at + bytes.len() as u64);
        Ok(())
    })?;
    Ok(())
}

/// Reads back and compares only the seed.
pub(crate) fn compare_seed(seed: Seed<'_>, written: &File) -> Result<(), CopyError> {
    forget(written, seed.at, NonZeroU64::new(seed.bytes.len() as u64));
    compare(written, seed.at, seed.bytes, &mut vec![0; seed.bytes.len()])
}

/// Compares the bytes at offset `at` with `bytes`. `buffer` must be at least as long as `bytes`.
pub(crate) fn compare(
    mut written: &File,
    at: u64,
    bytes: &[u8],
    buffer: &mut [u8],
) -> Result<(), CopyError> {
    let there = &mut buffer[..bytes.len()];
    let read = written
        .seek(SeekFrom::Start(at))
        .and_then(|_| written.read_exact(there));
    read.map_err(|source| CopyError::ReadBack { at, source })?;
    if there == bytes {
        return Ok(());
    }
    let first = there
        .iter()
        .zip(bytes)
        .position(|(there, byte)| there != byte);
    Err(CopyError::Differs {
        at: at + first.unwrap_or_default() as u64,
    })
}

/// Reads the image on another thread, overlays the seed, and calls `take` with the offset and the bytes of each chunk.
fn for_each_chunk(
    base: &Base,
    seed: Seed<'_>,
    mut take: impl FnMut(u64, &[u8]) -> Result<(), CopyError>,
) -> Result<u64, CopyError> {
    let mut reader = base.reader()?;
    let (filled, to_write) = sync_channel::<io::Result<(Vec<u8>, usize)>>(BUFFERS);
    let (written, to_fill) = sync_channel::<Vec<u8>>(BUFFERS);
    for _ in 0..BUFFERS {
        // This can't block or fail, because the channel has room for all buffers.
        let _ = written.send(vec![0; BUFFER]);
    }
    // `move` drops the channels when the closure returns, which stops a reader thread that is waiting for a buffer.
    thread::scope(move |scope| {
        scope.spawn(move || {
            let mut at = 0;
            // The loop also ends when the writing side drops its channels.
            for mut buffer in to_fill {
                let read = fill(&mut reader, &mut buffer);
                if let Ok(length) = read {
                    overlay_seed(seed, at, &mut buffer[..length]);
                    at += length as u64;
                }
                let is_last = !matches!(read, Ok(BUFFER));
                if filled.send(read.map(|length| (buffer, length))).is_err() || is_last {
                    break;
                }
            }
        });
        let mut at = 0;
        for piece in to_write {
            let (buffer, length) = piece.map_err(|error| base.read_error(error))?;
            base.check_size_limit(at + length as u64)?;
            take(at, &buffer[..length])?;
            at += length as u64;
            // Sending fails only if the reader thread has finished and needs no more buffers.
            let _ = written.send(buffer);
        }
        Ok(at)
    })
}

/// Reads until the buffer is full or the input ends. Returns the number of bytes read.
fn fill(reader: &mut dyn Read, buffer: &mut [u8]) -> io::Result<usize> {
    let mut length = 0;
    while length < buffer.len() {
        match reader.read(&mut buffer[length..]) {
            Ok(0) => break,
            Ok(read) => length += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(length)
}

/// Overwrites `piece` with the seed where the two overlap. `piece` is a chunk that starts at offset `at` of the image.
fn overlay_seed(seed: Seed<'_>, at: u64, piece: &mut [u8]) {
    let start = seed.at.max(at);
    let end = (seed.at + seed.bytes.len() as u64).min(at + piece.len() as u64);
    if start < end {
        let place = (start - at) as usize..(end - at) as usize;
        let part = (start - seed.at) as usize..(end - seed.at) as usize;
        piece[place].copy_from_slice(&seed.bytes[part]);
    }
}

#[cfg(test)]
mod tests;
