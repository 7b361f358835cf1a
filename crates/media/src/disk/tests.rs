//! Tests the conversion of disks. A scenario and a benchmark let `qemu-img` judge the result.

use std::io::Seek as _;

use lzma_rust2::{XzOptions, XzWriter};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};

use super::*;

fn convert(mut input: impl Read) -> Result<Vec<u8>, DiskError> {
    let (mut file, mut bytes) = (tempfile::tempfile().expect("a file"), Vec::new());
    to_qcow2(&mut input, &mut file)?;
    file.rewind().expect("a seek");
    file.read_to_end(&mut bytes).expect("a read");
    Ok(bytes)
}

fn raw() -> Vec<u8> {
    let mut disk = Vec::from_iter((0..=250).cycle().take(2 * CLUSTER_SIZE));
    disk[510..512].copy_from_slice(&BOOT_SIGNATURE);
    disk
}

fn xz(bytes: &[u8]) -> Vec<u8> {
    let mut writer = XzWriter::new(Vec::new(), XzOptions::with_preset(0)).expect("an encoder");
    writer.write_all(bytes).expect("a write");
    writer.finish().expect("an end")
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    writer.write_all(bytes).expect("a write");
    writer.finish().expect("an end")
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    compress_to_vec(bytes, CompressionLevel::Fastest)
}

/// Begins with a frame to skip, as `pzstd` does.
fn parallel_zstd(bytes: &[u8]) -> Vec<u8> {
    [b"\x50\x2a\x4d\x18\x04\0\0\0size".to_vec(), zstd(bytes)].concat()
}

#[test]
fn each_form_of_a_disk_gives_the_same_qcow2_file() {
    let expected = convert(&raw()[..]).expect("a disk");
    for disk in [raw(), expected.clone()] {
        for compress in [<[u8]>::to_vec, xz, gzip, zstd, parallel_zstd] {
            let in_two_parts = [compress(&disk[..1000]), compress(&disk[1000..])].concat();
            assert!(convert(&in_two_parts[..]).expect("a disk") == expected);
        }
        assert!(convert(gzip(&disk).chain(&b"# signature"[..])).expect("a disk") == expected);
    }
}

#[test]
fn a_compressed_file_that_is_cut_off_is_refused() {
    for compress in [xz, gzip, zstd] {
        let whole = compress(&raw());
        for length in [8, whole.len() / 2, whole.len() - 1] {
            let error = convert(&whole[..length]).err();
            assert!(matches!(error, Some(DiskError::Read(_))), "{error:?}");
        }
    }
}

#[test]
fn zeros_take_no_room_and_the_data_after_them_keeps_its_place() {
    let file =
        convert(raw().chain(io::repeat(0).take(1 << 30)).chain(&b"end"[..])).expect("a disk");
    let number = |at: usize| {
        (u64::from_be_bytes(*file[at..].first_chunk().expect("a field")) & !(1 << 63)) as usize
    };
    assert_eq!(file.len(), 9 * CLUSTER_SIZE);
    assert_eq!(number(24), raw().len() + (1 << 30) + 512);
    let third_table = number(number(40) + 16);
    assert!(file[number(third_table + 16)..].starts_with(b"end\0"));
}

#[test]
fn a_file_that_is_no_complete_disk_is_refused() {
    let version_3_with = |at: usize, byte| {
        let mut file = convert(&raw()[..]).expect("a disk");
        file[7] = 3;
        file[at] = byte;
        file
    };
    for (file, words) in [
        (version_3_with(14, 2), "backing file"),
        (xz(&version_3_with(14, 2)), "backing file"),
        (version_3_with(79, 4), "external data file"),
        (version_3_with(35, 2), "encrypted"),
        (version_3_with(7, 1), "neither"),
        (qcow2::MAGIC.to_vec(), "neither"),
        (metadata_archive("").expect("an archive"), "neither"),
        (Vec::new(), "neither"),
    ] {
        let error = convert(&file[..]).map(drop).expect_err(words);
        assert!(error.to_string().contains(words), "{words}: {error}");
    }
}
