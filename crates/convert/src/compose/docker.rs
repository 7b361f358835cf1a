//! What a Docker host runs, for a conversion that follows its containers.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use crate::input::Files;

/// The fact that a project comes from a running Docker. The key is its name there, and the value its main file.
pub(super) const RUNNING: &str = "docker-project";

/// What Docker runs of one project. The paths are absolute.
#[derive(Debug, Clone, Default)]
pub struct Running {
    /// The project's name in Docker.
    pub name: String,
    pub file: PathBuf,
    pub overrides: Vec<PathBuf>,
    pub env_files: Vec<PathBuf>,
    /// Compose's project directory, where relative paths and `.env` start.
    pub working_dir: PathBuf,
    /// The services that have a container, running or not.
    pub services: BTreeMap<String, RunningService>,
}

#[derive(Clone, Default)]
pub struct RunningService {
    /// The pinned image, such as `postgres:17@sha256:…`.
    pub image: String,
    /// All variables of the container, also those of its image. They may hold secrets.
    pub environment: BTreeMap<String, String>,
    /// Their paths in the container.
    pub anonymous_volumes: Vec<String>,
    /// The sources of its bind mounts, by their paths in the container.
    pub binds: BTreeMap<String, String>,
    /// The published port of each port of the container, such as `80/tcp`. A port that has several is left out.
    pub ports: BTreeMap<String, String>,
}

impl fmt::Debug for RunningService {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("RunningService")
            .field("image", &self.image)
            .field("anonymous_volumes", &self.anonymous_volumes)
            .finish_non_exhaustive()
    }
}

#[derive(Debug, Clone)]
pub struct DockerHost {
    pub files: Arc<dyn Files>,
    /// The cluster member that is this host. It becomes the default of the `member` variables.
    pub member: Option<String>,
    /// Whether a container that stays has port 80 or 443, so that `proxy_address` has no default.
    pub keeps_web_ports: bool,
}

/// A project and its host. Only [`convert_running`](super::convert_running) makes one.
#[derive(Debug, Clone)]
pub struct Deployment {
    pub(super) project: Running,
    pub(super) host: DockerHost,
}
