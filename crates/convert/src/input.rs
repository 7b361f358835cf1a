//! Reads input files as editors save them, up to a size limit.

mod files;
mod remembered;

use std::io;
use std::path::Path;

pub(crate) use files::is_file;
pub use files::{Files, LocalFiles, Metadata};
pub(crate) use remembered::Remembered;

use crate::report::{Diagnostic, Location};

/// The size limit of one input file.
pub(crate) const MAX_BYTES: usize = 1 << 20;

/// Fails with [`io::ErrorKind::FileTooLarge`] above [`MAX_BYTES`], without reading the rest.
pub(crate) fn read_bytes(files: &dyn Files, path: &Path) -> io::Result<Vec<u8>> {
    let bytes = files.read(path, MAX_BYTES as u64 + 1)?;
    if bytes.len() > MAX_BYTES {
        return Err(io::Error::new(
            io::ErrorKind::FileTooLarge,
            "it is larger than the limit of 1 MiB",
        ));
    }
    Ok(bytes)
}

/// Reads a text file in UTF-8 or UTF-16. Drops a byte order mark, and turns each line ending into `\n`.
pub(crate) fn read_text(files: &dyn Files, path: &Path) -> Result<String, Diagnostic> {
    let file = Location::of_file(path);
    let bytes = read_bytes(files, path)
        .map_err(|error| Diagnostic::error(&file, format!("The file can't be read: {error}.")))?;
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(&bytes);
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    if has_errors {
        let valid = text
            .lines()
            .take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER));
        return Err(Diagnostic::error(
            &file.with_line(valid.count() + 1),
            "The line is not valid UTF-8. Save the file as UTF-8.",
        ));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: impl AsRef<[u8]>) -> Result<String, Diagnostic> {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, bytes).expect("a write");
        read_text(&LocalFiles, file.path())
    }

    #[test]
    fn each_encoding_and_line_ending_gives_the_same_text() {
        let saved = "\u{feff}ä\r\nb\rc";
        let utf16 = |unit: fn(u16) -> [u8; 2]| Vec::from_iter(saved.encode_utf16().flat_map(unit));
        for bytes in [
            saved.into(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            assert_eq!(read(bytes).expect("a text"), "ä\nb\nc");
        }
    }

    #[test]
    fn an_invalid_byte_is_refused_with_its_line() {
        for bytes in [&b"a\r\n\xe4\n"[..], b"\xff\xfea\0\n\0b"] {
            assert_eq!(read(bytes).expect_err("an error").location.line, Some(2));
        }
    }
}
