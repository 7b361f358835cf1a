//! Compares OCI images by their builds for the members' architectures. The index of an official image gets a new digest
//! whenever the build for any architecture changes.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::AppSpec;
use domain_spec::image::OciName;
use tokio::sync::Mutex;

use super::login;
use crate::cluster::Cluster;
use crate::observe;

/// The digests of the builds in each index that this process has read. Docker Hub counts each read as a pull.
type Builds = Mutex<BTreeMap<(String, BTreeSet<String>), Vec<Option<String>>>>;

/// Returns the first of the `known` digests that resolves to the same build as `digest` on every member. Returns
/// `digest` if there is none.
pub(crate) async fn known_equivalent(
    cluster: &Cluster,
    spec: &AppSpec,
    digest: String,
    known: Vec<String>,
) -> String {
    if known.contains(&digest) {
        return digest;
    }
    if let Some(new) = builds(cluster, spec, &digest).await {
        for other in known {
            if builds(cluster, spec, &other).await.as_ref() == Some(&new) {
                return other;
            }
        }
    }
    digest
}

/// Returns the digest of the build for each member architecture. Returns `None` if the image is not an OCI image, or if
/// the lookup fails.
async fn builds(cluster: &Cluster, spec: &AppSpec, digest: &str) -> Option<Vec<Option<String>>> {
    let registry = spec.image.server.as_ref().filter(|_| spec.image.is_oci())?;
    let name = OciName::parse(spec.image.reference.as_str())?;
    let mut architectures = BTreeSet::from_iter(
        cluster
            .server()
            .await
            .ok()?
            .environment
            .architectures
            .first()
            .cloned(),
    );
    architectures.extend(
        observe::members(cluster)
            .await
            .ok()?
            .into_iter()
            .map(|member| member.architecture),
    );
    let (key, mut cache) = (
        (digest.to_owned(), architectures),
        cluster.shared::<Builds>().lock().await,
    );
    if !cache.contains_key(&key) {
        let found = login::repository(cluster, registry, &name.repository)
            .builds(digest, &key.1)
            .await
            .ok()?;
        cache.insert(key.clone(), found);
    }
    cache.get(&key).cloned()
}
