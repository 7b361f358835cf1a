//! Caches image lookups (alias or tag to digest) for all apps of a provider process. After one lookup at a server
//! fails, further lookups at that server are skipped, so that a hundred apps don't each wait for a timeout.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use domain_spec::app::{AppSpec, Kind};
use reconcile::cluster::Cluster;
use reconcile::error::{Error, ImageError};
use reconcile::image;
use tokio::sync::OnceCell;

/// The cached lookups, and the servers that failed.
#[derive(Default)]
pub(crate) struct ImageCache {
    asked: Mutex<BTreeMap<String, Arc<OnceCell<LookupResult>>>>,
    silent: Mutex<BTreeSet<String>>,
}

/// The result of an image lookup.
#[derive(Debug, Clone)]
pub(crate) enum LookupResult {
    Digest(String),
    Failed(Arc<Error>),
    /// Skipped, because the server already failed for another image.
    Skipped,
}

impl ImageCache {
    /// Returns the digest that the app's image name points to, from the cache if possible.
    pub(crate) async fn look_up(&self, cluster: &Cluster, spec: &AppSpec) -> LookupResult {
        let cell = Arc::clone(
            self.asked
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .entry(key(spec))
                .or_default(),
        );
        cell.get_or_init(|| self.ask(cluster, spec)).await.clone()
    }

    async fn ask(&self, cluster: &Cluster, spec: &AppSpec) -> LookupResult {
        let server = server(spec);
        let silent = || self.silent.lock().unwrap_or_else(PoisonError::into_inner);
        if silent().contains(server) {
            return LookupResult::Skipped;
        }
        match image::resolve(cluster, spec).await {
            Ok(digest) => LookupResult::Digest(digest),
            Err(error) => {
                if !is_missing(&error) {
                    silent().insert(server.to_owned());
                }
                LookupResult::Failed(Arc::new(error))
            }
        }
    }
}

/// Whether the error means that the image doesn't exist, as opposed to a failure of the server.
pub(crate) fn is_missing(error: &Error) -> bool {
    match error {
        Error::Image(ImageError::NoImage { .. }) => true,
        Error::Image(ImageError::ImageServer { cause, .. }) => cause.is_not_found(),
        _ => false,
    }
}

/// Returns the image's server URL, or "the cluster", for use in messages.
pub(crate) fn server(spec: &AppSpec) -> &str {
    let server = spec.image.server.as_ref();
    server.map_or("the cluster", |server| &server.url)
}

/// Returns the cache key, which includes everything that affects the lookup.
fn key(spec: &AppSpec) -> String {
    let server = spec.image.server.as_ref();
    let protocol = server.map_or("", |server| server.protocol.as_str());
    let kind = match spec.workload.kind {
        Kind::Container => "container",
        Kind::Vm => "vm",
    };
    let name = spec.image.reference.as_str();
    format!("{protocol} {} {kind} {name}", self::server(spec))
}

#[cfg(test)]
mod tests {
    use domain_spec::app::declared::{Declared, DeclaredImage};
    use domain_spec::value::given::Given;
    use incus::{Client, Endpoint};
    use reconcile::cluster::Settings;

    use super::*;

    /// Returns the spec of an app with an OCI image.
    fn spec(server: &str, name: &str) -> AppSpec {
        let known = |text: &str| Given::Known(text.to_owned());
        let declared = Declared {
            name: known("web"),
            r#type: known("generic-stateless"),
            replicas: known("1"),
            image: Given::Known(DeclaredImage {
                server: known(server),
                protocol: known("oci"),
                alias: known(name),
                ..DeclaredImage::default()
            }),
            ..Declared::default()
        };
        declared.spec().expect("a sound declaration")
    }

    /// The test's cluster is unreachable, so `Failed` means that a lookup was attempted instead of skipped.
    #[tokio::test]
    async fn failed_server_is_not_asked_for_other_images() {
        let nowhere = Endpoint::Unix("/nowhere.socket".into());
        let cluster = Cluster::new(Client::new(vec![nowhere]), Settings::default());
        let names = ImageCache::default();
        for (server, name, asked) in [
            ("http://one", "a", true),
            ("http://one", "b", false),
            ("http://one", "a", true),
            ("http://two", "b", true),
        ] {
            let answer = names.look_up(&cluster, &spec(server, name)).await;
            let was_asked = matches!(answer, LookupResult::Failed(_));
            assert_eq!(was_asked, asked, "{server} {name}: {answer:?}");
        }
    }
}
