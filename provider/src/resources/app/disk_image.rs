//! Imports the disk image of an app before its revision is published.

mod convert;
mod error;
mod source;

use std::path::Path;

use domain_spec::image::disk::{DiskImage, Source};
use reconcile::context::Context;
use reconcile::image::disk::{self, Imported};
use tfplugin::{Attribute, Diagnostic, Severity, Value};

use super::model::declared;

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

/// Warns if the file of a newly declared image is missing. Another resource may still create it.
pub(crate) fn check_plan(config: &Value, prior: &Value) -> Option<Diagnostic> {
    let image = declared(config).disk_image()?;
    let Source::File(path) = &image.source else {
        return None;
    };
    (is_new(&image, prior) && !Path::new(path).exists()).then(|| {
        Diagnostic::warning(format!("The disk image {path} doesn't exist"))
            .detail("The apply needs this file, unless the cluster already has the image. Check `image.file`.")
            .at("image")
    })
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
