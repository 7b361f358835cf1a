//! The archives of `incus export` and `incus import`. [`Client::pipe`](crate::Client::pipe) carries their content.

use bytes::Bytes;
use serde_json::json;

use crate::envelope;
use crate::operation::Operation;
use crate::request::{Request, path};

/// Writes an archive of an instance, without its snapshots, on its member. Incus deletes it with the instance.
pub fn create(project: &str, instance: &str, name: &str, compression: &str) -> Request<Operation> {
    let doing = format!("exporting instance {instance}");
    Request::post(
        path(&["instances", instance, "backups"]),
        doing,
        envelope::operation,
    )
    .project(project)
    .json(json!({ "name": name, "instance_only": true, "compression_algorithm": compression }))
}

pub fn download(project: &str, instance: &str, name: &str) -> Request<()> {
    let doing = format!("reading the export of instance {instance}");
    Request::get(
        path(&["instances", instance, "backups", name, "export"]),
        doing,
        envelope::nothing,
    )
    .project(project)
}

/// Creates an instance from an archive, on the member that answers. Incus ignores `Request::target` here.
pub fn import(project: &str, pool: &str, instance: &str) -> Request<Operation> {
    Request::post(
        path(&["instances"]),
        format!("importing instance {instance}"),
        envelope::operation,
    )
    .project(project)
    .header("x-incus-pool", pool)
    .header("x-incus-name", instance)
    .raw(Bytes::new())
}
