//! The image of an app: the image server, the image name, and the digest that the provider resolved the name to.

pub mod config;
pub mod disk;
pub mod login;
mod oci;
mod reference;
mod server;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::app::oci::ProcessModel;
use crate::value::issue::{Issue, attribute};

pub use config::{Healthcheck, ImageConfig};
pub use oci::{OciName, Version};
pub use server::{ImageServer, Protocol};

/// Warns that an app is about to use an image that Incus has only cached, and will delete. The Incus API can't make
/// such an image permanent.
pub fn expiry_warning(app: &str, fingerprint: &str, project: &str) -> Issue {
    Issue::new(
        attribute("image"),
        format!("Incus will delete the image of app {app}"),
        format!(
            "Incus has cached this image for another instance. By default it deletes such an image ten days after the last \
             create, or when the server has a newer one. A repair or a failover then works only if the server still has it.\n\n\
             Run `incus image delete {fingerprint} --project {project}` before you apply. The provider then pulls the image, \
             and keeps it. Existing instances don't need it."
        ),
    )
}

/// The image of an app's workloads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Image {
    /// The alias, fingerprint or fingerprint prefix, as the user wrote it.
    #[serde(flatten)]
    pub reference: ImageReference,
    /// The image server. If absent, the image is in the cluster's own image store.
    // Omit the default, so that specs stored before this field existed keep their JSON and their hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<ImageServer>,
    /// Whether the app follows the alias when it points to a new image.
    #[serde(default, skip_serializing_if = "Track::is_pinned")]
    pub track: Track,
    /// How long the agent must have seen a new digest before it rolls it out; `track = "auto"` only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_age_seconds: Option<u64>,
    /// The full fingerprint, or the OCI manifest digest `sha256:…`, that the reference resolved to. Absent until the
    /// declaration is published.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    /// The OCI configuration of the image `digest`. It is stored, so that a repair needs no registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<ImageConfig>,
    /// The rules for the process of an OCI image.
    #[serde(default, skip_serializing_if = "ProcessModel::is_default")]
    pub process_model: ProcessModel,
    /// Whether the process gets the `HOME` of the OCI image. The provider chooses that when it creates the app.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub passes_home: bool,
    /// Whether the launcher starts the program of the OCI image. The provider chooses that for each generation.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub has_launcher: bool,
}

/// The name of an image.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ImageReference {
    /// An alias, which can later point to another image.
    Alias(String),
    /// A fingerprint, or a unique prefix of one.
    Fingerprint(String),
}

impl ImageReference {
    /// Returns the reference as the user wrote it, which is also the value of the workload's `.image` key.
    pub fn as_str(&self) -> &str {
        match self {
            ImageReference::Alias(text) | ImageReference::Fingerprint(text) => text,
        }
    }
}

/// The policy for an alias that now points to another image.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Track {
    /// Keep the resolved image until the user declares another one.
    #[default]
    Pinned,
    /// Show the new image in the next plan, and roll it out in the apply.
    Follow,
    /// The agent rolls the new image out.
    Auto,
}

impl Track {
    fn is_pinned(&self) -> bool {
        *self == Track::Pinned
    }
}

impl Image {
    /// Creates a pinned reference to an image in the cluster's own image store.
    pub fn local(reference: ImageReference) -> Self {
        Self {
            reference,
            server: None,
            track: Track::default(),
            min_age_seconds: None,
            digest: None,
            config: None,
            process_model: ProcessModel::default(),
            passes_home: false,
            has_launcher: false,
        }
    }

    /// Whether the image is known to have no ENV of this name.
    pub fn lacks_variable(&self, name: &str) -> bool {
        let variables = self
            .config
            .as_ref()
            .and_then(|config| config.variables.as_ref());
        variables.is_some_and(|variables| !variables.contains(name))
    }

    /// Whether both have the same name and server, regardless of the resolved digests.
    pub fn has_same_name(&self, other: &Image) -> bool {
        (&self.reference, &self.server) == (&other.reference, &other.server)
            || self
                .full_name()
                .is_some_and(|name| other.full_name() == Some(name))
    }
}

/// Whether a machine can run an image: the image has the machine's architecture, or an older one that the CPU also
/// supports.
pub fn supports_architecture(machine: &str, image: &str) -> bool {
    let others: &[&str] = match machine {
        "x86_64" => &["i686"],
        "aarch64" => &["armv8l", "armv7l", "armv6l"],
        "armv8l" => &["armv7l", "armv6l"],
        "armv7l" => &["armv6l"],
        "ppc64" => &["ppc"],
        _ => &[],
    };
    machine == image || others.contains(&image)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(track: Track) -> Image {
        Image {
            server: ImageServer::parse(Protocol::Oci, "https://ghcr.io").ok(),
            track,
            ..Image::local(ImageReference::Alias("web:1".to_owned()))
        }
    }

    #[test]
    fn defaults_are_not_serialised() {
        let own = Image::local(ImageReference::Alias("web/v1".to_owned()));
        let written = serde_json::to_string(&own).expect("a document");
        assert_eq!(written, r#"{"alias":"web/v1"}"#);
    }

    #[test]
    fn image_round_trips_through_json() {
        let image = image(Track::Follow);
        let written = serde_json::to_string(&image).expect("a document");
        let expected = r#"{"alias":"web:1","server":{"protocol":"oci","url":"https://ghcr.io"},"track":"follow"}"#;
        assert_eq!(written, expected);
        let read: Image = serde_json::from_str(&written).expect("its own document");
        assert_eq!(read, image);
    }

    #[test]
    fn server_is_part_of_the_image_name() {
        let own = Image::local(ImageReference::Alias("web:1".to_owned()));
        assert!(!own.has_same_name(&image(Track::Pinned)));
        assert!(image(Track::Follow).has_same_name(&image(Track::Pinned)));
    }
}
