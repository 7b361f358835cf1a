//! The connection to a cluster: the client, and the projects and pools to use.

pub(crate) mod event_waiter;
pub(crate) mod locks;
pub(crate) mod single_flight;
mod state;

use incus::Request;
use std::any::Any;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use domain_fleet::store::entry::ResumeInfo;
use domain_spec::app::{AppSpec, Volume, VolumeClass, pool};
use domain_spec::image::login::Logins;
use domain_spec::stack::StackSpec;
use domain_workloads::preflight::SHARED_DRIVERS;
use domain_workloads::render::RootPool;
use incus::server::{self, Server};
use incus::{Client, Fingerprint, storage};
use tokio::sync::{Mutex, Semaphore};

use crate::clock;
use crate::error::Error;
use state::State;

/// How many apps may execute steps at the same time. An app that is only waiting doesn't count.
const APPS_AT_A_TIME: usize = 10;

/// The supported major versions of Incus. Individual features are detected through API extensions.
const MAJOR_VERSIONS: core::ops::RangeInclusive<u32> = 6..=7;

/// The projects and pools to use.
#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// The project for workloads.
    pub project: String,
    /// The project that stores the desired state.
    pub fleet_project: String,
    /// The pool for root disks and local volumes. `None` means the cluster's default pool.
    pub storage_pool: Option<String>,
    /// The pool for replicated volumes.
    pub shared_pool: Option<String>,
}

impl Settings {
    /// Looks up each setting in `given` by its provider attribute name, and falls back to the default.
    pub fn read(given: impl Fn(&str) -> Option<String>) -> Self {
        let or = |name, default: &str| given(name).unwrap_or_else(|| default.to_owned());
        Self {
            project: or("project", "default"),
            fleet_project: or("fleet_project", "homelab"),
            storage_pool: given("storage_pool"),
            shared_pool: given("shared_pool"),
        }
    }
}

/// A cluster, or a single server.
#[derive(Clone)]
pub struct Cluster {
    pub client: Client,
    /// The project for workloads.
    pub project: String,
    /// The project that stores the desired state.
    pub fleet_project: String,
    /// The configured pool, or else the cluster's default pool once that is known.
    storage_pool: Arc<OnceLock<String>>,
    /// The pool for replicated volumes.
    pub shared_pool: Option<String>,
    /// The logins for registries.
    pub(crate) logins: Logins,
    /// The folder with the images of the agent that ship with this program.
    pub(crate) agent_images: Option<PathBuf>,
    pub(crate) image_cache: Option<PathBuf>,
    /// The client and caches for joining, updating and removing members. This client ignores standalone servers, so it
    /// may connect to a different server than `client` does and can't share its caches.
    for_members: (Client, Arc<State>),
    /// An app holds one permit while it executes steps.
    pub(crate) permits: Arc<Semaphore>,
    /// The id by which the agents know this process.
    pub(crate) run_id: String,
    shared: Arc<State>,
    process_wide: Arc<State>,
    known: Arc<Mutex<CachedServer>>,
}

/// The cached server info, with the certificate fingerprint of the cluster that it came from.
type CachedServer = Option<(Option<Fingerprint>, Arc<Server>)>;

impl Cluster {
    /// Returns the cache or lock of type `T`, which all apps of this process share.
    pub(crate) fn shared<T: Any + Default + Send + Sync>(&self) -> &T {
        self.shared.get()
    }

    /// Like [`shared`](Self::shared), but also shared with the code that joins, updates and removes members, although
    /// that code may use another server.
    pub(crate) fn process_wide<T: Any + Default + Send + Sync>(&self) -> &T {
        self.process_wide.get()
    }

    /// The pool for root disks and local volumes: the configured pool, or else the cluster's default pool.
    ///
    /// `preflight::facts` finds the default pool, so read the facts first. Before that, this returns `local`.
    pub fn storage_pool(&self) -> &str {
        self.storage_pool.get().map_or(pool::LOCAL, String::as_str)
    }

    /// Sets the pool to the cluster's default, unless a pool is already set. The pool never changes afterwards.
    pub(crate) fn set_default_pool(&self, pool: &str) {
        self.storage_pool.get_or_init(|| pool.to_owned());
    }

    /// Returns a copy that uses the pools and registry logins in `resume_info`, which an earlier apply has stored.
    pub(crate) fn with_resume_info(&self, resume_info: &ResumeInfo) -> Self {
        Self {
            storage_pool: Arc::new(resume_info.storage_pool.clone().into()),
            shared_pool: resume_info.shared_pool.clone(),
            logins: resume_info.logins.clone(),
            ..self.clone()
        }
    }

    /// Returns the pool of a volume, or `None` for a replicated volume if no shared pool is set.
    pub(crate) fn pool_of<'a>(&'a self, volume: &'a Volume) -> Option<&'a str> {
        let default = match volume.class {
            VolumeClass::Local => Some(self.storage_pool()),
            VolumeClass::Replicated => self.shared_pool.as_deref(),
        };
        volume.pool.as_deref().or(default)
    }

    /// Returns the pool for root disks. An app that mounts replicated volumes uses their pool, so that its root disk
    /// doesn't tie it to one member.
    pub(crate) fn root_pool<'a>(
        &'a self,
        spec: &'a AppSpec,
        stack: Option<&'a StackSpec>,
    ) -> RootPool<'a> {
        // The volumes of an app are either all replicated or all local, and so are those of a stack.
        let own = spec
            .volumes
            .values()
            .map(|one| (one.class, self.pool_of(one)));
        let mounts = spec
            .stack_volumes
            .values()
            .filter(|_| !spec.keeps_root_disk());
        let of_stack = mounts.filter_map(|mount| stack?.volumes.get(&mount.volume));
        match own
            .chain(of_stack.map(|one| (one.class, one.pool.as_deref())))
            .next()
        {
            Some((VolumeClass::Replicated, Some(pool))) => RootPool::Shared(pool),
            _ => RootPool::Default(self.storage_pool()),
        }
    }

    pub fn new(client: Client, settings: Settings) -> Self {
        Self {
            for_members: (client.only_clusters(), Arc::default()),
            client,
            project: settings.project,
            fleet_project: settings.fleet_project,
            storage_pool: Arc::new(
                settings
                    .storage_pool
                    .map(OnceLock::from)
                    .unwrap_or_default(),
            ),
            shared_pool: settings.shared_pool,
            logins: Logins::default(),
            agent_images: None,
            image_cache: None,
            permits: Arc::new(Semaphore::new(APPS_AT_A_TIME)),
            run_id: clock::writer(),
            shared: Arc::default(),
            process_wide: Arc::default(),
            known: Arc::default(),
        }
    }

    /// Sets the folder with the agent images that ship with this program.
    #[must_use]
    pub fn with_agent_images(mut self, folder: Option<PathBuf>) -> Self {
        self.agent_images = folder;
        self
    }

    /// Sets the folder in which the configurations of OCI images are cached.
    #[must_use]
    pub fn with_image_cache(mut self, folder: Option<PathBuf>) -> Self {
        self.image_cache = folder;
        self
    }

    #[must_use]
    pub fn with_logins(mut self, logins: Logins) -> Self {
        self.logins = logins;
        self
    }

    /// Sets how many apps may change workloads at the same time.
    #[must_use]
    pub fn with_permits(mut self, apps: usize) -> Self {
        self.permits = Arc::new(Semaphore::new(apps));
        self
    }

    /// Returns a copy that presents another client certificate to machines that have not joined yet.
    pub(crate) fn with_identity(&self, identity: incus::Identity) -> Self {
        let client = self.client.with_identity(identity);
        Self {
            for_members: (client.only_clusters(), Arc::default()),
            client,
            ..self.clone()
        }
    }

    /// Returns a copy for joining, updating and removing members. The copy's client skips endpoints that are standalone
    /// servers, such as a machine that has yet to join.
    pub(crate) fn for_members(&self) -> Self {
        let (client, shared) = self.for_members.clone();
        Self {
            client,
            shared,
            ..self.clone()
        }
    }

    /// Returns the server info, cached per cluster. The first call checks the Incus version and the shared pool, so
    /// call this before other requests.
    ///
    /// # Errors
    /// If no endpoint answers, or if this version of Incus is not supported.
    pub async fn server(&self) -> Result<Arc<Server>, Error> {
        let mut known = self.known.lock().await;
        if let Some((of, server)) = &*known
            && *of == self.client.cluster()
        {
            return Ok(Arc::clone(server));
        }
        let server = Arc::new(self.read_server().await?);
        *known = Some((self.client.cluster(), Arc::clone(&server)));
        Ok(server)
    }

    async fn read_server(&self) -> Result<Server, Error> {
        let server = self.client.send(server::get()).await?;
        let known = server
            .major()
            .filter(|major| MAJOR_VERSIONS.contains(major));
        if known.is_none() {
            return Err(Error::Version {
                seen: server.environment.server_version,
            });
        }
        if let Some(name) = &self.shared_pool {
            let pool = self.client.send(storage::pool(name)).await?;
            if !SHARED_DRIVERS.contains(&pool.driver.as_str()) {
                return Err(Error::NotShared {
                    pool: name.clone(),
                    driver: pool.driver,
                });
            }
        }
        Ok(server)
    }
}

/// Targets a request at `member`, unless that is empty.
pub(crate) fn on<T>(request: Request<T>, member: &str) -> Request<T> {
    if member.is_empty() {
        request
    } else {
        request.target(member)
    }
}

#[cfg(test)]
mod tests {
    use domain_spec::app::{AppType, Replicas};
    use domain_spec::image::{Image, ImageReference};

    use super::*;

    /// All member changes share one read cache. Apps have a separate cache, because they may use a different server.
    #[test]
    fn all_changes_of_members_share_their_reads() {
        let cluster = Cluster::new(Client::new(Vec::new()), Settings::default());
        let (one, other) = (
            cluster.for_members(),
            cluster.clone().for_members().for_members(),
        );
        assert!(Arc::ptr_eq(&one.shared, &other.shared));
        assert!(!Arc::ptr_eq(&one.shared, &cluster.shared));
    }

    #[test]
    fn root_disk_uses_the_pool_of_replicated_volumes() {
        let settings = Settings {
            storage_pool: Some("local".to_owned()),
            shared_pool: Some("ceph".to_owned()),
            ..Settings::default()
        };
        let client = Client::new(Vec::new());
        let cluster = Cluster::new(client, settings);
        let with = |class, pool: Option<&str>| {
            let volume = Volume {
                class,
                pool: pool.map(str::to_owned),
                path: "/data".to_owned(),
                size: None,
                owner: None,
            };
            [("data".to_owned(), volume)].into()
        };
        let image = Image::local(ImageReference::Alias("db/v1".to_owned()));
        let mut spec = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
        for (volumes, expected) in [
            (Default::default(), RootPool::Default("local")),
            (
                with(VolumeClass::Local, Some("other")),
                RootPool::Default("local"),
            ),
            (
                with(VolumeClass::Replicated, None),
                RootPool::Shared("ceph"),
            ),
            (
                with(VolumeClass::Replicated, Some("other")),
                RootPool::Shared("other"),
            ),
        ] {
            spec.volumes = volumes;
            assert_eq!(cluster.root_pool(&spec, None), expected, "{spec:?}");
        }
    }
}
