//! Asks the image servers which apps have a newer image. It reads no manifest, because Docker Hub counts that as a pull.

use std::collections::BTreeMap;
use std::sync::Arc;

use domain_automation::update::versions::{HigherTags, VersionTag, repository_and_tag};
use domain_fleet::store::{AppRecord, Fleet};
use domain_spec::app::AppSpec;
use domain_spec::image::ImageServer;
use futures_util::future::join_all;
use incus::image_server::{self, oci::Repository};

use super::login;
use crate::cluster::Cluster;
use crate::error::{Error, ImageError};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Newer {
    /// Whether the tag or the alias now names another image than the app's.
    pub has_moved: bool,
    pub higher_tags: HigherTags,
}

type Cached<T> = BTreeMap<String, Result<T, Arc<image_server::Error>>>;

/// The answers of one registry. Apps that share an image cause one request.
#[derive(Default)]
struct Registry {
    repositories: BTreeMap<String, Repository>,
    digests: Cached<String>,
    tags: Cached<Vec<String>>,
    /// The error after which the registry gets no further request.
    refusal: Option<Arc<image_server::Error>>,
}

/// Returns the answer for each app whose image has a server. Each server gets one request at a time.
pub async fn of_apps<'a>(
    cluster: &Cluster,
    fleet: &'a Fleet,
) -> Vec<(&'a AppSpec, Result<Newer, String>)> {
    let mut by_server = BTreeMap::<_, Vec<(&AppSpec, &AppRecord, &ImageServer)>>::new();
    for record in fleet.apps.values().filter(|record| !record.is_destroyed()) {
        if let Some(spec) = record.last_good().or(record.spec())
            && let Some(server) = &spec.image.server
        {
            let apps = by_server.entry(&server.url).or_default();
            apps.push((spec, record, server));
        }
    }
    let of_server = async |apps: Vec<(&'a AppSpec, &AppRecord, &ImageServer)>| {
        let (mut registry, mut answers) = (Registry::default(), Vec::new());
        for (spec, record, server) in apps {
            let with_login = record
                .resume_info()
                .map(|info| cluster.with_resume_info(info));
            let cluster = with_login.as_ref().unwrap_or(cluster);
            let answer = if spec.image.is_oci() {
                let answer = registry.ask(cluster, spec, server).await;
                answer.map_err(|cause| {
                    Error::Image(ImageError::ImageServer {
                        written: spec.image.reference.as_str().to_owned(),
                        server: server.url.clone(),
                        cause,
                    })
                })
            } else {
                let digest = Box::pin(super::resolve(cluster, spec)).await;
                digest.map(|digest| Newer::new(spec, &digest))
            };
            answers.push((spec, answer.map_err(|error| error.describe())));
        }
        answers
    };
    let all = join_all(by_server.into_values().map(of_server)).await;
    let mut all = Vec::from_iter(all.into_iter().flatten());
    all.sort_by_key(|(spec, _)| &spec.name);
    all
}

impl Newer {
    fn new(spec: &AppSpec, digest: &str) -> Self {
        Self {
            has_moved: spec
                .image
                .digest
                .as_deref()
                .is_some_and(|own| own != digest),
            higher_tags: HigherTags::default(),
        }
    }
}

impl Registry {
    async fn ask(
        &mut self,
        cluster: &Cluster,
        spec: &AppSpec,
        server: &ImageServer,
    ) -> Result<Newer, Arc<image_server::Error>> {
        let Some((name, tag)) = repository_and_tag(spec.image.reference.as_str()) else {
            return Ok(Newer::default());
        };
        let new = || login::repository(cluster, server, &name);
        let repository = self.repositories.entry(name.clone()).or_insert_with(new);
        let (refusal, image) = (&mut self.refusal, format!("{name}:{tag}"));
        let digest = once(&mut self.digests, &image, refusal, repository.digest(&tag)).await?;
        let mut newer = Newer::new(spec, digest);
        if let Some(version_tag) = VersionTag::parse(&tag) {
            let tags = once(&mut self.tags, &name, refusal, repository.tags()).await?;
            newer.higher_tags = version_tag.higher_among(tags);
        }
        Ok(newer)
    }
}

/// Sends `request`, unless `cached` has its answer, or the registry limits our requests or doesn't answer.
async fn once<'a, T>(
    cached: &'a mut Cached<T>,
    key: &str,
    refusal: &mut Option<Arc<image_server::Error>>,
    request: impl Future<Output = Result<T, image_server::Error>>,
) -> Result<&'a T, Arc<image_server::Error>> {
    if !cached.contains_key(key) {
        let answer = match refusal {
            Some(error) => Err(Arc::clone(error)),
            None => request.await.map_err(Arc::new),
        };
        *refusal = answer
            .as_ref()
            .err()
            .filter(|error| is_of_server(error))
            .cloned();
        cached.insert(key.to_owned(), answer);
    }
    cached[key].as_ref().map_err(Arc::clone)
}

fn is_of_server(error: &image_server::Error) -> bool {
    use image_server::Error::{Proxy, Refused, Unreachable, WrongLogin};
    matches!(
        error,
        WrongLogin | Refused { status: 429, .. } | Unreachable { .. } | Proxy { .. }
    )
}
