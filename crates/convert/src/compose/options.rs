//! What the caller asks of a conversion.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use domain_spec::image::ImageConfig;

use super::docker::{Deployment, DockerHost, Running, RunningService};
use crate::input::{Files, LocalFiles};

/// What to convert. The options have the meaning that they have in `docker compose`.
#[derive(Clone, Default)]
pub struct Options {
    /// The main file. Relative paths start at its folder.
    pub file: PathBuf,
    /// Files that change the main file, in order. If there is none, the override file next to a file with a default name.
    pub overrides: Vec<PathBuf>,
    /// The files with the values of `${…}`. If there is none, `.env` next to the main file.
    pub env_files: Vec<PathBuf>,
    /// The variables of the user's shell, which win over those of `env_files`.
    pub environment: BTreeMap<String, String>,
    pub profiles: Vec<String>,
    /// The services to leave out.
    pub skip: Vec<String>,
    /// The services that become jobs, whatever the converter would guess.
    pub jobs: Vec<String>,
    /// The services that become apps, whatever the converter would guess.
    pub apps: Vec<String>,
    /// The absolute folders that stay on the member with all that is inside them, whatever the converter would guess.
    pub mounts: Vec<String>,
    /// The absolute folders that become volumes, whatever the converter would guess.
    pub volumes: Vec<String>,
    /// The folder that gets the result and copies of the config files. If unset, the HCL reads the original files, by
    /// paths that start at the working folder.
    pub out: Option<PathBuf>,
    pub layout: Layout,
    /// Whether routes bring the module `proxy` into an output folder without a proxy. Those of several projects always do.
    pub writes_proxy: bool,
    /// The name of the result. `${COMPOSE_PROJECT_NAME}` keeps the value that it has in Docker.
    pub name: Option<String>,
    /// The names in the secrets file of the output folder. If unset, secrets become variables.
    pub stored_secrets: Option<Arc<BTreeSet<String>>>,
    pub destination: Arc<Destination>,
    /// The containers of the project. Callers leave it unset.
    pub deployment: Option<Arc<Deployment>>,
}

impl Options {
    /// Returns the machine that has the input.
    pub(super) fn files(&self) -> &dyn Files {
        self.host().map_or(&LocalFiles, |host| &*host.files)
    }

    pub(super) fn host(&self) -> Option<&DockerHost> {
        Some(&self.deployment.as_ref()?.host)
    }

    pub(super) fn running(&self) -> Option<&Running> {
        Some(&self.deployment.as_ref()?.project)
    }

    pub(super) fn container(&self, service: &str) -> Option<&RunningService> {
        self.running()?.services.get(service)
    }

    /// Whether Docker runs the project without this service.
    pub(super) fn lacks_container(&self, service: &str) -> bool {
        self.running().is_some() && self.container(service).is_none()
    }

    /// Returns the folder where relative paths start.
    pub(super) fn folder(&self) -> &Path {
        if let Some(running) = self.running() {
            return &running.working_dir;
        }
        self.file
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty())
            .unwrap_or(Path::new("."))
    }
}

/// What the output folder holds besides the result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Layout {
    /// Nothing: the result is a whole configuration.
    #[default]
    Alone,
    /// A project of `homelabctl init`, perhaps with other conversions. The result is one file, and its names begin with the
    /// name of the Compose project.
    Shared,
}

/// What the caller has read from the cluster and the registries.
#[derive(Debug, Default)]
pub struct Destination {
    /// Whether a snapshot in the pool copies no data. `None` if the pool is unknown.
    pub has_cheap_snapshots: Option<bool>,
    /// `None` if Incus has not answered.
    pub is_cluster: Option<bool>,
    /// Each of [`Conversion::images`](crate::Conversion::images) that could be read.
    pub images: BTreeMap<String, ImageConfig>,
}
