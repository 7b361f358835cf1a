//! Uploads the image of a virtual machine in two parts: its metadata and its disk.

use std::fs::File;
use std::time::Duration;

use sha2::{Digest as _, Sha256};

use crate::envelope;
use crate::file_body::FileBody;
use crate::operation::Operation;
use crate::request::{Request, path};

/// A disk can take hours over a slow link, so the caller's deadline decides.
const UPLOAD_LIMIT: Duration = Duration::from_secs(24 * 60 * 60);

pub struct SplitImage {
    /// A tar archive with `metadata.yaml`.
    pub metadata: Vec<u8>,
    /// A qcow2 file, which is the only format that Incus accepts.
    pub disk: File,
    pub disk_size: u64,
}

impl SplitImage {
    /// The name of the disk in the upload, which becomes the `filename` of the image.
    pub const DISK_NAME: &str = "rootfs.img";
}

/// Creates an image. Its fingerprint is the SHA-256 of both parts.
pub fn upload_split(project: &str, image: SplitImage) -> Request<Operation> {
    // A disk could contain a fixed boundary, for example in a copy of this program.
    let boundary = base16ct::lower::encode_string(&Sha256::digest(&image.metadata));
    let part = |name: &str| {
        format!(
            "--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"; filename=\"{name}\"\r\n\r\n"
        )
    };
    let head = [
        part("metadata").as_bytes(),
        &image.metadata,
        b"\r\n",
        part(SplitImage::DISK_NAME).as_bytes(),
    ]
    .concat();
    let tail = format!("\r\n--{boundary}--\r\n");
    Request::post(
        path(&["images"]),
        "uploading a disk image",
        envelope::operation,
    )
    .project(project)
    .header(
        "content-type",
        &format!("multipart/form-data; boundary={boundary}"),
    )
    .file(FileBody::new(
        head.into(),
        image.disk,
        image.disk_size,
        tail.into(),
    ))
    .with_timeout(UPLOAD_LIMIT)
}
