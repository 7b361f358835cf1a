//! What Docker reports about a container, and the order in which containers start.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::image::Image;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Container {
    pub id: String,
    pub name: String,
    /// `None` for a container of `docker run` or `docker compose run`.
    pub service: Option<ServiceName>,
    pub is_running: bool,
    /// The value of `docker run --restart`.
    pub restart_policy: String,
    /// The image with its digest. `None` if no registry has it.
    pub image: Option<String>,
    pub mounts: Vec<Mount>,
    /// The networks on which Docker resolves the names of containers.
    pub networks: BTreeSet<String>,
    /// The id of the container whose network this one uses.
    pub network_owner: Option<String>,
    /// The services in its `depends_on`.
    pub needs: Vec<String>,
    pub publishes_web_port: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceName {
    pub project: String,
    pub service: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount {
    /// The path in the container.
    pub target: String,
    /// The path on the Docker host, without symbolic links.
    pub source: String,
    pub kind: MountKind,
    pub is_writable: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MountKind {
    /// A folder or a file of the host.
    Bind,
    NamedVolume,
    AnonymousVolume,
    /// A volume that Docker mounts only while the container runs, such as a share.
    DriverVolume,
}

impl Container {
    pub fn project(&self) -> Option<&str> {
        self.service.as_ref().map(|name| name.project.as_str())
    }

    pub fn is(&self, project: &str, service: &str) -> bool {
        let name = self.service.as_ref();
        name.is_some_and(|name| name.project == project && name.service == service)
    }

    fn waits_for(&self, other: &Self) -> bool {
        let is_need = |need: &String| self.project().is_some_and(|own| other.is(own, need));
        self.network_owner.as_ref() == Some(&other.id) || self.needs.iter().any(is_need)
    }
}

/// What it takes to start a container again as it was.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldContainer {
    pub id: String,
    pub service: String,
    pub restart_policy: String,
    pub was_running: bool,
    /// The container starts after those with a lower stage.
    pub stage: usize,
}

impl OldContainer {
    /// `others` are the containers that stop together with `container`.
    pub(super) fn new(container: &Container, others: &[&Container]) -> Self {
        let (mut stage, mut current) = (0, vec![container]);
        // The limit ends a circle.
        while stage < others.len() {
            let is_awaited = |other: &&Container| current.iter().any(|one| one.waits_for(other));
            current = others.iter().copied().filter(is_awaited).collect();
            if current.is_empty() {
                break;
            }
            stage += 1;
        }
        Self {
            id: container.id.clone(),
            service: container.service.clone().unwrap_or_default().service,
            restart_policy: container.restart_policy.clone(),
            was_running: container.is_running,
            stage,
        }
    }
}

/// Returns the ids of the containers, in the order of their start. Those of one stage start together.
pub fn stages<'a>(containers: impl IntoIterator<Item = &'a OldContainer>) -> Vec<Vec<&'a str>> {
    let mut stages = BTreeMap::<_, Vec<_>>::new();
    for container in containers {
        let ids = stages.entry(container.stage).or_default();
        ids.push(container.id.as_str());
    }
    stages.into_values().collect()
}

/// Returns the reference `written` with the digest that Docker has for its repository. `repo_digests` are those of the
/// container's image. Docker reaches the hosts in `insecure_registries` without TLS.
pub fn pinned_image(
    written: &str,
    repo_digests: &[String],
    insecure_registries: &[String],
) -> Option<String> {
    let repository = |text: &str| Some(text.parse::<Image>().ok()?.full_name()?.repository);
    let own = repository(written)?;
    let pinned = if written.contains('@') {
        written.to_owned()
    } else {
        let mut digests = repo_digests.iter();
        let found = digests.find(|one| repository(one).as_ref() == Some(&own))?;
        format!("{written}@{}", found.split_once('@')?.1)
    };
    let host = written.split_once('/').map(|(host, _)| host.to_owned());
    let is_insecure = host.is_some_and(|host| insecure_registries.contains(&host));
    Some(format!(
        "{}{pinned}",
        if is_insecure { "http://" } else { "" }
    ))
}
