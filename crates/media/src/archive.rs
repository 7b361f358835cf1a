//! Writes and reads a seed as a tar archive, the format of an install image's seed partition. IncusOS requires the
//! `ustar` magic in the first header, uses the first entry of each name, and ignores data after the end marker.

use std::io::{self, Read, Write};

use crate::pack::{Files, LARGEST_SEED, is_name};

const BLOCK: u64 = 512;

/// An error while reading a seed archive. Messages never quote file contents.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UnpackError {
    /// The archive is truncated, damaged, or encrypted for another key.
    #[error("the seed could not be read")]
    Read(#[source] io::Error),
    #[error("the seed is not a tar archive in the ustar format, which IncusOS requires")]
    NotAnArchive,
    #[error("the seed has more than {LARGEST_SEED} bytes, the size of the seed partition")]
    TooLarge,
    #[error("the seed has no files")]
    NoFiles,
    /// The entry is a directory, a link, or a file whose name IncusOS ignores.
    #[error("the seed has an entry `{name}`, which IncusOS would ignore")]
    Entry { name: String },
    /// Two entries have the same file stem. IncusOS would use only the first.
    #[error("the seed has `{name}` twice, with the same or different file extensions")]
    Twice {
        /// The file name without its extension.
        name: String,
    },
    /// A file is not UTF-8, although seed files must be JSON or YAML.
    #[error("the file `{name}` of the seed is not text (UTF-8)")]
    NotText { name: String },
}

/// Returns the size of the tar archive for these files, in bytes.
pub(crate) fn size(files: &Files) -> u64 {
    let entry = |text: &String| BLOCK + (text.len() as u64).next_multiple_of(BLOCK);
    files.values().map(entry).sum::<u64>() + 2 * BLOCK
}

/// Writes a reproducible archive: entries are sorted, and owner and mtime are zero.
pub(crate) fn write(files: &Files, sink: &mut impl Write) -> io::Result<()> {
    let mut builder = tar::Builder::new(sink);
    for (name, text) in files {
        let mut header = tar::Header::new_ustar();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(0);
        header.set_entry_type(tar::EntryType::Regular);
        builder.append_data(&mut header, name, text.as_bytes())?;
    }
    builder.into_inner()?.flush()
}

/// Reads a whole archive, as written by [`pack`](crate::pack) or by IncusOS's tools.
///
/// Rejects entries that IncusOS would silently ignore, so IncusOS uses every file of an accepted seed.
pub fn unpack(reader: impl Read) -> Result<Files, UnpackError> {
    let mut reader = reader.take(LARGEST_SEED + 1);
    let mut first = Vec::new();
    let block = &mut (&mut reader).take(BLOCK);
    block.read_to_end(&mut first).map_err(UnpackError::Read)?;
    // The `ustar` magic is at offset 257 of the first header.
    if first.get(257..262) != Some(b"ustar") {
        return Err(UnpackError::NotAnArchive);
    }
    let mut archive = tar::Archive::new(first.as_slice().chain(&mut reader));
    let files = entries(&mut archive);
    // Read past the end of the archive to EOF, because decryption detects a truncated seed only at the last block.
    let rest = files.and_then(|files| {
        let rest = archive.into_inner();
        io::copy(&mut { rest }, &mut io::sink()).map_err(UnpackError::Read)?;
        Ok(files)
    });
    if reader.limit() == 0 {
        return Err(UnpackError::TooLarge);
    }
    match rest {
        Ok(files) if files.is_empty() => Err(UnpackError::NoFiles),
        rest => rest,
    }
}

fn entries(archive: &mut tar::Archive<impl Read>) -> Result<Files, UnpackError> {
    let mut files = Files::new();
    for entry in archive.entries().map_err(UnpackError::Read)? {
        let mut entry = entry.map_err(UnpackError::Read)?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let is_file = entry.header().entry_type().is_file();
        // Strip `./` from the name, as IncusOS does. `tar -C folder .` adds that prefix, and an entry for `./` itself.
        let name = name.strip_prefix("./").unwrap_or(&name).to_owned();
        if name.is_empty() && entry.header().entry_type().is_dir() {
            continue;
        }
        if !is_file || !is_name(&name) {
            let name = name.chars().take(80).collect();
            return Err(UnpackError::Entry { name });
        }
        let mut bytes = Vec::new();
        entry.read_to_end(&mut bytes).map_err(UnpackError::Read)?;
        let Ok(text) = String::from_utf8(bytes) else {
            return Err(UnpackError::NotText { name });
        };
        let stem = |name: &str| name.split('.').next().unwrap_or_default().to_owned();
        if files
            .keys()
            .any(|other: &String| stem(other) == stem(&name))
        {
            return Err(UnpackError::Twice { name: stem(&name) });
        }
        files.insert(name, text);
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;
    use crate::Format;
    use crate::pack::tests::{any_files, packed, usual};

    /// Checks each header field, because IncusOS depends on the exact format.
    #[test]
    fn writes_the_ustar_headers_that_incusos_expects() {
        let bytes = packed(&usual(), Format::Tar);
        assert_eq!(&bytes[257..265], b"ustar\x0000");
        let text = |range: std::ops::Range<usize>| {
            let field = String::from_utf8_lossy(&bytes[range]);
            field.trim_end_matches('\0').to_owned()
        };
        assert_eq!(text(0..100), "applications.json");
        assert_eq!(text(100..108), "0000600", "mode");
        assert_eq!(
            (text(108..116), text(116..124)),
            ("0000000".into(), "0000000".into())
        );
        assert_eq!(text(136..148), "00000000000", "time");
        assert_eq!(
            (text(265..297), text(297..329)),
            (String::new(), String::new())
        );
        assert_eq!(bytes.len() as u64, size(&usual()));
        assert!(bytes[bytes.len() - 1024..].iter().all(|byte| *byte == 0));
        let names: Vec<&str> = [
            "applications.json",
            "incus.json",
            "install.json",
            "network.json",
        ]
        .into();
        let places = names.iter().map(|name| {
            bytes
                .windows(name.len())
                .position(|window| window == name.as_bytes())
        });
        assert!(places.is_sorted(), "names are in order");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn packed_files_round_trip(files in any_files()) {
            let stems: BTreeSet<_> = files.keys().map(|name| name.split('.').next()).collect();
            let bytes = packed(&files, Format::Tar);
            prop_assert_eq!(bytes.len() as u64, size(&files));
            let unpacked = unpack(bytes.as_slice());
            if stems.len() == files.len() {
                prop_assert_eq!(unpacked.ok(), Some(files));
            } else {
                let is_twice = matches!(unpacked, Err(UnpackError::Twice { .. }));
                prop_assert!(is_twice);
            }
        }

        #[test]
        fn damaged_archives_never_panic(at in 0usize..4000, byte: u8) {
            let mut bytes = packed(&usual(), Format::Tar);
            let length = bytes.len();
            bytes[at % length] = byte;
            let _ = unpack(bytes.as_slice());
            let _ = unpack(&bytes[..at % length]);
        }
    }

    /// Builds an archive of these entries with GNU headers, the `tar` crate's default.
    fn archive(entries: &[(&str, tar::EntryType, &[u8])]) -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        for (name, kind, bytes) in entries {
            let mut header = tar::Header::new_gnu();
            header.as_mut_bytes()[..name.len()].copy_from_slice(name.as_bytes());
            header.set_entry_type(*kind);
            header.set_size(bytes.len() as u64);
            header.set_cksum();
            builder.append(&header, *bytes).expect("an entry");
        }
        builder.into_inner().expect("an archive")
    }

    #[test]
    fn archives_of_other_tools_are_read() {
        use tar::EntryType::{Directory, Regular};
        let mut bytes = archive(&[("./", Directory, b""), ("./install.yaml", Regular, b"a: 1")]);
        let expected = Files::from([("install.yaml".to_owned(), "a: 1".to_owned())]);
        assert_eq!(unpack(bytes.as_slice()).ok(), Some(expected.clone()));
        bytes.extend([7; 5000]);
        let behind_the_end = unpack(bytes.as_slice());
        assert_eq!(behind_the_end.ok(), Some(expected));
    }

    #[test]
    fn rejects_entries_that_incusos_would_ignore() {
        use tar::EntryType::{Directory, Regular, Symlink};
        for (bytes, part) in [
            (archive(&[("install.json", Symlink, b"")]), "`install.json`"),
            (archive(&[("seed", Directory, b"")]), "`seed`"),
            (
                archive(&[("seed/install.json", Regular, b"")]),
                "`seed/install.json`",
            ),
            (archive(&[("INSTALL.JSON", Regular, b"")]), "`INSTALL.JSON`"),
            (
                archive(&[("../install.json", Regular, b"")]),
                "`../install.json`",
            ),
            (
                archive(&[
                    ("install.yml", Regular, b""),
                    ("./install.json", Regular, b""),
                ]),
                "`install` twice",
            ),
            (archive(&[("install.json", Regular, b"\xff")]), "not text"),
            (vec![0; 2048], "not a tar"),
            (Vec::new(), "not a tar"),
            (packed(&usual(), Format::SeedDataIso), "not a tar"),
            (
                packed(&usual(), Format::Tar)[..600].to_vec(),
                "could not be read",
            ),
        ] {
            let error = unpack(bytes.as_slice()).expect_err(part).to_string();
            assert!(error.contains(part), "{part}: {error}");
        }
        let nothing = archive(&[("./", Directory, b"")]);
        assert!(matches!(
            unpack(nothing.as_slice()),
            Err(UnpackError::NoFiles)
        ));
    }

    #[test]
    fn stops_reading_at_the_partition_size() {
        let endless = packed(&usual(), Format::Tar);
        let endless = endless.as_slice().chain(io::repeat(0));
        assert!(matches!(unpack(endless), Err(UnpackError::TooLarge)));
    }
}
