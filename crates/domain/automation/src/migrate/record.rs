//! The record of a migration. The command writes each phase before it acts, so a later run can continue.

use std::collections::BTreeMap;

use domain_fleet::unit::Unit;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use super::container::{Container, OldContainer};

/// The version of the record's format.
pub const FORMAT: u32 = 1;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub format: u32,
    /// By their names in Docker.
    pub projects: BTreeMap<String, Project>,
}

/// A converted Compose project.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Project {
    /// The id of the Docker engine.
    pub engine: String,
    /// The value of `--from` that has reached the engine.
    pub from: Option<String>,
    /// The project's `.tf` file.
    pub file: String,
    pub services: Vec<Service>,
    pub phase: Phase,
    /// Whether the volumes have only copies of Docker's files, which the next copy may overwrite.
    pub has_only_copies: bool,
    /// The containers that the command stops. Empty while Docker serves.
    pub old_containers: Vec<OldContainer>,
    /// When the command has begun to stop them.
    pub stopped_at: Option<Moment>,
    /// Docker's times of their last starts before the last copy. After another start, that copy may be outdated.
    pub last_starts: Option<String>,
}

/// A Compose service, and the app or the job that it has become.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// The name in the Compose file.
    pub service: String,
    /// The name of the app or the job.
    pub name: String,
    /// The address of its resource.
    pub address: String,
    pub is_job: bool,
    pub stack: Option<String>,
    /// Whether the resource publishes ports with the attribute `service`.
    pub has_ports: bool,
    /// The image that Docker ran at the conversion.
    pub image: String,
    pub volumes: Vec<Volume>,
    /// The mount points whose sources stay on the Docker host.
    pub member_paths: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    /// The mount point.
    pub target: String,
    /// The name in Incus.
    pub name: String,
    pub subpath: Option<String>,
}

/// A move goes through the first five phases. A return to Docker takes the last two, and ends with the first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// Docker serves, and the new apps are stopped.
    #[default]
    Waiting,
    /// The old containers stop, and their last changes are copied.
    Switching,
    /// The new apps start, without their published ports.
    Starting,
    /// The new apps are healthy, and get their ports.
    Opening,
    Moved,
    /// The new apps stop.
    Stopping,
    /// The old containers start again.
    Returning,
}

impl Phase {
    /// Whether an interrupted command may have left the project without a running side.
    pub fn is_unfinished(self) -> bool {
        !matches!(self, Self::Waiting | Self::Moved)
    }

    /// Whether clients may have written to the new apps.
    pub fn has_opened(self) -> bool {
        matches!(self, Self::Opening | Self::Moved)
    }

    /// Returns the phase that follows a success.
    pub fn next(self) -> Self {
        match self {
            Self::Waiting => Self::Switching,
            Self::Switching => Self::Starting,
            Self::Starting => Self::Opening,
            Self::Opening | Self::Moved => Self::Moved,
            Self::Stopping => Self::Returning,
            Self::Returning => Self::Waiting,
        }
    }

    /// Returns the phase that follows a failure. `None` if the project must stay in this one. `was_started` says that
    /// Incus has reported a start of the new apps.
    pub fn after_failure(self, was_started: bool) -> Option<Self> {
        match self {
            // The new apps have not started, so this return needs no answer from Incus.
            Self::Switching if !was_started => Some(Self::Returning),
            Self::Switching | Self::Starting => Some(Self::Stopping),
            // After the opening, a return would lose writes. Before the new apps have stopped, both sides would run.
            _ => None,
        }
    }
}

impl Default for Record {
    fn default() -> Self {
        Self {
            format: FORMAT,
            projects: BTreeMap::new(),
        }
    }
}

impl Record {
    /// Puts the projects `names` into `phase`.
    pub fn enter(&mut self, names: &[String], phase: Phase) {
        let projects = self.projects.iter_mut();
        for (_, project) in projects.filter(|(name, _)| names.contains(name)) {
            project.phase = phase;
            project.has_only_copies &= !matches!(phase, Phase::Starting | Phase::Stopping);
            if phase == Phase::Waiting {
                project.old_containers.clear();
                (project.stopped_at, project.last_starts) = (None, None);
            }
        }
    }

    /// Refuses a person's start of `app` while Docker has its data.
    pub fn check_start(&self, app: &str) -> Result<(), String> {
        let mut projects = self.projects.iter();
        let found = projects.find(|(_, project)| {
            !project.phase.has_opened() && project.services.iter().any(|one| one.name == app)
        });
        found.map_or(Ok(()), |(name, _)| {
            Err(format!(
                "app {app} doesn't have all of its data, because the project {name} has not moved from Docker. Run `homelabctl migrate`. If Docker's data is gone or outdated, remove the project from migrate.json"
            ))
        })
    }

    /// Notes the containers that the projects `names` stop. An earlier note of a container stays, because the command
    /// may have stopped the container and cleared its restart policy since.
    pub fn note_containers(&mut self, names: &[String], containers: &[Container], now: Moment) {
        let is_in = |container: &Container, name: &str, project: &Project| {
            let mut services = project.services.iter();
            services.any(|one| container.is(name, &one.service))
        };
        let is_stopped = |container: &&Container| {
            let mut projects = self.projects.iter();
            projects.any(|(name, project)| names.contains(name) && is_in(container, name, project))
        };
        let stopped = Vec::from_iter(containers.iter().filter(is_stopped));
        let projects = self.projects.iter_mut();
        for (name, project) in projects.filter(|(name, _)| names.contains(name)) {
            let own = stopped.iter().filter(|one| is_in(one, name, project));
            let notes = own.map(|container| {
                let mut earlier = project.old_containers.iter();
                let earlier = earlier.find(|one| one.id == container.id).cloned();
                earlier.unwrap_or_else(|| OldContainer::new(container, &stopped))
            });
            project.old_containers = notes.collect();
            project.stopped_at.get_or_insert(now);
        }
    }
}

impl Project {
    /// Returns the apps that start: those whose containers ran.
    pub fn apps_to_start(&self) -> impl Iterator<Item = &Service> {
        self.services.iter().filter(|one| {
            let mut old = self.old_containers.iter();
            !one.is_job && old.any(|old| old.service == one.service && old.was_running)
        })
    }
}

impl Service {
    pub fn unit(&self) -> Unit {
        let app = || Unit::App(self.name.clone());
        self.stack.clone().map_or_else(app, Unit::Stack)
    }
}
