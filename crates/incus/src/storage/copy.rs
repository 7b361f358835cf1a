//! Snapshots, copies and renames of custom volumes, and the space that they need.
//! `Request::target` selects the member that has the volume, or gets the new one.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::json;

use crate::envelope;
use crate::operation::Operation;
use crate::request::{Request, path};

/// The volume or snapshot from which a copy is made.
#[derive(Debug, Clone, Copy)]
pub struct CopySource<'a> {
    pub pool: &'a str,
    /// `VOLUME` or `VOLUME/SNAPSHOT`, in the project of the copy.
    pub name: &'a str,
    pub member: &'a str,
    /// Whether to update an existing copy with the changes since the last common snapshot.
    pub refresh: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Space {
    /// In bytes; 0 or negative if the storage driver doesn't know.
    pub used: i64,
    pub total: i64,
}

/// The state of a volume, or the resources of a pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Usage {
    #[serde(alias = "space")]
    usage: Option<Space>,
}

impl Usage {
    pub fn space(self) -> Space {
        self.usage.unwrap_or_default()
    }
}

fn volume(pool: &str, name: &str, below: &[&str]) -> String {
    path(&[&["storage-pools", pool, "volumes", "custom", name], below].concat())
}

/// Takes a snapshot that never expires.
pub fn snapshot(project: &str, pool: &str, name: &str, snapshot: &str) -> Request<Operation> {
    let doing = format!("taking a snapshot of the custom volume {name} of pool {pool}");
    Request::post(
        volume(pool, name, &["snapshots"]),
        doing,
        envelope::operation,
    )
    .project(project)
    .json(json!({ "name": snapshot, "expires_at": "0001-01-01T00:00:00Z" }))
}

/// Lists the names of a volume's snapshots.
pub fn snapshots(project: &str, pool: &str, name: &str) -> Request<Vec<String>> {
    let doing = format!("listing the snapshots of the custom volume {name} of pool {pool}");
    Request::get(volume(pool, name, &["snapshots"]), doing, envelope::names).project(project)
}

/// Reads a snapshot, which has the config of its volume at that time.
pub fn get_snapshot(
    project: &str,
    pool: &str,
    name: &str,
    snapshot: &str,
) -> Request<super::volume::Volume> {
    let doing = format!("reading snapshot {snapshot} of the custom volume {name} of pool {pool}");
    Request::get(
        volume(pool, name, &["snapshots", snapshot]),
        doing,
        envelope::metadata,
    )
    .project(project)
}

pub fn delete_snapshot(
    project: &str,
    pool: &str,
    name: &str,
    snapshot: &str,
) -> Request<Operation> {
    let doing = format!("deleting snapshot {snapshot} of the custom volume {name} of pool {pool}");
    Request::delete(
        volume(pool, name, &["snapshots", snapshot]),
        doing,
        envelope::operation,
    )
    .project(project)
}

/// Copies a volume with its snapshots, or clones one snapshot. A refresh ignores `config`.
pub fn copy(
    project: &str,
    pool: &str,
    name: &str,
    config: &BTreeMap<String, String>,
    source: CopySource<'_>,
) -> Request<Operation> {
    let doing = format!(
        "copying the custom volume {} of pool {pool} to {name}",
        source.name
    );
    Request::post(path(&["storage-pools", pool, "volumes", "custom"]), doing, envelope::operation)
        .project(project)
        .json(json!({
            "name": name,
            "type": "custom",
            "content_type": "filesystem",
            "config": config,
            "source": { "type": "copy", "pool": source.pool, "name": source.name, "location": source.member, "refresh": source.refresh },
        }))
}

pub fn rename(project: &str, pool: &str, name: &str, new_name: &str) -> Request<()> {
    let doing = format!("renaming the custom volume {name} of pool {pool} to {new_name}");
    Request::post(volume(pool, name, &[]), doing, envelope::nothing)
        .project(project)
        .json(json!({ "name": new_name }))
}

/// Reads how much space a volume uses on the member that answers. Incus ignores `Request::target` here.
pub fn volume_space(project: &str, pool: &str, name: &str) -> Request<Space> {
    let doing = format!("reading the usage of the custom volume {name} of pool {pool}");
    Request::get(volume(pool, name, &["state"]), doing, space).project(project)
}

/// Reads the size and the usage of a pool.
pub fn pool_space(pool: &str) -> Request<Space> {
    Request::get(
        path(&["storage-pools", pool, "resources"]),
        format!("reading the usage of the storage pool {pool}"),
        space,
    )
}

fn space(reply: &envelope::Reply) -> Result<Space, envelope::ResponseError> {
    Ok(envelope::metadata::<Usage>(reply)?.space())
}
