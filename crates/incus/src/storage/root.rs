//! The storage volumes of instances. Unlike an instance, such a volume shows its config while its member is offline.

use serde_json::json;

use super::volume::{Volume, VolumeWithEtag, read_with_etag};
use crate::envelope;
use crate::request::{Request, path};

/// Lists the volumes of the instances of one type. With a `filter`, Incus would search for the users of all custom
/// volumes too.
pub fn list(project: &str, pool: &str, kind: &str) -> Request<Vec<Volume>> {
    let doing = format!("listing the root disks of pool {pool}");
    Request::get(
        path(&["storage-pools", pool, "volumes", kind]),
        doing,
        envelope::list,
    )
    .project(project)
    .recursive()
}

/// `kind` is the type of the instance.
pub fn get(project: &str, pool: &str, kind: &str, instance: &str) -> Request<VolumeWithEtag> {
    let doing = format!("reading the root disk of instance {instance}");
    Request::get(
        path(&["storage-pools", pool, "volumes", kind, instance]),
        doing,
        read_with_etag,
    )
    .project(project)
}

/// Replaces the config of a volume, unless it has changed since the read. Incus has no PATCH for these volumes.
pub fn update(project: &str, pool: &str, changed: &VolumeWithEtag) -> Request<()> {
    let Volume {
        name,
        r#type,
        config,
        description,
        ..
    } = &changed.volume;
    let doing = format!("changing the root disk of instance {name}");
    let request = Request::put(
        path(&["storage-pools", pool, "volumes", r#type, name]),
        doing,
        envelope::nothing,
    );
    changed
        .unless_changed(request)
        .project(project)
        .json(json!({ "config": config, "description": description }))
}
