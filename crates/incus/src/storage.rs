//! Storage pools: `/1.0/storage-pools`. In a cluster, first send one create request per member (`Request::target`).
//! These only record member-specific keys such as `source`. A last request without a target then creates the pool.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::json;

use crate::envelope;
use crate::lenient::{null_as_empty, texts};
use crate::request::{Request, path};

pub mod copy;
pub mod root;
pub mod volume;

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Pool {
    pub name: String,
    pub description: String,
    /// The storage driver: `dir`, `zfs`, `ceph`, …
    pub driver: String,
    /// `Created`, `Pending`, `Errored` or `Unknown`.
    pub status: String,
    /// The config. It includes the member-specific keys only if the request has a target.
    #[serde(deserialize_with = "texts")]
    pub config: BTreeMap<String, String>,
    /// The members on which the pool exists.
    #[serde(deserialize_with = "null_as_empty")]
    pub locations: Vec<String>,
    /// The URLs of the objects that use the pool.
    #[serde(deserialize_with = "null_as_empty")]
    pub used_by: Vec<String>,
}

/// Lists the pools.
pub fn pools() -> Request<Vec<Pool>> {
    let path = path(&["storage-pools"]);
    Request::get(path, "listing the storage pools", envelope::list).recursive()
}

/// Lists the names of the pools. Unlike for [`pools`], Incus doesn't search for their users.
pub fn pool_names() -> Request<Vec<String>> {
    let path = path(&["storage-pools"]);
    Request::get(path, "listing the storage pools", envelope::names)
}

/// Reads a pool.
pub fn pool(name: &str) -> Request<Pool> {
    let doing = format!("reading the storage pool {name}");
    Request::get(path(&["storage-pools", name]), doing, envelope::metadata)
}

/// Creates a pool.
pub fn create_pool(name: &str, driver: &str, config: &BTreeMap<String, String>) -> Request<()> {
    let doing = format!("creating the storage pool {name}");
    Request::post(path(&["storage-pools"]), doing, envelope::nothing)
        .json(json!({ "name": name, "driver": driver, "description": "", "config": config }))
}

/// Sets keys that all members share, and keeps the others. Resends the description, which Incus would clear.
pub fn patch_pool(pool: &Pool, config: &BTreeMap<String, String>) -> Request<()> {
    let doing = format!("changing the storage pool {}", pool.name);
    Request::patch(
        path(&["storage-pools", &pool.name]),
        doing,
        envelope::nothing,
    )
    .json(json!({ "description": pool.description, "config": config }))
}

/// Deletes a pool, which must be empty.
pub fn delete_pool(name: &str) -> Request<()> {
    let doing = format!("deleting the storage pool {name}");
    Request::delete(path(&["storage-pools", name]), doing, envelope::nothing)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;
    use crate::request::Body;

    #[test]
    fn a_pool_is_read() {
        assert_eq!(pool("local").to_string(), "GET /1.0/storage-pools/local");
        assert_eq!(
            pool("local").target("m2").to_string(),
            "GET /1.0/storage-pools/local?target=m2"
        );
        assert_eq!(pools().to_string(), "GET /1.0/storage-pools?recursion=1");
        assert_eq!(
            delete_pool("local").to_string(),
            "DELETE /1.0/storage-pools/local"
        );
        let body = r#"{"type":"sync","metadata":{"name":"local","driver":"dir","status":"Created","config":{},
            "locations":["m1","m2"],"used_by":null}}"#;
        let read = (pool("local").read)(&reply(200, body)).expect("a pool");
        assert_eq!((read.name.as_str(), read.driver.as_str()), ("local", "dir"));
        assert_eq!(read.locations, ["m1", "m2"]);
    }

    #[test]
    fn a_pool_is_made_in_two_rounds() {
        let source = BTreeMap::from([("source".to_owned(), "local/incus".to_owned())]);
        let note = create_pool("local", "zfs", &source).target("m1");
        assert_eq!(note.to_string(), "POST /1.0/storage-pools?target=m1");
        let body = json!({
            "name": "local",
            "driver": "zfs",
            "description": "",
            "config": { "source": "local/incus" },
        });
        assert_eq!(note.body(), &Body::Json(body));
        let make = create_pool("local", "zfs", &BTreeMap::new());
        assert_eq!(make.to_string(), "POST /1.0/storage-pools");
        assert_eq!(make.doing(), "creating the storage pool local");
    }
}
