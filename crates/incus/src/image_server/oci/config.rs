//! Reads the configuration of an OCI image: first the index, then the manifest of one architecture, then the config
//! blob.
//! Each document is verified against its digest. No layer is downloaded.

use std::collections::{BTreeMap, BTreeSet};

use http::Method;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::{Repository, digest_of, is_digest};
use crate::image_server::Error;
use crate::lenient::null_as_empty;

/// The process settings of an image, named after their Dockerfile instructions. Missing settings are empty.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Config {
    #[serde(deserialize_with = "null_as_empty")]
    pub entrypoint: Vec<String>,
    #[serde(deserialize_with = "null_as_empty")]
    pub cmd: Vec<String>,
    #[serde(deserialize_with = "null_as_empty")]
    pub user: String,
    #[serde(deserialize_with = "null_as_empty")]
    pub stop_signal: String,
    /// The paths that the Dockerfile declares with `VOLUME`, as the keys of a map.
    #[serde(deserialize_with = "null_as_empty")]
    pub volumes: BTreeMap<String, IgnoredAny>,
    /// The variables, as `NAME=value`.
    #[serde(deserialize_with = "null_as_empty")]
    pub env: Vec<String>,
    #[serde(deserialize_with = "null_as_empty")]
    pub shell: Vec<String>,
    #[serde(deserialize_with = "null_as_empty")]
    pub healthcheck: Healthcheck,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Healthcheck {
    /// `CMD`, `CMD-SHELL` or `NONE`, and then the command.
    #[serde(deserialize_with = "null_as_empty")]
    pub test: Vec<String>,
    /// In nanoseconds.
    #[serde(deserialize_with = "null_as_empty")]
    pub timeout: u64,
}

/// An OCI manifest or an OCI index. Only a manifest sets `config`, and only an index sets `manifests`.
#[derive(Deserialize)]
struct Manifest {
    config: Option<Descriptor>,
    manifests: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    platform: Option<Platform>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Platform {
    os: String,
    architecture: String,
    variant: String,
}

#[derive(Deserialize)]
struct Blob {
    #[serde(default, deserialize_with = "null_as_empty")]
    config: Config,
}

impl Repository {
    /// Reads the configuration of the image with this digest. If the digest names a multi-architecture index,
    /// `architecture`, such as `x86_64`, selects the image.
    ///
    /// # Errors
    /// [`Error::NotFound`] if the registry lacks the image, or has it for other architectures only.
    pub async fn config(&mut self, digest: &str, architecture: &str) -> Result<Config, Error> {
        let wanted = format!("{}@{digest}", self.name);
        let mut manifest: Manifest = self.document("manifests", digest, &wanted).await?;
        if let Some(index) = &manifest.manifests {
            let chosen = choose(index, architecture).ok_or_else(|| Error::NotFound {
                wanted: format!("{wanted:?} for {architecture}"),
            })?;
            manifest = self.document("manifests", &chosen.digest, &wanted).await?;
        }
        let config = manifest.config.ok_or_else(|| {
            let url = self.url("manifests", digest);
            Error::unusable(&url, "the manifest names no configuration")
        })?;
        let blob: Blob = self.document("blobs", &config.digest, &wanted).await?;
        Ok(blob.config)
    }

    /// Returns the digest of the manifest that each of `architectures` would pull for `digest`.
    pub async fn builds(
        &mut self,
        digest: &str,
        architectures: &BTreeSet<String>,
    ) -> Result<Vec<Option<String>>, Error> {
        let manifest: Manifest = self
            .document("manifests", digest, &format!("{}@{digest}", self.name))
            .await?;
        let build = |architecture: &String| match &manifest.manifests {
            Some(index) => Some(choose(index, architecture)?.digest.clone()),
            None => Some(digest.to_owned()),
        };
        Ok(architectures.iter().map(build).collect())
    }

    async fn document<T: DeserializeOwned>(
        &mut self,
        kind: &str,
        digest: &str,
        wanted: &str,
    ) -> Result<T, Error> {
        // Validate the digest, because it comes from the registry and becomes part of a URL path.
        if !is_digest(digest) {
            let url = self.url(kind, "");
            return Err(Error::unusable(
                &url,
                "the image refers to a digest that is not SHA-256",
            ));
        }
        let url = self.url(kind, digest);
        let reply = self.send(Method::GET, &url).await?;
        self.check(&reply, &url, wanted)?;
        if digest_of(&reply.body) != digest {
            return Err(Error::unusable(
                &url,
                "the downloaded document does not match its digest",
            ));
        }
        serde_json::from_slice(&reply.body).map_err(|error| Error::unusable(&url, error))
    }
}

/// Selects the entry of an index that Linux on this architecture would pull.
fn choose<'a>(index: &'a [Descriptor], architecture: &str) -> Option<&'a Descriptor> {
    let (architecture, variants) = oci_platform(architecture);
    variants.iter().find_map(|variant| {
        index.iter().find(|entry| {
            entry.platform.as_ref().is_some_and(|platform| {
                platform.os == "linux"
                    && platform.architecture == architecture
                    && platform.variant == *variant
            })
        })
    })
}

/// Maps a kernel architecture to its OCI name and the variants that it can run, best first.
fn oci_platform(architecture: &str) -> (&str, &'static [&'static str]) {
    match architecture {
        "x86_64" => ("amd64", &["", "v1"]),
        "aarch64" => ("arm64", &["v8", ""]),
        "armv7l" | "armv8l" => ("arm", &["v7", "v6", "v5", ""]),
        "armv6l" => ("arm", &["v6", "v5", ""]),
        "i686" => ("386", &[""]),
        "loongarch64" => ("loong64", &[""]),
        other => (other, &[""]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_leads_to_the_image_of_the_architecture() {
        let entry = |name: &str| {
            let mut parts = name.split('/').map(str::to_owned);
            let mut next = || parts.next().unwrap_or_default();
            Descriptor {
                digest: name.to_owned(),
                platform: Some(Platform {
                    os: next(),
                    architecture: next(),
                    variant: next(),
                }),
            }
        };
        let index = [
            "unknown/unknown",
            "windows/amd64",
            "linux/amd64/v3",
            "linux/amd64",
            "linux/arm/v6",
            "linux/arm/v7",
            "linux/arm64/v8",
            "linux/s390x",
        ]
        .map(entry);
        for (architecture, expected) in [
            ("x86_64", Some("linux/amd64")),
            ("aarch64", Some("linux/arm64/v8")),
            ("armv7l", Some("linux/arm/v7")),
            ("s390x", Some("linux/s390x")),
            ("riscv64", None),
        ] {
            let chosen = choose(&index, architecture).map(|entry| entry.digest.as_str());
            assert_eq!(chosen, expected, "{architecture}");
        }
    }
}
