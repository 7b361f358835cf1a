//! Tests both ways to copy an image: in the kernel and through buffers.

use std::fs;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

use proptest::prelude::*;

use super::super::base::{
    MAX_PADDING,
    tests::{SMALL, pack, small, small_image},
};
use super::*;

const SIZE: u64 = SMALL.image_size;

fn progress() -> Progress {
    Progress::begin("writing", SIZE, false)
}

fn seed(bytes: &[u8]) -> Seed<'_> {
    let at = SMALL.seed_start;
    Seed { at, bytes }
}

fn empty(path: &Path) -> File {
    let mut options = File::options();
    let options = options.read(true).write(true).create(true).truncate(true);
    options.open(path).expect("a file")
}

/// If the base image has a longer seed than the new one, the old seed's tail remains, as with IncusOS's own tools.
#[test]
fn an_image_differs_from_its_base_in_the_seed_alone() {
    let home = tempfile::tempdir().expect("a folder");
    let at = |name: &str| home.path().join(name);
    small_image(&at("base.img"));
    pack(&at("base.img"), &at("base.img.gz"));
    let bytes = b"the seed".repeat(3000);
    let mut expected = fs::read(at("base.img")).expect("a file");
    let place = SMALL.seed_start as usize..SMALL.seed_start as usize + bytes.len();
    assert_ne!(
        expected[place.end], 0,
        "the base image must contain an older, longer seed"
    );
    expected[place].copy_from_slice(&bytes);
    for (name, is_packed, is_file) in [
        ("base.img", false, true),
        ("base.img", false, false),
        ("base.img.gz", true, true),
        ("base.img.gz", true, false),
    ] {
        let base = small(&at(name), is_packed);
        let out = empty(&at("out"));
        let sink = if is_file {
            Sink::File(&out)
        } else {
            Sink::Device(&out)
        };
        let written = write(&base, seed(&bytes), sink, &mut progress());
        assert_eq!(written.expect("written"), SIZE);
        let there = fs::read(at("out")).expect("a file");
        assert!(there == expected, "{name} {is_file}");
        let used = out.metadata().expect("a file").blocks() * 512;
        assert_eq!(
            used < 4 << 20,
            is_file,
            "only a file may be sparse; {used} bytes are allocated"
        );
        compare_seed(seed(&bytes), &out).expect("the same");
        compare_all(&base, seed(&bytes), &out, &mut progress()).expect("the same");
    }
}

#[test]
fn verification_reports_the_offset_of_a_difference() {
    let home = tempfile::tempdir().expect("a folder");
    let at = |name: &str| home.path().join(name);
    small_image(&at("base.img"));
    let base = small(&at("base.img"), false);
    let seed = seed(b"the seed");
    let out = empty(&at("out"));
    write(&base, seed, Sink::File(&out), &mut progress()).expect("written");
    for place in [0, (7 << 20) + 123, seed.at + 3, SIZE - 1] {
        let mut byte = [0];
        out.read_exact_at(&mut byte, place).expect("a byte");
        out.write_all_at(&[!byte[0]], place).expect("a byte");
        let all = compare_all(&base, seed, &out, &mut progress());
        let found = matches!(all, Err(CopyError::Differs { at }) if at == place);
        assert!(found, "{place}: {all:?}");
        let in_seed = compare_seed(seed, &out);
        assert_eq!(in_seed.is_err(), place == seed.at + 3, "{place}");
        out.write_all_at(&byte, place).expect("a byte");
    }
    out.set_len(SIZE - 1).expect("a file");
    let cut = compare_all(&base, seed, &out, &mut progress());
    assert!(matches!(cut, Err(CopyError::ReadBack { .. })), "{cut:?}");
}

/// A truncated download is detected by the gzip decoder, or else by the size in the partition table.
#[test]
fn rejects_a_truncated_compressed_image() {
    let home = tempfile::tempdir().expect("a folder");
    let at = |name: &str| home.path().join(name);
    small_image(&at("base.img"));
    pack(&at("base.img"), &at("whole.gz"));
    let whole = fs::read(at("whole.gz")).expect("a file");
    fs::write(at("cut.gz"), &whole[..whole.len() - 9]).expect("a file");
    let image = File::options().write(true).open(at("base.img"));
    image
        .and_then(|file| file.set_len(SIZE - 512))
        .expect("a file");
    pack(&at("base.img"), &at("short.gz"));
    for (name, part) in [
        ("cut.gz", "Reading the image"),
        ("short.gz", "is incomplete"),
    ] {
        let base = small(&at(name), true);
        let out = empty(&at("out"));
        let failed = write(&base, seed(b"the seed"), Sink::File(&out), &mut progress());
        let told = failed.expect_err(name).to_string();
        assert!(told.contains(part) && told.contains(name), "{told}");
    }
}

/// Without a size limit, a small gzip file could expand until the disk is full. Uncompressed images have no limit.
#[test]
fn decompression_stops_at_the_size_limit() {
    let home = tempfile::tempdir().expect("a folder");
    let at = |name: &str| home.path().join(name);
    let most = SIZE + MAX_PADDING;
    for (size, is_packed, fits) in [
        (most, true, true),
        (most + 1, true, false),
        (most + 1, false, true),
    ] {
        small_image(&at("base.img"));
        let image = File::options().write(true).open(at("base.img"));
        image.and_then(|file| file.set_len(size)).expect("a file");
        pack(&at("base.img"), &at("base.img.gz"));
        let name = if is_packed { "base.img.gz" } else { "base.img" };
        let out = empty(&at("out"));
        let written = write(
            &small(&at(name), is_packed),
            seed(b"the seed"),
            Sink::File(&out),
            &mut progress(),
        );
        let told = written.map_or_else(|error| error.to_string(), |_| String::new());
        assert_eq!(told.contains("unpacks to more than"), !fits, "{told}");
        assert!(out.metadata().expect("a file").len() <= size.min(most + u64::from(!is_packed)));
    }
}

/// A failed write also stops the reader thread, and the error has the offset.
#[test]
fn a_write_error_reports_its_offset() {
    let home = tempfile::tempdir().expect("a folder");
    let path = home.path().join("base.img");
    small_image(&path);
    let out = File::open(&path).expect("not for writing");
    let base = small(&path, false);
    let failed = write(
        &base,
        seed(b"the seed"),
        Sink::Device(&out),
        &mut progress(),
    );
    assert!(
        matches!(failed, Err(CopyError::Write { at: 0, .. })),
        "{failed:?}"
    );
}

proptest! {
    #[test]
    fn the_seed_overlay_is_independent_of_the_chunk_size(at in 0u64..300, length in 0usize..300, piece in 1usize..120) {
        let bytes: Vec<u8> = (0..length).map(|index| index as u8 | 1).collect();
        let seed = Seed { at, bytes: &bytes };
        let mut pieces = vec![0; 400];
        for (index, piece_of) in pieces.chunks_mut(piece).enumerate() {
            overlay_seed(seed, (index * piece) as u64, piece_of);
        }
        let mut whole = vec![0; 400];
        overlay_seed(seed, 0, &mut whole);
        prop_assert_eq!(&pieces, &whole);
        let end = (at as usize + length).min(400);
        prop_assert_eq!(&whole[(at as usize).min(400)..end], &bytes[..end - (at as usize).min(400)]);
    }
}
