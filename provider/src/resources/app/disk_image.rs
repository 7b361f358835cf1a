//! Imports the disk image of an app before its revision is published.

mod convert;
mod error;
mod source;

use std::fs::File;
use std::path::Path;

use domain_spec::image::disk::{DiskImage, Source};
use media::disk::DiskError;
use reconcile::context::Context;
use reconcile::image::disk::{self, Imported};
use tfplugin::{Attribute, Diagnostic, Severity, Value};

use super::model::declared;
use crate::diagnose;

/// Returns the attributes of `image` that describe a disk image.
pub(super) fn attributes() -> [Attribute; 3] {
    [
        Attribute::string("url").optional().describe(
            "The address of a disk image for a virtual machine: qcow2 or raw, also compressed with xz, gzip or zstd. An apply \
             downloads it to your computer and uploads it, unless the cluster has an image with this `checksum`.",
        ),
        Attribute::string("file").optional().describe("The path of a disk image on your computer. Use it instead of `url`."),
        Attribute::string("checksum").optional().describe(
            "The checksum of the disk image before it is unpacked: `sha256:…` or `sha512:…`. Required with `url` and `file`. \
             Another checksum is another image. Another address or path starts no new generation.",
        ),
    ]
}

/// The endings of archives and disk formats that an import refuses.
const FOREIGN_ENDINGS: [&str; 11] = [
    ".7z", ".bz2", ".ova", ".tar", ".tar.gz", ".tar.xz", ".tgz", ".vdi", ".vhdx", ".vmdk", ".zip",
];

/// Warns of a newly declared image that the apply can't import. It is no error, because the cluster may have the image,
/// and another resource may still write the file.
pub(crate) fn check_plan(config: &Value, prior: &Value) -> Option<Diagnostic> {
    let image = declared(config)
        .disk_image()
        .filter(|image| is_new(image, prior))?;
    Some(check_source(&image.source)?.at("image"))
}

fn check_source(source: &Source) -> Option<Diagnostic> {
    let error = match source {
        Source::File(path) if !Path::new(path).exists() => {
            let warning = Diagnostic::warning(format!("The disk image {path} doesn't exist"));
            return Some(warning.detail("The apply needs this file, unless the cluster already has the image. Check `image.file`."));
        }
        // A pipe has its bytes only once.
        Source::File(path) => {
            let mut file = Path::new(path).is_file().then(|| File::open(path))?.ok()?;
            media::disk::check_format(&mut file).err()?
        }
        Source::Url(url) => {
            let url = url.expose().to_lowercase();
            let path = url.split(['?', '#']).next()?;
            FOREIGN_ENDINGS
                .iter()
                .any(|ending| path.ends_with(ending))
                .then_some(DiskError::UnknownFormat)?
        }
    };
    let warning = Diagnostic::warning("The apply won't be able to import the disk image");
    Some(warning.detail(format!(
        "{}\n\n{}",
        diagnose::describe(&error),
        error::format_advice(&error)
    )))
}

/// The result of [`import`]. Keep it until the apply ends, so that no other app deletes the image.
#[derive(Default)]
pub(super) struct Import {
    _image: Option<Imported>,
    pub(super) warning: Option<Diagnostic>,
}

/// Gives the cluster the disk image of `config`, if there is one. A failure is only a warning if the app already runs
/// that image, because the apply may not have to create a workload.
pub(super) async fn import(
    context: &Context,
    app: &str,
    config: &Value,
    prior: &Value,
) -> Result<Import, Diagnostic> {
    let Some(image) = declared(config).disk_image() else {
        return Ok(Import::default());
    };
    let convert = |metadata| convert::run(image.clone(), metadata);
    match Box::pin(disk::import(context, app, &image.checksum, convert)).await {
        Ok(imported) => Ok(Import {
            _image: Some(imported),
            warning: None,
        }),
        Err(error) if is_new(&image, prior) => Err(error.diagnostic(app)),
        Err(error) => Ok(Import {
            _image: None,
            warning: Some(Diagnostic {
                severity: Severity::Warning,
                ..error.diagnostic(app)
            }),
        }),
    }
}

fn is_new(image: &DiskImage, prior: &Value) -> bool {
    declared(prior)
        .disk_image()
        .is_none_or(|before| before.checksum != image.checksum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plan_warns_of_an_archive() {
        let url = |path: &str| {
            Source::Url(
                format!("https://example.org/{path}")
                    .parse()
                    .expect("a URL"),
            )
        };
        assert!(check_source(&url("disk.ZIP?token=1")).is_some());
        assert!(check_source(&url("disk.raw.xz?from=a.zip")).is_none());
        let file = tempfile::NamedTempFile::new().expect("a file");
        let source = Source::File(file.path().display().to_string());
        std::fs::write(&file, b"PK\x03\x04").expect("a write");
        assert!(check_source(&source).is_some());
        std::fs::write(&file, [&[0; 510][..], &[0x55, 0xaa]].concat()).expect("a write");
        assert!(check_source(&source).is_none());
    }
}
