//! Converts a disk image into a temporary file. The file has no name, so even a killed apply leaves nothing behind.

use std::path::Path;
use std::{env, fs};

use domain_spec::image::disk::DiskImage;
use incus::image::SplitImage;
use media::disk::{self, DiskError};
use tokio_util::sync::CancellationToken;

use super::error::ImportError;
use super::source::Reader;

/// Returns the image only if its checksum is right. Dropping the future ends the work.
pub(super) async fn run(image: DiskImage, metadata: String) -> Result<SplitImage, ImportError> {
    let stop = CancellationToken::new();
    let _stop_on_drop = stop.clone().drop_guard();
    let work = tokio::task::spawn_blocking(move || {
        // Many systems keep /tmp in memory.
        let cache = reconcile::image::cache_folder().map(|folder| folder.with_file_name("disks"));
        let folder = cache
            .filter(|folder| fs::create_dir_all(folder).is_ok())
            .unwrap_or_else(env::temp_dir);
        convert(&image, &metadata, &folder, &stop)
    });
    work.await.unwrap_or(Err(ImportError::Interrupted))
}

fn convert(
    image: &DiskImage,
    metadata: &str,
    folder: &Path,
    stop: &CancellationToken,
) -> Result<SplitImage, ImportError> {
    let unwritable = |cause| ImportError::TemporaryFile {
        folder: folder.to_owned(),
        cause,
    };
    let mut file = tempfile::tempfile_in(folder).map_err(unwritable)?;
    let mut reader = Reader::open(image, stop)?;
    match disk::to_qcow2(&mut reader, &mut file) {
        Err(DiskError::Write(cause)) => return Err(unwritable(cause)),
        // A wrong checksum explains a wrong format, so it comes first.
        converted => reader
            .verify()
            .and(converted.map_err(ImportError::Format))?,
    }
    Ok(SplitImage {
        metadata: disk::metadata_archive(metadata).map_err(unwritable)?,
        disk_size: file.metadata().map_err(unwritable)?.len(),
        disk: file,
    })
}
