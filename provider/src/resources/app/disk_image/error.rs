//! Why the import of a disk image has failed, and what to do about it.

use std::io;
use std::path::PathBuf;

use domain_spec::image::disk::Checksum;
use incus::image_server;
use media::disk::DiskError;
use tfplugin::Diagnostic;

use crate::diagnose;

#[derive(Debug, thiserror::Error)]
pub(super) enum ImportError {
    #[error(transparent)]
    Cluster(Box<reconcile::error::Error>),
    #[error("reading {path}")]
    File {
        path: String,
        #[source]
        cause: io::Error,
    },
    #[error("downloading the image")]
    Download(#[source] Box<image_server::Error>),
    #[error("the image has the checksum {}:{found}, but `image.checksum` is {declared}", declared.algorithm().as_str())]
    Checksum { declared: Checksum, found: String },
    #[error("writing a temporary file in {}", folder.display())]
    TemporaryFile {
        folder: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error(transparent)]
    Format(DiskError),
    #[error("the conversion has ended early")]
    Interrupted,
}

impl From<reconcile::error::Error> for ImportError {
    fn from(error: reconcile::error::Error) -> Self {
        Self::Cluster(Box::new(error))
    }
}

impl From<image_server::Error> for ImportError {
    fn from(error: image_server::Error) -> Self {
        Self::Download(Box::new(error))
    }
}

impl ImportError {
    pub(super) fn diagnostic(&self, app: &str) -> Diagnostic {
        let advice = match self {
            Self::Cluster(error) => {
                return diagnose::app("Importing the disk image of", app, error);
            }
            Self::File { .. } => {
                "Check `image.file`. A relative path begins in the folder in which OpenTofu runs."
            }
            Self::Download(_) => {
                "The provider downloads the image to this computer. Check `image.url`, and apply again. If this computer \
                 needs a proxy, set `HTTPS_PROXY`."
            }
            Self::Checksum { .. } => {
                "The provider has uploaded nothing. Compare `image.checksum` with the publisher's checksum of this file, \
                 before any unpacking. If they are equal, the file is damaged or has been replaced."
            }
            Self::TemporaryFile { .. } => {
                "The folder needs room for the unpacked image. Free some space, or set `XDG_CACHE_HOME` to another folder."
            }
            Self::Format(error) => format_advice(error),
            Self::Interrupted => "Apply again.",
        };
        Diagnostic::error(format!("Importing the disk image of app {app} failed"))
            .detail(format!("{}\n\n{advice}", diagnose::describe(self)))
    }
}

pub(super) fn format_advice(error: &DiskError) -> &'static str {
    match error {
        DiskError::BackingFile | DiskError::ExternalData | DiskError::Encrypted => {
            "Incus needs one plain file with the whole disk. If you trust the image, make such a file with `qemu-img \
             convert -O qcow2`. Then set `image.file` and `image.checksum` for the result."
        }
        _ => {
            "The provider unpacks only xz, gzip and zstd. Unpack a zip, tar or bzip2 file yourself. Convert another disk \
             format with `qemu-img convert -O qcow2 IMAGE disk.qcow2`. Then set `image.file` and `image.checksum` for \
             the result."
        }
    }
}
