//! The images on a device: those of apps, and those that hold a version of the device's agent.

use core::fmt;
use core::str::FromStr;
use std::collections::BTreeSet;

use domain_spec::image::{Image, OciName, Version, supports_architecture};
use serde::{Deserialize, Serialize};

/// An OCI image with its registry. Podman would otherwise guess the registry of a short name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ImageName {
    /// Such as `docker.io/library/postgres:17`.
    pub name: String,
    pub is_plain_http: bool,
}

/// An invalid image name. The message omits the input, which may hold a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    #[error(
        "Expected an image as Docker writes it, such as \"postgres:17\" or \"ghcr.io/org/web:1.2\", with the repository in \
         lower case and without a login"
    )]
    Image,
    #[error(
        "Expected an image with the version as its tag and with its digest, such as \
         \"ghcr.io/org/homelab-device:0.2.0@sha256:…\""
    )]
    Agent,
}

impl FromStr for ImageName {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let image = text.parse::<Image>().ok();
        let OciName {
            repository,
            version,
        } = image
            .and_then(|image| image.full_name())
            .ok_or(ParseError::Image)?;
        let (scheme, repository) = repository.split_once("://").ok_or(ParseError::Image)?;
        Ok(Self {
            name: match version {
                Version::Tag(tag) => format!("{repository}:{tag}"),
                Version::Digest(digest) => format!("{repository}@{digest}"),
            },
            is_plain_http: scheme == "http",
        })
    }
}

impl TryFrom<String> for ImageName {
    type Error = ParseError;

    fn try_from(text: String) -> Result<Self, ParseError> {
        text.parse()
    }
}

impl From<ImageName> for String {
    fn from(image: ImageName) -> Self {
        let scheme = if image.is_plain_http { "http://" } else { "" };
        format!("{scheme}{}", image.name)
    }
}

/// What Podman knows about a pulled image.
#[derive(Debug, Clone, Default)]
pub struct ImageInfo {
    pub id: String,
    /// As OCI names it, such as `arm64`.
    pub architecture: String,
    pub user: String,
    pub volumes: BTreeSet<String>,
}

impl ImageInfo {
    /// Whether the image runs on the architecture `machine`, natively or emulated. `emulators` are the names in
    /// `/proc/sys/fs/binfmt_misc`.
    pub fn runs_on(&self, machine: &str, emulators: &[String]) -> bool {
        let (kernel, qemu) = match self.architecture.as_str() {
            "" => return true,
            "amd64" => ("x86_64", "x86_64"),
            "arm64" => ("aarch64", "aarch64"),
            "arm" => ("armv7l", "arm"),
            "386" => ("i686", "i386"),
            other => (other, other),
        };
        supports_architecture(machine, kernel) || emulators.contains(&format!("qemu-{qemu}"))
    }
}

/// An image that holds the program `homelab-device`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct AgentImage {
    written: String,
    pub image: ImageName,
    /// The version that the program must report.
    pub version: String,
    /// The hexadecimal digits of the digest.
    pub digest: String,
}

impl FromStr for AgentImage {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let read = || {
            let (named, digest) = text.split_once("@sha256:")?;
            let (_, tag) = named.rsplit('/').next()?.split_once(':')?;
            let version = tag.strip_prefix('v').unwrap_or(tag);
            version
                .starts_with(|first: char| first.is_ascii_digit())
                .then_some(Self {
                    written: text.to_owned(),
                    image: text.parse().ok()?,
                    version: version.to_owned(),
                    digest: digest.to_owned(),
                })
        };
        read().ok_or(ParseError::Agent)
    }
}

impl TryFrom<String> for AgentImage {
    type Error = ParseError;

    fn try_from(text: String) -> Result<Self, ParseError> {
        text.parse()
    }
}

impl From<AgentImage> for String {
    fn from(image: AgentImage) -> Self {
        image.written
    }
}

impl fmt::Display for AgentImage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.written)
    }
}
