//! Reads a disk image from its file or its URL on a blocking thread, and checks exactly the bytes that were read.

use std::fs::File;
use std::io::{self, Cursor, Read};

use aws_lc_rs::digest;
use domain_spec::image::disk::{Algorithm, Checksum, DiskImage, Source};
use domain_spec::value::hex::hex;
use incus::image_server::{self, Download};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::error::ImportError;

const CHUNK_SIZE: usize = 256 << 10;

pub(super) struct Reader<'a> {
    input: Input<'a>,
    chunk: Cursor<Vec<u8>>,
    declared: &'a Checksum,
    hash: digest::Context,
    stop: &'a CancellationToken,
    /// Why a read has failed. A decoder would report that as a damaged file.
    failure: Option<ImportError>,
}

enum Input<'a> {
    File(File, &'a str),
    Download(Box<Download>),
}

impl<'a> Reader<'a> {
    pub(super) fn open(
        image: &'a DiskImage,
        stop: &'a CancellationToken,
    ) -> Result<Self, ImportError> {
        let input = match &image.source {
            Source::File(path) => Input::File(
                File::open(path).map_err(|cause| unreadable(path, cause))?,
                path,
            ),
            Source::Url(url) => {
                Input::Download(Box::new(wait(stop, Download::start(&url.expose()))?))
            }
        };
        let hash = digest::Context::new(match image.checksum.algorithm() {
            Algorithm::Sha256 => &digest::SHA256,
            Algorithm::Sha512 => &digest::SHA512,
        });
        Ok(Self {
            input,
            chunk: Cursor::default(),
            declared: &image.checksum,
            hash,
            stop,
            failure: None,
        })
    }

    /// Reads the rest, and compares the checksum.
    pub(super) fn verify(mut self) -> Result<(), ImportError> {
        if let Some(failure) = self.failure {
            return Err(failure);
        }
        while !self.next_chunk()?.is_empty() {}
        let found = hex(self.hash.finish().as_ref());
        if found != self.declared.digits() {
            return Err(ImportError::Checksum {
                declared: self.declared.clone(),
                found,
            });
        }
        Ok(())
    }

    /// Returns no bytes at the end.
    fn next_chunk(&mut self) -> Result<Vec<u8>, ImportError> {
        let chunk = match &mut self.input {
            Input::File(..) if self.stop.is_cancelled() => return Err(ImportError::Interrupted),
            Input::File(file, path) => {
                let mut chunk = Vec::with_capacity(CHUNK_SIZE);
                file.take(CHUNK_SIZE as u64)
                    .read_to_end(&mut chunk)
                    .map_err(|cause| unreadable(path, cause))?;
                chunk
            }
            Input::Download(download) => wait(self.stop, download.chunk())?
                .unwrap_or_default()
                .into(),
        };
        self.hash.update(&chunk);
        Ok(chunk)
    }
}

impl Read for Reader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.chunk.position() == self.chunk.get_ref().len() as u64 {
            match self.next_chunk() {
                Ok(chunk) => self.chunk = Cursor::new(chunk),
                Err(failure) => {
                    self.failure = Some(failure);
                    return Err(io::ErrorKind::Other.into());
                }
            }
        }
        self.chunk.read(buffer)
    }
}

fn wait<T>(
    stop: &CancellationToken,
    step: impl Future<Output = Result<T, image_server::Error>>,
) -> Result<T, ImportError> {
    let result = Handle::current().block_on(stop.run_until_cancelled(step));
    Ok(result.ok_or(ImportError::Interrupted)??)
}

fn unreadable(path: &str, cause: io::Error) -> ImportError {
    ImportError::File {
        path: path.to_owned(),
        cause,
    }
}
