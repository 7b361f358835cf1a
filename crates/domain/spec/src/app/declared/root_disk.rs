//! Validates `root_disk`, with which an app keeps its root disk instead of getting a new one from the image.

use serde::Deserialize;

use super::{Declared, parse};
use crate::app::root_disk::{ROOT_DISK, RootDisk};
use crate::app::{AppType, Replicas};
use crate::image::{Image, Track};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredRootDisk {
    pub keep: Given<bool>,
    pub size: Given<String>,
}

impl Declared {
    /// Whether `root_disk.keep` is true or unknown.
    pub(super) fn may_keep_root_disk(&self) -> bool {
        self.root_disk.is_unknown()
            || self
                .root_disk
                .known()
                .is_some_and(|disk| disk.keep != Given::Known(false))
    }
}

pub(super) fn read(
    declared: &Declared,
    r#type: Option<AppType>,
    replicas: Option<Replicas>,
    image: Option<&Image>,
    issues: &mut Vec<Issue>,
) -> Option<Option<RootDisk>> {
    let Some(disk) = declared.root_disk.optional(Some)? else {
        return Some(None);
    };
    let at_size = || vec![Step::Attribute(ROOT_DISK), Step::Attribute("size")];
    let size = parse::size(&disk.size, at_size(), issues);
    if !*disk.keep.known()? {
        if disk.size.known().is_some() {
            issues.push(Issue::new(
                at_size(),
                "Only a kept root disk has a `size`",
                "Set `keep = true`, or set `size` on a root device in `workload.devices`.",
            ));
        }
        return Some(None);
    }
    if disk.size.known().is_some() && has_sized_root_device(declared) {
        issues.push(Issue::new(
            at_size(),
            "The root disk has two sizes",
            "Remove `size` from the root device in `workload.devices`.",
        ));
    }
    let rules = [
        (
            r#type.is_some_and(|one| one != AppType::GenericExclusive),
            "An app of this type",
            "Set `type = \"generic-exclusive\"`.",
        ),
        (
            replicas.is_some_and(|count| count != Replicas::Count(1)),
            "An app with several replicas",
            "Set `replicas = 1`, and declare one app for each machine.",
        ),
        (
            image.is_some_and(Image::is_oci),
            "An app with an OCI image",
            "It could never get a new image. Remove `root_disk`, and put the data into `volumes`.",
        ),
        (
            image.is_some_and(|image| image.track != Track::Pinned),
            "An app that tracks its image",
            "The image counts only at the creation. Remove `image.track`, and update the system from inside.",
        ),
    ];
    for (_, subject, advice) in rules.into_iter().filter(|(is_broken, ..)| *is_broken) {
        let summary = format!("{subject} can't keep its root disk");
        issues.push(Issue::new(attribute(ROOT_DISK), summary, advice));
    }
    Some(Some(RootDisk { size: size? }))
}

fn has_sized_root_device(declared: &Declared) -> bool {
    let devices = declared
        .workload
        .known()
        .and_then(|one| one.devices.known());
    let mut devices = devices
        .into_iter()
        .flatten()
        .filter_map(|(_, one)| one.known());
    devices.any(|device| {
        let text = |key: &str| device.get(key)?.known();
        text("path").is_some_and(|path| path == "/") && text("size").is_some()
    })
}
