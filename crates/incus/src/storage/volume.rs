//! Custom storage volumes: `/1.0/storage-pools/POOL/volumes/custom`.
//! Two members may have volumes of the same name. `Request::target` selects one of them.
//! The two SFTP requests are an exception: Incus relays them only without a target, and so only for a unique name.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::json;

use super::copy::Usage;
use crate::envelope;
use crate::file::{self, File};
use crate::lenient::{null_as_empty, texts};
use crate::request::{Request, path, unescape};

/// A custom volume, which exists independently of any instance.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Volume {
    pub name: String,
    /// Always `custom` for the requests of this module.
    pub r#type: String,
    /// `filesystem`, `block` or `iso`.
    pub content_type: String,
    /// The member that has the volume; empty in a pool that all members share.
    pub location: String,
    pub project: String,
    pub description: String,
    /// In RFC 3339.
    pub created_at: String,
    #[serde(deserialize_with = "texts")]
    pub config: BTreeMap<String, String>,
    /// The URLs of the objects that use the volume.
    #[serde(deserialize_with = "null_as_empty")]
    pub used_by: Vec<String>,
    /// Only [`get_with_state`] reads this.
    pub state: Option<Usage>,
}

impl Volume {
    /// Returns the names of the instances of `project` that have this volume as a disk.
    pub fn instances<'a>(&'a self, project: &'a str) -> impl Iterator<Item = &'a str> {
        self.used_by.iter().filter_map(move |url| {
            let rest = url.strip_prefix("/1.0/instances/")?;
            let (name, of) = rest.split_once("?project=").unwrap_or((rest, "default"));
            (of == project).then_some(name)
        })
    }
}

/// Lists the custom volumes of a pool on all members and in all projects.
pub fn list(pool: &str) -> Request<Vec<Volume>> {
    let doing = format!("listing the custom volumes of pool {pool}");
    Request::get(custom(pool), doing, envelope::list)
        .query("all-projects", "true")
        .recursive()
}

/// Lists the custom volumes of a pool on all members, in one project.
pub fn list_of(project: &str, pool: &str) -> Request<Vec<Volume>> {
    let doing = format!("listing the custom volumes of pool {pool}");
    Request::get(custom(pool), doing, envelope::list)
        .project(project)
        .recursive()
}

/// A custom volume in a list of names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct VolumeName {
    pub name: String,
    /// Empty in a pool that all members share, and on a standalone server.
    pub member: String,
}

/// Like [`list_of`], but much faster, because Incus doesn't search for the users of each volume.
pub fn names(project: &str, pool: &str) -> Request<Vec<VolumeName>> {
    let read = |reply: &envelope::Reply| {
        let urls: Vec<String> = envelope::list(reply)?;
        Ok(urls.iter().filter_map(|url| name_in(url)).collect())
    };
    let doing = format!("listing the custom volumes of pool {pool}");
    Request::get(custom(pool), doing, read).project(project)
}

/// Returns `None` for the URL of a snapshot.
fn name_in(url: &str) -> Option<VolumeName> {
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    let name = unescape(path.split_once("/volumes/custom/")?.1);
    let mut members = query
        .split('&')
        .filter_map(|one| one.strip_prefix("target="));
    (!name.contains('/')).then(|| VolumeName {
        name,
        member: members.next().map(unescape).unwrap_or_default(),
    })
}

/// Reads a custom volume.
pub fn get(project: &str, pool: &str, name: &str) -> Request<Volume> {
    let doing = format!("reading the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name]);
    Request::get(path, doing, envelope::metadata).project(project)
}

/// A custom volume with its ETag, which covers its name and its config.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeWithEtag {
    pub volume: Volume,
    tag: String,
}

impl VolumeWithEtag {
    /// Makes Incus refuse a [`patch_config`] with 412 if the volume of that name has another config by then.
    pub fn unless_changed<T>(&self, request: Request<T>) -> Request<T> {
        request.header("if-match", &self.tag)
    }
}

/// Reads a custom volume with its ETag, for a later change.
pub fn get_with_etag(project: &str, pool: &str, name: &str) -> Request<VolumeWithEtag> {
    let doing = format!("reading the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name]);
    Request::get(path, doing, read_with_etag).project(project)
}

pub(super) fn read_with_etag(
    reply: &envelope::Reply,
) -> Result<VolumeWithEtag, envelope::ResponseError> {
    Ok(VolumeWithEtag {
        volume: envelope::metadata(reply)?,
        tag: reply.etag(),
    })
}

/// Reads a custom volume with the space that it uses. Incus 6.0.4 leaves [`Volume::state`] out.
pub fn get_with_state(project: &str, pool: &str, name: &str) -> Request<Volume> {
    get(project, pool, name).recursive()
}

/// Reads the entries and the owner of a custom volume's root folder. Incus 6.0.4 lacks this request.
pub fn top_folder(project: &str, pool: &str, name: &str) -> Request<File> {
    folder(project, pool, name, "/")
}

/// Like [`top_folder`], for any folder.
pub fn folder(project: &str, pool: &str, name: &str, folder: &str) -> Request<File> {
    let doing = format!("listing the files of the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name, "files"]);
    Request::get(path, doing, file::read)
        .project(project)
        .query("path", folder)
}

/// Deletes a file of a custom volume, or a folder that is empty. Incus 6.0.4 lacks this request.
pub fn delete_file(project: &str, pool: &str, name: &str, file: &str) -> Request<()> {
    let doing = format!("deleting {file} of the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name, "files"]);
    Request::delete(path, doing, envelope::nothing)
        .project(project)
        .query("path", file)
}

/// Sets the given config keys of a custom volume and keeps the others. Pass the current `description`, because Incus
/// clears it if a PATCH omits it.
pub fn patch_config(
    project: &str,
    pool: &str,
    name: &str,
    config: &BTreeMap<String, String>,
    description: &str,
) -> Request<()> {
    let doing = format!("changing the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name]);
    Request::patch(path, doing, envelope::nothing)
        .project(project)
        .json(json!({ "config": config, "description": description }))
}

/// Creates an empty custom volume with a file system, in the default project.
pub fn create(pool: &str, name: &str, config: &BTreeMap<String, String>) -> Request<()> {
    let doing = format!("creating the custom volume {name} in pool {pool}");
    Request::post(custom(pool), doing, envelope::nothing).json(json!({
        "name": name,
        "type": "custom",
        "content_type": "filesystem",
        "config": config,
    }))
}

/// Sets the owner (user and group) and the mode of a custom volume's root folder. `None` keeps the current value.
pub fn set_top_folder(
    project: &str,
    pool: &str,
    name: &str,
    owner: Option<(u32, u32)>,
    mode: Option<u32>,
) -> Request<()> {
    let doing = format!("setting the owner and mode of the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name, "sftp"]);
    crate::sftp::setstat(path, doing, "/", owner, mode).project(project)
}

/// Sets the user and the group of a folder in a custom volume.
pub fn chown(
    project: &str,
    pool: &str,
    name: &str,
    folder: &str,
    owner: (u32, u32),
) -> Request<()> {
    let doing = format!("setting the owner of {folder} in the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name, "sftp"]);
    crate::sftp::setstat(path, doing, folder, Some(owner), None).project(project)
}

/// Asks for an SFTP connection to the files of a custom volume; see [`Client::sftp`](crate::Client::sftp).
pub fn sftp(project: &str, pool: &str, name: &str) -> Request<()> {
    let doing = format!("opening the files of the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name, "sftp"]);
    crate::sftp::with_headers(Request::get(path, doing, envelope::nothing)).project(project)
}

/// Reads the id of the user who owns a custom volume's root folder.
pub fn top_folder_uid(project: &str, pool: &str, name: &str) -> Request<u32> {
    let doing = format!("reading the owner of the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name, "sftp"]);
    crate::sftp::stat_uid(path, doing, "/").project(project)
}

/// Deletes a custom volume of the default project.
pub fn delete(pool: &str, name: &str) -> Request<()> {
    let doing = format!("deleting the custom volume {name} of pool {pool}");
    let path = path(&["storage-pools", pool, "volumes", "custom", name]);
    Request::delete(path, doing, envelope::nothing)
}

fn custom(pool: &str) -> String {
    path(&["storage-pools", pool, "volumes", "custom"])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;
    use crate::request::Body;

    #[test]
    fn a_changed_volume_keeps_its_description() {
        let patch = patch_config("default", "local", "data", &BTreeMap::new(), "Photos");
        assert_eq!(
            patch.body(),
            &Body::Json(json!({ "config": {}, "description": "Photos" }))
        );
    }

    #[test]
    fn the_volumes_of_all_members_are_read() {
        let list = list("local");
        assert_eq!(
            list.to_string(),
            "GET /1.0/storage-pools/local/volumes/custom?all-projects=true&recursion=1"
        );
        let body = r#"{"type":"sync","metadata":[{"name":"logs","type":"custom","location":"m1",
            "content_type":"filesystem","project":"default","config":{},"used_by":null},
            {"name":"logs","type":"custom","location":"m2","used_by":[]}]}"#;
        let volumes = (list.read)(&reply(200, body)).expect("volumes");
        let places: Vec<&str> = volumes
            .iter()
            .map(|volume| volume.location.as_str())
            .collect();
        assert_eq!(places, ["m1", "m2"]);
    }

    #[test]
    fn a_volume_names_its_usage_and_the_instances_of_a_project() {
        let body = r#"{"type":"sync","metadata":{"state":{"usage":{"used":4096,"total":0}},
            "used_by":["/1.0/profiles/p","/1.0/instances/a","/1.0/instances/b?project=home"]}}"#;
        let volume =
            (get_with_state("home", "local", "data").read)(&reply(200, body)).expect("a volume");
        assert_eq!(volume.state.map(|state| state.space().used), Some(4096));
        assert!(volume.instances("default").eq(["a"]));
        assert!(volume.instances("home").eq(["b"]));
    }

    #[test]
    fn a_volume_is_made_and_deleted_on_one_member() {
        let create = create("local", "logs", &BTreeMap::new()).target("m2");
        assert_eq!(
            create.to_string(),
            "POST /1.0/storage-pools/local/volumes/custom?target=m2"
        );
        let body =
            json!({ "name": "logs", "type": "custom", "content_type": "filesystem", "config": {} });
        assert_eq!(create.body(), &Body::Json(body));
        assert_eq!(
            delete("local", "logs").target("m2").to_string(),
            "DELETE /1.0/storage-pools/local/volumes/custom/logs?target=m2"
        );
    }

    #[test]
    fn a_list_of_names_has_the_members_and_no_snapshots() {
        let body = r#"{"type":"sync","metadata":[
            "/1.0/storage-pools/local/volumes/custom/db-data?project=apps&target=m1",
            "/1.0/storage-pools/local/volumes/custom/db-data/snapshots/one?target=m1",
            "/1.0/storage-pools/local/volumes/custom/my%20photos"]}"#;
        let read = (names("apps", "local").read)(&crate::envelope::tests::reply(200, body));
        let names = read.expect("names").into_iter();
        assert_eq!(
            Vec::from_iter(names.map(|one| format!("{}@{}", one.name, one.member))),
            ["db-data@m1", "my photos@"]
        );
    }
}
