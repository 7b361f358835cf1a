//! Recognises a compression by its first bytes, because a URL need not end in a file name.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use flate2::bufread::GzDecoder;
use lzma_rust2::XzReader;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

use super::read_up_to;

/// A file chooses the memory of its decoder. `xz -9` needs 65 MiB. The zstd decoder has a similar limit of its own.
const XZ_MEMORY_LIMIT_KIB: u32 = 256 << 10;

const BUFFER_SIZE: usize = 64 << 10;

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Passes input that isn't compressed through.
pub(super) fn decompress<'a>(input: &'a mut dyn Read) -> io::Result<Box<dyn Read + 'a>> {
    let magic = read_up_to(input, 6)?;
    let input = BufReader::with_capacity(BUFFER_SIZE, Cursor::new(magic.clone()).chain(input));
    Ok(match magic[..] {
        [0xfd, b'7', b'z', b'X', b'Z', 0] => {
            Box::new(XzReader::new_mem_limit(input, true, XZ_MEMORY_LIMIT_KIB))
        }
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => {
            Box::new(ZstdFrames {
                input,
                frame: FrameDecoder::new(),
            })
        }
        _ if magic.starts_with(&GZIP_MAGIC) => Box::new(GzipMembers(Some(GzDecoder::new(input)))),
        _ => Box::new(input),
    })
}

/// Reads all members of a gzip file. Like `gzip`, it ignores other bytes after them, such as an appended signature.
struct GzipMembers<R>(Option<GzDecoder<R>>);

impl<R: BufRead> Read for GzipMembers<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.0 {
            let length = member.read(buffer)?;
            if length > 0 || buffer.is_empty() {
                return Ok(length);
            }
            let has_next = member.get_mut().fill_buf()?.first() == GZIP_MAGIC.first();
            self.0 = self
                .0
                .take()
                .filter(|_| has_next)
                .map(|ended| GzDecoder::new(ended.into_inner()));
        }
        Ok(0)
    }
}

/// Reads all frames of a zstd file. The library's own reader ends after the first one.
struct ZstdFrames<R> {
    input: R,
    frame: FrameDecoder,
}

impl<R: BufRead> ZstdFrames<R> {
    fn begin_frame(&mut self) -> io::Result<()> {
        match self.frame.reset(&mut self.input) {
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length,
                ..
            })) => io::copy(
                &mut self.input.by_ref().take(length.into()),
                &mut io::sink(),
            )
            .map(drop),
            result => result.map_err(io::Error::other),
        }
    }
}

impl<R: BufRead> Read for ZstdFrames<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.frame.can_collect() == 0 {
            if !self.frame.is_finished() {
                self.frame
                    .decode_blocks(&mut self.input, BlockDecodingStrategy::UptoBlocks(1))
                    .map_err(io::Error::other)?;
            } else if self.input.fill_buf()?.is_empty() {
                return Ok(0);
            } else {
                self.begin_frame()?;
            }
        }
        self.frame.read(buffer)
    }
}
