//! Looks up an image on a simplestreams server, such as images.linuxcontainers.org.
//! The index points to product lists. A product has aliases and dated versions, and a version has files. The
//! fingerprint in Incus is the combined hash of an image's files, which the product list already contains.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::fetch::{FetchRequest, fetch_url};
use super::{Error, ImageQuery, Name};
use crate::image::kernel_name;

/// The size limit of a list. A large server's list has several megabytes.
const LARGEST_LIST: usize = 64 << 20;

#[derive(Deserialize)]
struct Index {
    #[serde(default)]
    index: BTreeMap<String, List>,
}

/// An index entry that points to a product list.
#[derive(Deserialize)]
#[serde(default)]
#[derive(Default)]
struct List {
    datatype: String,
    path: String,
}

#[derive(Deserialize)]
struct Products {
    #[serde(default)]
    products: BTreeMap<String, Product>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Product {
    /// The aliases, separated by commas.
    aliases: String,
    arch: String,
    versions: BTreeMap<String, Version>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Version {
    items: BTreeMap<String, Item>,
}

/// One file of an image version. A metadata file's `combined_*` hashes each cover the metadata and one root file
/// system.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Item {
    ftype: String,
    sha256: String,
    /// For a single-file image: `virtual-machine`, or empty for a container.
    combined_type: String,
    combined_sha256: String,
    combined_rootxz_sha256: String,
    combined_squashfs_sha256: String,
    #[serde(rename = "combined_disk-kvm-img_sha256")]
    combined_disk_kvm_img_sha256: String,
    #[serde(rename = "combined_uefi1-img_sha256")]
    combined_uefi1_img_sha256: String,
    #[serde(rename = "combined_disk1-img_sha256")]
    combined_disk1_img_sha256: String,
}

/// Resolves a name to the image's current fingerprint.
///
/// # Errors
/// [`Error::NotFound`] if no list has the image for this instance type and architecture.
pub async fn look_up(server: &str, wanted: &ImageQuery<'_>) -> Result<String, Error> {
    let index: Index = read(&format!("{server}/streams/v1/index.json")).await?;
    let mut lists = Vec::new();
    for list in index.index.into_values() {
        if list.datatype == "image-downloads" && !list.path.contains("://") {
            let path = list.path.trim_start_matches('/');
            lists.push(read::<Products>(&format!("{server}/{path}")).await?);
        }
    }
    let products = lists.iter().flat_map(|list| list.products.values());
    choose(products, wanted)
}

async fn read<T: DeserializeOwned>(url: &str) -> Result<T, Error> {
    let reply = fetch_url(&FetchRequest::get(url, LARGEST_LIST)).await?;
    if !reply.status.is_success() {
        return Err(Error::Refused {
            url: url.to_owned(),
            status: reply.status.as_u16(),
        });
    }
    if reply.truncated {
        return Err(Error::unusable(url, "it is larger than 64 MiB"));
    }
    serde_json::from_slice(&reply.body).map_err(|error| Error::unusable(url, error))
}

/// A matching image. The derived order sorts the best candidate last.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate<'a> {
    /// The version. It starts with the date, so the newest sorts last.
    serial: &'a str,
    /// Ranks the image formats of the same version. Incus prefers the format with the highest number.
    preference: u8,
    fingerprint: &'a str,
}

fn choose<'a>(
    products: impl Iterator<Item = &'a Product>,
    wanted: &ImageQuery<'_>,
) -> Result<String, Error> {
    let named = products.filter(|product| product.may_be(wanted));
    let mut candidates: Vec<Candidate<'_>> = named
        .flat_map(|product| product.candidates(wanted.is_vm))
        .filter(|candidate| match wanted.name {
            Name::Alias(_) => true,
            Name::Fingerprint(beginning) => candidate.fingerprint.starts_with(beginning),
        })
        .collect();
    candidates.sort();
    let different: BTreeSet<&str> = candidates.iter().map(|one| one.fingerprint).collect();
    if matches!(wanted.name, Name::Fingerprint(_)) && different.len() > 1 {
        return Err(Error::Ambiguous {
            wanted: wanted.describe(),
        });
    }
    let newest = candidates.pop().ok_or_else(|| Error::NotFound {
        wanted: wanted.describe(),
    })?;
    Ok(newest.fingerprint.to_owned())
}

impl Product {
    /// Whether this product can contain the wanted image. If the wanted alias ends in an architecture, as in
    /// `debian/12/arm64`, that architecture is used instead of `wanted.architecture`.
    fn may_be(&self, wanted: &ImageQuery<'_>) -> bool {
        let same_architecture = kernel_name(&self.arch) == wanted.architecture;
        let Name::Alias(alias) = wanted.name else {
            return same_architecture;
        };
        self.aliases.split(',').map(str::trim).any(|name| {
            let full = alias
                .strip_prefix(name)
                .and_then(|rest| rest.strip_prefix('/'));
            !name.is_empty() && (name == alias && same_architecture || full == Some(&*self.arch))
        })
    }

    fn candidates(&self, for_vms: bool) -> impl Iterator<Item = Candidate<'_>> {
        // Incus ignores versions whose name does not start with a date.
        let has_date = |serial: &str| {
            serial.len() >= 8 && serial.bytes().take(8).all(|byte| byte.is_ascii_digit())
        };
        let dated = self
            .versions
            .iter()
            .filter(move |(serial, _)| has_date(serial));
        dated.flat_map(move |(serial, version)| {
            let images = version.images(for_vms).into_iter();
            images.map(move |(preference, fingerprint)| Candidate {
                serial,
                preference,
                fingerprint,
            })
        })
    }
}

impl Version {
    /// Returns each image of this version as the rank of its format (higher is better) and its fingerprint.
    fn images(&self, for_vms: bool) -> Vec<(u8, &str)> {
        let has = |kind: &str| self.items.values().any(|item| item.ftype == kind);
        let mut images = Vec::new();
        for item in self.items.values() {
            let with_root = match item.combined_rootxz_sha256.as_str() {
                "" => item.combined_sha256.as_str(),
                hash => hash,
            };
            let of_metadata = [
                (
                    "disk-kvm.img",
                    true,
                    3,
                    item.combined_disk_kvm_img_sha256.as_str(),
                ),
                ("uefi1.img", true, 2, &item.combined_uefi1_img_sha256),
                ("disk1.img", true, 1, &item.combined_disk1_img_sha256),
                ("squashfs", false, 3, &item.combined_squashfs_sha256),
                ("root.tar.xz", false, 1, with_root),
            ];
            match item.ftype.as_str() {
                "incus.tar.xz" => {
                    let fitting = of_metadata.into_iter().filter(|(kind, is_vm, _, hash)| {
                        *is_vm == for_vms && has(kind) && !hash.is_empty()
                    });
                    images.extend(fitting.map(|(_, _, preference, hash)| (preference, hash)));
                }
                "incus_combined.tar.gz" => {
                    let is_vm = item.combined_type == "virtual-machine";
                    if is_vm == for_vms && !item.sha256.is_empty() {
                        images.push((2, item.sha256.as_str()));
                    }
                }
                _ => {}
            }
        }
        images
    }
}

#[cfg(test)]
mod tests;
