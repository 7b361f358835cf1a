//! Finds the app of another project whose network a service uses. `network_of` needs both in one stack.

use std::collections::{BTreeSet, HashMap};

use super::volumes::Overlap;
use super::{Grouping, Project, SharedVolume};

/// Who has the network that a project asks for.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::compose) enum NetworkOwner {
    /// The resource of an app in the project's stack.
    App(String),
    Missing,
}

/// A project's use of the network of a container that it doesn't have.
pub(super) struct NetworkUse<'a> {
    client: usize,
    container: &'a str,
    /// The position of the only project without errors that has the container.
    owner: Option<usize>,
}

pub(super) fn network_uses<'a>(projects: &[Project<'a>]) -> Vec<NetworkUse<'a>> {
    let mut owners = HashMap::<&String, Option<usize>>::new();
    for (position, project) in projects.iter().enumerate() {
        for container in project.needs.containers.keys() {
            owners
                .entry(container)
                .and_modify(|owner| *owner = None)
                .or_insert((!project.has_errors).then_some(position));
        }
    }
    let mut network_uses = Vec::new();
    for (client, project) in projects.iter().enumerate() {
        network_uses.extend(
            project
                .needs
                .foreign_containers
                .iter()
                .map(|container| NetworkUse {
                    client,
                    container,
                    owner: owners.get(container).copied().flatten(),
                }),
        );
    }
    network_uses
}

impl<'a> NetworkUse<'a> {
    /// Ties the two projects together as a shared volume does, but without mounts.
    pub(super) fn overlap(&self, projects: &[Project<'_>]) -> Option<Overlap<'a>> {
        let owner = self.owner.filter(|_| !projects[self.client].has_errors)?;
        Some(Overlap {
            claims: Vec::new(),
            projects: BTreeSet::from([self.client, owner]),
            volume: SharedVolume {
                root: String::new(),
                name: self.container.to_owned(),
                exists: false,
                filled_by: None,
            },
            stack: None,
            obstacle: None,
        })
    }

    /// Call this after the projects have joined their stacks.
    pub(super) fn record(&self, projects: &[Project<'_>], grouping: &mut Grouping) {
        let client = &projects[self.client];
        // Such a project has joined no stack, and a second error would mislead.
        if client.has_errors && self.owner.is_some() {
            return;
        }
        let stack = |project: &Project<'_>| grouping.stack(project.name).map(|one| &one.name);
        let address = self
            .owner
            .map(|owner| &projects[owner])
            .filter(|owner| stack(owner).is_some() && stack(owner) == stack(client))
            .and_then(|owner| owner.needs.containers.get(self.container).cloned());
        let key = (client.name.to_owned(), self.container.to_owned());
        grouping.networks.insert(
            key,
            address.map_or(NetworkOwner::Missing, NetworkOwner::App),
        );
    }
}

impl Grouping {
    /// `None` means that a later pass decides, unless the project has another error.
    pub(in crate::compose) fn network_owner(
        &self,
        project: &str,
        container: &str,
    ) -> Option<&NetworkOwner> {
        let key = (project.to_owned(), container.to_owned());
        self.networks.get(&key)
    }
}
