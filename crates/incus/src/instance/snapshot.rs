//! Snapshots of an instance's root disk and settings: `/1.0/instances/NAME/snapshots`.

use serde_json::json;

use super::Instance;
use crate::envelope;
use crate::operation::Operation;
use crate::request::{Request, path};

/// Takes a snapshot that never expires.
pub fn create(project: &str, instance: &str, name: &str) -> Request<Operation> {
    let doing = format!("taking a snapshot of instance {instance}");
    Request::post(
        path(&["instances", instance, "snapshots"]),
        doing,
        envelope::operation,
    )
    .project(project)
    .json(json!({ "name": name, "expires_at": "0001-01-01T00:00:00Z" }))
}

/// Lists the names of the snapshots, oldest first.
pub fn names(project: &str, instance: &str) -> Request<Vec<String>> {
    let doing = format!("listing the snapshots of instance {instance}");
    Request::get(
        path(&["instances", instance, "snapshots"]),
        doing,
        envelope::names,
    )
    .project(project)
}

/// Reads the settings that the instance had at the snapshot. The answer has no type, status or location.
pub fn get(project: &str, instance: &str, name: &str) -> Request<Instance> {
    let doing = format!("reading snapshot {name} of instance {instance}");
    Request::get(
        path(&["instances", instance, "snapshots", name]),
        doing,
        envelope::metadata,
    )
    .project(project)
}

pub fn delete(project: &str, instance: &str, name: &str) -> Request<Operation> {
    let doing = format!("deleting snapshot {name} of instance {instance}");
    Request::delete(
        path(&["instances", instance, "snapshots", name]),
        doing,
        envelope::operation,
    )
    .project(project)
}
