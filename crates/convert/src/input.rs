//! Reads input files as editors save them, up to a size limit.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::OnceLock;

use crate::report::{Diagnostic, Location};

/// The size limit of one input file.
pub(crate) const MAX_BYTES: usize = 1 << 20;

/// Reads a file, or stdin for `-`. Fails with [`io::ErrorKind::FileTooLarge`] above [`MAX_BYTES`], without reading the rest.
pub(crate) fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let bytes = match File::open(path) {
        Err(_) if path == Path::new("-") => read_stdin()?,
        file => read_limited(file?)?,
    };
    if bytes.len() > MAX_BYTES {
        return Err(io::Error::new(
            io::ErrorKind::FileTooLarge,
            "it is larger than the limit of 1 MiB",
        ));
    }
    Ok(bytes)
}

fn read_limited(reader: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// A conversion reads its main file several times, so the first call keeps the input.
fn read_stdin() -> io::Result<Vec<u8>> {
    static INPUT: OnceLock<Result<Vec<u8>, io::ErrorKind>> = OnceLock::new();
    let input = INPUT.get_or_init(|| read_limited(io::stdin()).map_err(|error| error.kind()));
    Ok(input.clone()?)
}

/// Reads a text file in UTF-8 or UTF-16. Drops a byte order mark, and turns each line ending into `\n`.
pub(crate) fn read_text(path: &Path) -> Result<String, Diagnostic> {
    let file = Location::of_file(path);
    let bytes = read_bytes(path)
        .map_err(|error| Diagnostic::error(&file, format!("The file can't be read: {error}.")))?;
    let text = decode(&bytes).map_err(|line| {
        Diagnostic::error(
            &file.with_line(line),
            "The line is not valid UTF-8. Save the file as UTF-8.",
        )
    })?;
    Ok(text
        .trim_start_matches('\u{feff}')
        .replace("\r\n", "\n")
        .replace('\r', "\n"))
}

/// Decodes the text. The error is the number of the first line that can't be decoded.
fn decode(bytes: &[u8]) -> Result<String, usize> {
    let unit: fn([u8; 2]) -> u16 = match bytes {
        [0xff, 0xfe, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] => u16::from_be_bytes,
        _ => {
            let line = |end: usize| 1 + bytes[..end].iter().filter(|byte| **byte == b'\n').count();
            return str::from_utf8(bytes)
                .map(str::to_owned)
                .map_err(|error| line(error.valid_up_to()));
        }
    };
    let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
    String::from_utf16(&units).map_err(|_| 1)
}
