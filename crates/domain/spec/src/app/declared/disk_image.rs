//! Validates `image.file`, `image.url` and `image.checksum`.

use super::image::at;
use super::{Declared, DeclaredImage};
use crate::image::disk::{Checksum, DiskImage, Source};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};

impl Declared {
    /// Returns the disk image, if the app has a known and valid one. The spec doesn't record the image's file or URL.
    pub fn disk_image(&self) -> Option<DiskImage> {
        read(self.image.known()?, &mut Vec::new())
    }

    /// Whether the workload is a virtual machine, or its kind is still unknown.
    pub(super) fn may_be_vm(&self) -> bool {
        self.is_vm()
            || self.workload.is_unknown()
            || self
                .workload
                .known()
                .is_some_and(|one| one.kind.is_unknown())
    }
}

impl DeclaredImage {
    /// Whether this is a disk image. `None` while that depends on an unknown value, which may become null.
    pub(super) fn is_disk(&self) -> Option<bool> {
        let attributes = [&self.file, &self.url, &self.checksum];
        if attributes.iter().any(|one| one.known().is_some()) {
            return Some(true);
        }
        attributes.iter().all(|one| !one.is_set()).then_some(false)
    }
}

pub(super) fn read(image: &DeclaredImage, issues: &mut Vec<Issue>) -> Option<DiskImage> {
    let others = [
        ("reference", &image.reference),
        ("server", &image.server),
        ("protocol", &image.protocol),
        ("alias", &image.alias),
        ("fingerprint", &image.fingerprint),
    ];
    for (name, _) in others.iter().filter(|(_, value)| value.known().is_some()) {
        issues.push(Issue::new(
            at(name),
            format!("A disk image has no `{name}`"),
            format!("`file`, `url` and `checksum` describe a disk image. Remove them, or remove `{name}`."),
        ));
    }
    let source = read_source(image, issues);
    let checksum = read_checksum(&image.checksum, issues);
    Some(DiskImage {
        source: source?,
        checksum: checksum?,
    })
}

fn read_source(image: &DeclaredImage, issues: &mut Vec<Issue>) -> Option<Source> {
    let issue = match (&image.file, &image.url) {
        (Given::Unknown, _) | (_, Given::Unknown) => return None,
        (Given::Known(path), Given::Absent) if path.is_empty() || path.contains("://") => {
            Issue::new(
                at("file"),
                "`image.file` is not a path",
                "Write a path on this computer, such as \"${path.module}/disk.qcow2\". For a download, set `url` instead.",
            )
        }
        (Given::Known(path), Given::Absent) => return Some(Source::File(path.clone())),
        (Given::Absent, Given::Known(url)) => match url.parse() {
            Ok(url) => return Some(Source::Url(url)),
            Err(reason) => Issue::new(
                at("url"),
                "The address of a disk image is not valid",
                format!(
                    "`image.url` {reason}. Correct it, or download the image yourself and set `file`."
                ),
            ),
        },
        _ => Issue::new(
            attribute("image"),
            "Set exactly one of `file` and `url`",
            "Set `file` for a disk image on this computer, or `url` for a download.",
        ),
    };
    issues.push(issue);
    None
}

fn read_checksum(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<Checksum> {
    let summary = match given {
        Given::Unknown => return None,
        Given::Absent => "A disk image needs a checksum",
        Given::Known(text) => match Checksum::parse(text) {
            Some(checksum) => return Some(checksum),
            None => "The checksum of a disk image is not valid",
        },
    };
    issues.push(Issue::new(
        at("checksum"),
        summary,
        "Set `checksum` to \"sha256:\" with 64 hexadecimal digits, or to \"sha512:\" with 128. Copy it from the image's \
         publisher. For an image of your own, run `sha256sum FILE`.",
    ));
    None
}

/// Refuses a disk image for a container.
pub(super) fn check_kind(declared: &Declared, issues: &mut Vec<Issue>) {
    if declared.image.known().and_then(DeclaredImage::is_disk) == Some(true)
        && !declared.may_be_vm()
    {
        issues.push(Issue::new(
            vec![Step::Attribute("workload"), Step::Attribute("kind")],
            "A disk image can't run as a container",
            "Only a virtual machine boots from a disk. Set `kind = \"vm\"` in `workload`.",
        ));
    }
}
