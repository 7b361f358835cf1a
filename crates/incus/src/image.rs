//! Images and their aliases: `/1.0/images`.

mod split;

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;
use std::time::Duration;

use crate::envelope;
use crate::image_server::Credentials;
use crate::lenient::{null_as_empty, texts};
use crate::operation::Operation;
use crate::request::{Request, escape, path};

pub use split::{SplitImage, upload_split};

/// The timeout of an upload. A large image takes minutes over a slow link.
const UPLOAD_LIMIT: Duration = Duration::from_secs(30 * 60);

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Image {
    /// The SHA-256 fingerprint in hexadecimal.
    pub fingerprint: String,
    #[serde(deserialize_with = "null_as_empty")]
    pub aliases: Vec<NamedAlias>,
    pub architecture: String,
    /// `container` or `virtual-machine`.
    pub r#type: String,
    /// Descriptive properties, such as `os` and `release`.
    #[serde(deserialize_with = "texts")]
    pub properties: BTreeMap<String, String>,
    /// The size in bytes.
    pub size: i64,
    pub filename: String,
    /// Whether untrusted clients may download the image.
    pub public: bool,
    /// Whether Incus downloaded the image automatically and will expire it.
    pub cached: bool,
    pub created_at: String,
    pub uploaded_at: String,
}

/// An alias as it is listed in an [`Image`].
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct NamedAlias {
    pub name: String,
    pub description: String,
}

/// An alias with the image that it points to.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct ImageAlias {
    pub name: String,
    pub description: String,
    /// The fingerprint of the image.
    pub target: String,
    pub r#type: String,
}

/// Lists a project's images.
pub fn list(project: &str) -> Request<Vec<Image>> {
    let doing = format!("listing the images of project {project}");
    Request::get(path(&["images"]), doing, envelope::list)
        .project(project)
        .recursive()
}

/// Reads an image by its fingerprint or by a unique prefix of it.
pub fn get(project: &str, fingerprint: &str) -> Request<Image> {
    let doing = format!("reading image {fingerprint}");
    Request::get(path(&["images", fingerprint]), doing, envelope::metadata).project(project)
}

/// Lists a project's image aliases.
pub fn aliases(project: &str) -> Request<Vec<ImageAlias>> {
    let doing = format!("listing the image aliases of project {project}");
    Request::get(path(&["images", "aliases"]), doing, envelope::list)
        .project(project)
        .recursive()
}

/// Reads an image alias.
pub fn alias(project: &str, name: &str) -> Request<ImageAlias> {
    let doing = format!("reading image alias {name}");
    Request::get(
        path(&["images", "aliases", name]),
        doing,
        envelope::metadata,
    )
    .project(project)
}

/// Creates an image from a tar archive with metadata and root file system. The operation's metadata contains the
/// fingerprint.
pub fn upload(
    project: &str,
    archive: Bytes,
    properties: &BTreeMap<String, String>,
) -> Request<Operation> {
    let pairs: Vec<String> = properties
        .iter()
        .map(|(key, value)| format!("{}={}", escape(key), escape(value)))
        .collect();
    Request::post(path(&["images"]), "uploading an image", envelope::operation)
        .project(project)
        .header("x-incus-properties", &pairs.join("&"))
        .raw(archive)
        .with_timeout(UPLOAD_LIMIT)
}

/// An image on another server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remote<'a> {
    pub server: &'a str,
    /// The login for a registry. Incus stores the login in its database, and may quote the password in errors.
    pub credentials: Option<&'a Credentials>,
    /// `incus`, `simplestreams` or `oci`.
    pub protocol: &'a str,
    /// The image's fingerprint, or `repository@sha256:…` for an OCI image.
    pub name: &'a str,
    /// `container` or `virtual-machine`.
    pub r#type: &'a str,
}

/// Makes the server download an image and set `properties` on it. The operation's metadata contains the fingerprint. If
/// the server already has the image, the properties are added to the existing image.
pub fn pull(
    project: &str,
    remote: &Remote<'_>,
    properties: &BTreeMap<String, String>,
) -> Request<Operation> {
    let doing = format!("pulling image {} from {}", remote.name, remote.server);
    let server = match remote.credentials {
        Some(credentials) => credentials.add_to(remote.server),
        None => remote.server.to_owned(),
    };
    let by = match remote.protocol {
        "oci" => "alias",
        _ => "fingerprint",
    };
    Request::post(path(&["images"]), doing, envelope::operation)
        .project(project)
        .json(json!({
            "source": {
                "type": "image", "mode": "pull", "server": server,
                "protocol": remote.protocol, by: remote.name, "image_type": remote.r#type,
            },
            "properties": properties,
        }))
}

/// Sets the given properties of an image and keeps the others.
pub fn patch_properties(
    project: &str,
    fingerprint: &str,
    properties: &BTreeMap<String, String>,
) -> Request<()> {
    let doing = format!("setting properties of image {fingerprint}");
    Request::patch(path(&["images", fingerprint]), doing, envelope::nothing)
        .project(project)
        .json(json!({ "properties": properties }))
}

/// Converts a Debian architecture name to the Linux kernel's name, such as `amd64` to `x86_64`. Images often use
/// Debian's names, while cluster members always report the kernel's names.
pub fn kernel_name(architecture: &str) -> &str {
    match architecture {
        "amd64" => "x86_64",
        "arm64" => "aarch64",
        "armhf" => "armv7l",
        "i386" => "i686",
        "ppc64el" => "ppc64le",
        other => other,
    }
}

/// Creates an alias for an image.
pub fn create_alias(project: &str, name: &str, fingerprint: &str) -> Request<()> {
    let doing = format!("creating image alias {name}");
    Request::post(path(&["images", "aliases"]), doing, envelope::nothing)
        .project(project)
        .json(json!({ "name": name, "target": fingerprint }))
}

/// Deletes an image with its aliases.
pub fn delete(project: &str, fingerprint: &str) -> Request<Operation> {
    let doing = format!("deleting image {fingerprint}");
    Request::delete(path(&["images", fingerprint]), doing, envelope::operation).project(project)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;
    use crate::request::Body;

    #[test]
    fn requests_print() {
        let bytes = Bytes::from_static(b"tar");
        let properties = BTreeMap::from([("os".to_owned(), "a b&c".to_owned())]);
        let upload = upload("p", bytes.clone(), &properties);
        assert_eq!(upload.body(), &Body::Raw(bytes));
        assert_eq!(upload.headers["x-incus-properties"], "os=a%20b%26c");
        let alias_request = create_alias("p", "app/v1", "ab");
        assert_eq!(
            alias_request.body(),
            &Body::Json(json!({ "name": "app/v1", "target": "ab" }))
        );
        let remote = Remote {
            server: "http://h:5000",
            credentials: None,
            protocol: "oci",
            name: "app@sha256:ab",
            r#type: "container",
        };
        let pull = pull("p", &remote, &properties);
        assert_eq!(
            pull.body(),
            &Body::Json(json!({
                "source": {
                    "type": "image", "mode": "pull", "server": "http://h:5000", "protocol": "oci",
                    "alias": "app@sha256:ab", "image_type": "container",
                },
                "properties": { "os": "a b&c" },
            }))
        );
        for (request, printed) in [
            (pull.to_string(), "POST /1.0/images?project=p"),
            (
                patch_properties("p", "ab", &properties).to_string(),
                "PATCH /1.0/images/ab?project=p",
            ),
            (
                list("p").to_string(),
                "GET /1.0/images?project=p&recursion=1",
            ),
            (
                get("p", "ab12").to_string(),
                "GET /1.0/images/ab12?project=p",
            ),
            (
                aliases("p").to_string(),
                "GET /1.0/images/aliases?project=p&recursion=1",
            ),
            (
                alias("p", "app/v1").to_string(),
                "GET /1.0/images/aliases/app%2Fv1?project=p",
            ),
            (upload.to_string(), "POST /1.0/images?project=p"),
            (
                alias_request.to_string(),
                "POST /1.0/images/aliases?project=p",
            ),
            (
                delete("p", "ab").to_string(),
                "DELETE /1.0/images/ab?project=p",
            ),
        ] {
            assert_eq!(request, printed);
        }
    }

    #[test]
    fn an_image_lists_its_aliases() {
        let body = r#"{"type":"sync","metadata":{"fingerprint":"ab","type":"container","size":5,
            "aliases":[{"name":"app/v1","description":""}],"properties":null}}"#;
        let image = (get("p", "ab").read)(&reply(200, body)).expect("an image");
        assert_eq!(image.aliases[0].name, "app/v1");
        assert!(image.properties.is_empty());
        let body =
            r#"{"type":"sync","metadata":{"name":"app/v1","target":"ab","type":"container"}}"#;
        let alias = (alias("p", "app/v1").read)(&reply(200, body)).expect("an alias");
        assert_eq!(alias.target, "ab");
    }
}
