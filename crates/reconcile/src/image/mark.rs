//! Marks the images that homelab has pulled, so that it can find and delete them later. Unmarked images belong to the
//! user.

use std::collections::BTreeMap;

use domain_spec::image::{Image, ImageServer};
use serde::{Deserialize, Serialize};

/// The image property that holds the mark.
const PROPERTY: &str = "homelab-ops.source";

/// The image property in which Incus stores the name used for an OCI image's first pull. Later pulls don't change it.
const PULLED_AS: &str = "id";

/// The source of a pulled image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mark {
    server: ImageServer,
    name: String,
    digest: String,
}

impl Mark {
    /// Builds the mark for a declared image. `None` for a local image.
    pub(super) fn of(image: &Image) -> Option<Self> {
        Some(Self {
            server: image.server.clone()?,
            name: image.reference.as_str().to_owned(),
            digest: image.digest.clone()?,
        })
    }

    /// Reads the mark of an image in the cluster.
    pub(super) fn on(image: &incus::image::Image) -> Option<Self> {
        serde_json::from_str(image.properties.get(PROPERTY)?).ok()
    }

    /// Returns the digest by which specs refer to this image. `None` if homelab has neither pulled nor imported it.
    pub(super) fn digest_on(image: &incus::image::Image) -> Option<String> {
        if super::disk::was_declared(image) {
            return Some(image.fingerprint.clone());
        }
        let marked = Self::on(image)?.digest;
        Some(oci_digest(image).map_or(marked, str::to_owned))
    }

    pub(super) fn properties(&self) -> BTreeMap<String, String> {
        // A struct of strings always serializes.
        let text = serde_json::to_string(self).unwrap_or_default();
        BTreeMap::from([(PROPERTY.to_owned(), text)])
    }
}

/// Returns the digest by which Incus pulled an OCI image, if any.
///
/// This is more reliable than the mark: Incus identifies OCI images by their layers alone, so a pull may yield a
/// different, existing image.
pub(super) fn oci_digest(image: &incus::image::Image) -> Option<&str> {
    let (_, digest) = image.properties.get(PULLED_AS)?.split_once('@')?;
    Some(digest)
}

/// Whether the image came from an OCI registry.
pub(super) fn is_oci(image: &incus::image::Image) -> bool {
    image.properties.get("type").map(String::as_str) == Some("oci")
}

/// Whether a user has imported or named an image. Otherwise Incus has only cached it.
pub(super) fn belongs_to_user(image: &incus::image::Image) -> bool {
    !image.cached || !image.aliases.is_empty()
}

#[cfg(test)]
mod tests {
    use domain_spec::image::{ImageReference, Protocol};

    use super::*;

    fn declared() -> Image {
        Image {
            server: ImageServer::parse(Protocol::Oci, "http://h:5000").ok(),
            digest: Some("sha256:ab".to_owned()),
            ..Image::local(ImageReference::Alias("app:stable".to_owned()))
        }
    }

    fn with_properties(properties: &[(&str, &str)]) -> incus::image::Image {
        let property = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        incus::image::Image {
            properties: properties.iter().map(property).collect(),
            ..incus::image::Image::default()
        }
    }

    #[test]
    fn mark_round_trips_and_only_pulled_images_have_one() {
        let mark = Mark::of(&declared()).expect("an image of a server");
        let properties = mark.properties();
        let image = incus::image::Image {
            properties,
            ..incus::image::Image::default()
        };
        assert_eq!(Mark::digest_on(&image).as_deref(), Some("sha256:ab"));
        assert_eq!(Mark::on(&image), Some(mark));
        let own = Image {
            server: None,
            ..declared()
        };
        assert_eq!(Mark::of(&own), None);
        for foreign in [
            with_properties(&[]),
            with_properties(&[(PROPERTY, "")]),
            with_properties(&[(PROPERTY, "{}")]),
        ] {
            assert_eq!(Mark::on(&foreign), None);
        }
    }

    #[test]
    fn reads_oci_digest_from_the_id_property() {
        for (id, expected) in [
            ("app@sha256:ab", Some("sha256:ab")),
            ("app:stable", None),
            ("", None),
        ] {
            assert_eq!(oci_digest(&with_properties(&[("id", id)])), expected);
        }
        assert_eq!(oci_digest(&with_properties(&[])), None);
    }
}
