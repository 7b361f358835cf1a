//! Reads the configuration of OCI images from their registries.
//!
//! Docker Hub counts each download of a manifest as a pull, so a process reads each image once, however many apps use
//! it. The provider also caches the configurations on disk.

pub(super) mod disk;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use domain_spec::app::AppSpec;
use domain_spec::image::{Healthcheck, ImageConfig, OciName, Protocol};
use incus::image_server::{self, oci};
use tokio::sync::OnceCell;
use tokio::time::{Duration, Instant};

use super::{architecture, login};
use crate::cluster::Cluster;
use crate::error::{Error, ImageError};

/// How long a failure is cached, so that apps don't each wait for a dead registry in turn.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// A cache of image configurations, by server, repository and digest.
#[derive(Default)]
struct Configs {
    slots: Mutex<BTreeMap<String, Arc<Slot>>>,
    /// The architecture for which all configurations are read.
    architecture: OnceCell<String>,
}

type Slot = tokio::sync::Mutex<Option<Answer>>;

struct Answer {
    at: Instant,
    result: Result<ImageConfig, Arc<image_server::Error>>,
}

impl Configs {
    fn slot(&self, key: String) -> Arc<Slot> {
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(slots.entry(key).or_default())
    }
}

impl Answer {
    fn is_valid(&self) -> bool {
        self.result.is_ok() || self.at.elapsed() < RETRY_AFTER
    }
}

/// The configuration of an app's image with this digest, for the architecture of the cluster. `None`: the image is not
/// from an OCI registry.
pub async fn config(
    cluster: &Cluster,
    spec: &AppSpec,
    digest: &str,
) -> Result<Option<ImageConfig>, Error> {
    let written = spec.image.reference.as_str();
    let server = spec.image.server.as_ref();
    let registry = server.filter(|server| server.protocol == Protocol::Oci);
    let (Some(registry), Some(name)) = (registry, OciName::parse(written)) else {
        return Ok(None);
    };
    let key = format!("{}/{}@{digest}", registry.url, name.repository);
    let slot = cluster.process_wide::<Configs>().slot(key.clone());
    let mut slot = slot.lock().await;
    let answer = match slot.take().filter(Answer::is_valid) {
        Some(answer) => answer,
        None => {
            let architecture = cluster
                .process_wide::<Configs>()
                .architecture
                .get_or_try_init(|| architecture(cluster))
                .await?;
            let mut repository = login::repository(cluster, registry, &name.repository);
            let entry = cluster
                .image_cache
                .as_ref()
                .map(|folder| disk::Entry::new(folder, &key, architecture));
            let result = match entry.as_ref().and_then(disk::Entry::read) {
                Some(config) => Ok(config),
                None => repository
                    .config(digest, architecture)
                    .await
                    .map(convert)
                    .inspect(|config| {
                        if let Some(entry) = entry {
                            entry.write(config);
                        }
                    }),
            };
            Answer {
                at: Instant::now(),
                result: result.map_err(Arc::new),
            }
        }
    };
    let result = slot.insert(answer).result.clone();
    result.map(Some).map_err(|cause| {
        Error::Image(ImageError::ImageServer {
            written: written.to_owned(),
            server: registry.url.clone(),
            cause,
        })
    })
}

fn convert(config: oci::Config) -> ImageConfig {
    let if_set = |text: String| (!text.is_empty()).then_some(text);
    let names = config.env.iter().filter_map(|one| one.split('=').next());
    let timeout = Duration::from_nanos(config.healthcheck.timeout);
    ImageConfig {
        variables: Some(names.map(str::to_owned).collect()),
        home: config
            .env
            .iter()
            .rev()
            .find_map(|one| Some(one.strip_prefix("HOME=")?.to_owned())),
        healthcheck: Healthcheck::new(&config.healthcheck.test, &config.shell, timeout),
        entrypoint: config.entrypoint,
        cmd: config.cmd,
        user: if_set(config.user),
        stop_signal: if_set(config.stop_signal),
        volumes: config.volumes.into_keys().collect(),
    }
}
