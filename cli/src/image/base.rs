//! Opens the base image: the IncusOS download into which the seed is written. The file may be compressed with gzip.
//! The image is streamed and never held in memory.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::{Path, PathBuf};

use flate2::bufread::MultiGzDecoder;

use super::gpt::{self, GptError, HEAD, Layout};

const GZIP: &[u8] = b"\x1f\x8b";
/// The size of the gzip decoder's input buffer.
const INPUT_BUFFER: usize = 1 << 20;
/// How many bytes a decompressed image may exceed the disk size that its partition table states.
pub(crate) const MAX_PADDING: u64 = 16 << 20;

/// An open IncusOS image that has a seed partition.
#[derive(Debug)]
pub(crate) struct Base {
    path: PathBuf,
    file: File,
    is_packed: bool,
    pub(crate) layout: Layout,
    /// The size in bytes; `None` for a compressed image.
    pub(crate) size: Option<u64>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum BaseError {
    #[error("Opening the image {path} failed")]
    Open {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("{path} is not a file")]
    NotAFile { path: PathBuf },
    #[error("Reading the image {path} failed; it may be damaged, or its download incomplete")]
    Read {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    // The message includes the field `wrong`. Marking that field as `#[source]` would print it twice.
    #[error("The image {path} {wrong}")]
    Table { path: PathBuf, wrong: GptError },
    #[error(
        "The image {path} has {size} bytes, but its partition table says at least {expected} bytes. \
         The image is incomplete. Download it again"
    )]
    Cut {
        path: PathBuf,
        size: u64,
        expected: u64,
    },
    #[error(
        "The image {path} unpacks to more than {most} bytes, but its partition table says {expected} bytes. \
         The file isn't an IncusOS image"
    )]
    Endless {
        path: PathBuf,
        most: u64,
        expected: u64,
    },
}

impl Base {
    /// Opens an image and locates its seed partition.
    pub(crate) fn open(path: &Path) -> Result<Self, BaseError> {
        let failed = |source| BaseError::Open {
            path: path.to_owned(),
            source,
        };
        let file = File::open(path).map_err(failed)?;
        let metadata = file.metadata().map_err(failed)?;
        if !metadata.is_file() {
            let path = path.to_owned();
            return Err(BaseError::NotAFile { path });
        }
        let (is_packed, reader) = open_decompressed(&file).map_err(failed)?;
        let mut head = Vec::new();
        let read = reader.take(HEAD as u64).read_to_end(&mut head);
        read.map_err(|source| BaseError::Read {
            path: path.to_owned(),
            source,
        })?;
        let layout = gpt::read(&head).map_err(|wrong| BaseError::Table {
            path: path.to_owned(),
            wrong,
        })?;
        let base = Self {
            path: path.to_owned(),
            file,
            is_packed,
            layout,
            size: (!is_packed).then_some(metadata.len()),
        };
        base.size.map_or(Ok(()), |size| base.check_complete(size))?;
        Ok(base)
    }

    /// Returns a reader of the decompressed image, from its first byte.
    pub(crate) fn reader(&self) -> Result<Box<dyn Read + Send + '_>, BaseError> {
        match open_decompressed(&self.file) {
            Ok((_, reader)) => Ok(reader),
            Err(source) => Err(self.read_error(source)),
        }
    }

    /// Returns the file if it is not compressed.
    pub(crate) fn plain(&self) -> Option<&File> {
        (!self.is_packed).then_some(&self.file)
    }

    /// Fails if the image is truncated: its actual `size` is less than the disk size that its partition table states.
    pub(crate) fn check_complete(&self, size: u64) -> Result<(), BaseError> {
        let expected = self.layout.image_size;
        if size >= expected {
            return Ok(());
        }
        Err(BaseError::Cut {
            path: self.path.clone(),
            size,
            expected,
        })
    }

    /// Fails if decompression has produced far more bytes (`reached`) than the partition table states as the disk size.
    /// Without this limit, a small gzip file could fill the user's disk.
    pub(crate) fn check_size_limit(&self, reached: u64) -> Result<(), BaseError> {
        let expected = self.layout.image_size;
        let most = expected.saturating_add(MAX_PADDING);
        if !self.is_packed || reached <= most {
            return Ok(());
        }
        Err(BaseError::Endless {
            path: self.path.clone(),
            most,
            expected,
        })
    }

    pub(crate) fn read_error(&self, source: io::Error) -> BaseError {
        BaseError::Read {
            path: self.path.clone(),
            source,
        }
    }
}

/// Returns whether the file is compressed, and a reader of its decompressed content from the first byte.
fn open_decompressed(file: &File) -> io::Result<(bool, Box<dyn Read + Send + '_>)> {
    use std::io::Seek;
    let mut file = file;
    file.rewind()?;
    let mut reader = BufReader::with_capacity(INPUT_BUFFER, file);
    if reader.fill_buf()?.starts_with(GZIP) {
        return Ok((true, Box::new(MultiGzDecoder::new(reader))));
    }
    // Bypass the `BufReader` for a plain image. The caller reads large chunks, so buffering would only add a copy.
    let beginning = reader.buffer().to_vec();
    Ok((false, Box::new(Cursor::new(beginning).chain(file))))
}

#[cfg(test)]
pub(crate) mod tests {
    use std::fs;
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::super::gpt::tests::{head, usual};
    use super::*;

    /// The size of the full-size test image. The file is sparse.
    pub(crate) const SIZE: u64 = (2049 + 100 + 3) << 20;
    /// The layout of a small test image. It spans several copy buffers and ends in the middle of one.
    pub(crate) const SMALL: Layout = Layout {
        seed_start: (9 << 20) - 7,
        seed_size: 1 << 20,
        image_size: (21 << 20) + 512,
        sector: 512,
    };

    /// Writes a full-size sparse image that contains only a partition table.
    pub(crate) fn image(path: &Path) {
        fs::write(path, usual(512, SIZE)).expect("a file");
        let file = File::options().write(true).open(path).expect("a file");
        file.set_len(SIZE).expect("a file");
    }

    /// Writes a small sparse image with data before the seed partition, an older seed in it, and data after it.
    pub(crate) fn small_image(path: &Path) {
        use std::os::unix::fs::FileExt;
        let file = File::create(path).expect("a file");
        file.set_len(SMALL.image_size).expect("a file");
        for (at, bytes) in [
            (100, b"esp".repeat(99_999)),
            (
                SMALL.seed_start - 3,
                b"an older and longer seed".repeat(4096),
            ),
            (
                SMALL.seed_start + SMALL.seed_size,
                b"the signature".repeat(999),
            ),
            (SMALL.image_size - 512, vec![7; 512]),
        ] {
            file.write_all_at(&bytes, at).expect("a file");
        }
    }

    /// Opens a small test image with the layout [`SMALL`], without reading a partition table.
    pub(crate) fn small(path: &Path, is_packed: bool) -> Base {
        let file = File::open(path).expect("a file");
        let length = file.metadata().expect("a file").len();
        Base {
            path: path.to_owned(),
            file,
            is_packed,
            layout: SMALL,
            size: (!is_packed).then_some(length),
        }
    }

    /// Compresses an image with gzip, as the downloads are.
    pub(crate) fn pack(image: &Path, packed: &Path) {
        let file = File::create(packed).expect("a file");
        let mut encoder = GzEncoder::new(file, Compression::fast());
        let mut image = File::open(image).expect("an image");
        io::copy(&mut image, &mut encoder).expect("packed");
        encoder.finish().expect("packed").flush().expect("packed");
    }

    #[test]
    fn rejects_invalid_and_truncated_images() {
        let home = tempfile::tempdir().expect("a folder");
        let path = home.path().join("IncusOS.img");
        let mut gz = GzEncoder::new(Vec::new(), Compression::fast());
        gz.write_all(&usual(512, SIZE)).expect("packed");
        let gz = gz.finish().expect("packed");
        for (bytes, parts) in [
            (b"hello".to_vec(), ["no GPT partition table", "IncusOS.img"]),
            (
                head(512, "home", 1 << 20, 1 << 20, SIZE),
                [
                    "partition 2 is named \"home\"",
                    "1048576 bytes at byte 1048576",
                ],
            ),
            (usual(2048, SIZE), ["has 1048576 bytes", "incomplete"]),
            (
                gz[..gz.len() / 2].to_vec(),
                ["download incomplete", "IncusOS.img"],
            ),
        ] {
            fs::write(&path, bytes).expect("a file");
            let told = Base::open(&path).expect_err(parts[0]).to_string();
            assert!(parts.iter().all(|part| told.contains(part)), "{told}");
        }
        let refused = Base::open(home.path()).expect_err("a folder");
        assert!(refused.to_string().contains("is not a file"), "{refused}");
        let refused = Base::open(&home.path().join("none")).expect_err("nothing");
        assert!(refused.to_string().contains("none failed"), "{refused}");
    }

    #[test]
    fn only_an_uncompressed_image_has_a_known_size() {
        let home = tempfile::tempdir().expect("a folder");
        let path = home.path().join("IncusOS.img");
        image(&path);
        let base = Base::open(&path).expect("an image");
        assert_eq!((base.size, base.layout.image_size), (Some(SIZE), SIZE));
        assert!(base.plain().is_some());
        let mut gz = GzEncoder::new(Vec::new(), Compression::fast());
        gz.write_all(&usual(2048, SIZE)).expect("packed");
        fs::write(&path, gz.finish().expect("packed")).expect("a file");
        let base = Base::open(&path).expect("a valid partition table");
        assert_eq!((base.size, base.layout.image_size), (None, SIZE));
        assert!(base.plain().is_none());
        assert!(base.check_complete(SIZE - 1).is_err() && base.check_complete(SIZE).is_ok());
    }
}
