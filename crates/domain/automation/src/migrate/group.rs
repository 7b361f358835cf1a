//! Decides which projects move together, and which folders they copy.

use std::collections::BTreeSet;

use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_spec::app::mount::is_within;

use super::container::{Container, Mount, MountKind};
use super::record::{Phase, Project, Service};

/// Projects that stop, start and return together, because they share data, a stack or a network namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    /// With their names in Docker.
    pub projects: Vec<(String, Project)>,
    /// The containers of their services.
    pub containers: Vec<Container>,
}

/// A folder of the Docker host that goes into a volume.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FolderCopy {
    pub volume: String,
    /// The folder in the volume. It begins with a slash.
    pub path: String,
    pub source: String,
    pub unit: Unit,
}

impl Group {
    /// Divides `projects` into groups. Projects in different phases are never in one group.
    pub fn all<'a>(
        projects: impl IntoIterator<Item = (&'a String, &'a Project)>,
        containers: &[Container],
    ) -> Vec<Self> {
        let alone = projects.into_iter().map(|(name, project)| {
            let is_own = |container: &&Container| {
                let mut services = project.services.iter();
                services.any(|one| container.is(name, &one.service))
            };
            Self {
                projects: vec![(name.clone(), project.clone())],
                containers: containers.iter().filter(is_own).cloned().collect(),
            }
        });
        let is_linked = |one: &Self, other: &Self| {
            let mut theirs = other.containers.iter();
            one.phase() == other.phase()
                && (!one.units().is_disjoint(&other.units())
                    || theirs.any(|container| one.what_it_shares_with(container).is_some()))
        };
        let join = |parts: Vec<Self>| {
            let parts = parts.into_iter().map(|one| (one.projects, one.containers));
            let (projects, containers): (Vec<_>, Vec<_>) = parts.unzip();
            Self {
                projects: projects.concat(),
                containers: containers.concat(),
            }
        };
        components(alone, is_linked).into_iter().map(join).collect()
    }

    pub fn names(&self) -> Vec<String> {
        self.projects.iter().map(|(name, _)| name.clone()).collect()
    }

    pub fn phase(&self) -> Phase {
        let phases = self.projects.iter().map(|(_, project)| project.phase);
        phases.min().unwrap_or_default()
    }

    pub fn has_only_copies(&self) -> bool {
        let mut projects = self.projects.iter();
        projects.all(|(_, project)| project.has_only_copies)
    }

    /// Whether Docker still has each container that the command has stopped.
    pub fn has_old_containers(&self) -> bool {
        let projects = self.projects.iter();
        let mut old = projects.flat_map(|(_, project)| &project.old_containers);
        old.all(|old| self.containers.iter().any(|one| one.id == old.id))
    }

    /// Returns the phase with which an interrupted move continues.
    pub fn phase_to_resume(&self) -> Phase {
        match self.phase() {
            // A container that was created again may have a newer image than its app.
            Phase::Switching if !self.has_old_containers() => Phase::Returning,
            phase => phase,
        }
    }

    /// Whether a new app may have run since the last `stop --new`. Each start deletes that record.
    pub fn was_started(&self, fleet: &Fleet) -> bool {
        let mut units = self.units().into_iter();
        units.any(|unit| !fleet.first_stops.contains_key(&unit))
    }

    pub fn services(&self) -> impl Iterator<Item = &Service> {
        let projects = self.projects.iter();
        projects.flat_map(|(_, project)| &project.services)
    }

    pub fn units(&self) -> BTreeSet<Unit> {
        self.services().map(Service::unit).collect()
    }

    /// Returns each service that has a container, with that container.
    pub(super) fn pairs(&self) -> impl Iterator<Item = (&Service, &Container)> {
        self.projects.iter().flat_map(move |(name, project)| {
            project.services.iter().filter_map(move |service| {
                let mut all = self.containers.iter();
                Some((service, all.find(|one| one.is(name, &service.service))?))
            })
        })
    }

    /// Returns the copies, without those that are part of another one.
    pub fn copies(&self) -> Vec<FolderCopy> {
        let all = self.pairs().flat_map(|(service, container)| {
            service.volumes.iter().filter_map(move |volume| {
                let mut mounts = container.mounts.iter();
                let mount = mounts.find(|one| one.target == volume.target)?;
                // Docker names the whole volume as the source, also if the container mounts only a folder of it.
                let subpath = volume.subpath.as_deref();
                let subpath = subpath.filter(|_| mount.kind == MountKind::Bind);
                Some(FolderCopy {
                    volume: volume.name.clone(),
                    path: format!("/{}", subpath.unwrap_or_default()),
                    source: mount.source.clone(),
                    unit: service.unit(),
                })
            })
        });
        let mut copies = Vec::<FolderCopy>::new();
        for copy in BTreeSet::from_iter(all) {
            let has_it = |outer: &FolderCopy| {
                outer.volume == copy.volume && is_within(&copy.path, &outer.path)
            };
            if !copies.iter().any(has_it) {
                copies.push(copy);
            }
        }
        copies
    }

    /// Returns the mounts whose sources the new apps use where they are.
    pub fn mounts_in_place(&self) -> impl Iterator<Item = &Mount> {
        self.pairs().flat_map(|(service, container)| {
            let mounts = container.mounts.iter();
            mounts.filter(|mount| service.member_paths.contains(&mount.target))
        })
    }

    /// Names what `other` would lose if the group moved without it, or what the group would lose.
    pub(super) fn what_it_shares_with(&self, other: &Container) -> Option<String> {
        let uses = |client: &Container, owner: &Container| {
            client.network_owner.as_ref() == Some(&owner.id)
        };
        let mut own = self.containers.iter();
        if own.any(|own| uses(own, other) || uses(other, own)) {
            return Some("a network namespace".to_owned());
        }
        // A mount of a parent folder doesn't count. Editors and dashboards have those.
        let is_mounted = |copy: &FolderCopy| {
            let mut mounts = other.mounts.iter();
            mounts.any(|mount| is_within(&mount.source, &copy.source))
        };
        let shared = self.copies().into_iter().find(is_mounted)?;
        Some(format!("the data in {}", shared.source))
    }

    /// Returns a folder that the group copies, and of which `other` mounts a parent.
    pub fn copy_seen_by(&self, other: &Container) -> Option<String> {
        let mut sources = self.copies().into_iter().map(|copy| copy.source);
        sources.find(|source| {
            let mut mounts = other.mounts.iter();
            mounts.any(|mount| mount.source != "/" && is_within(source, &mount.source))
        })
    }

    fn shares_network_with(&self, other: &Container) -> bool {
        let mut own = self.containers.iter();
        own.any(|own| !own.networks.is_disjoint(&other.networks))
    }
}

/// Returns the groups in the order of their moves. The groups of one wave are on one network, and move at the same time.
pub fn waves(groups: Vec<Group>) -> Vec<Vec<Group>> {
    components(groups, |one, other| {
        let mut theirs = other.containers.iter();
        theirs.any(|container| one.shares_network_with(container))
    })
}

/// Returns a sentence for each group of `moved` that has shared a network with containers that stay with Docker.
pub fn lost_names(moved: &[Group], staying: &[&Container]) -> Vec<String> {
    let sentence = |group: &Group| {
        let others = staying.iter().filter(|one| group.shares_network_with(one));
        let others = Vec::from_iter(others.copied());
        let own = group.containers.iter().filter(|own| {
            let mut others = others.iter();
            others.any(|other| !own.networks.is_disjoint(&other.networks))
        });
        let names = |containers: Vec<&Container>| {
            Vec::from_iter(containers.iter().map(|one| one.name.as_str())).join(", ")
        };
        let own = names(own.collect());
        (!own.is_empty()).then(|| {
            format!(
                "The names of {} (with Docker) and of {own} (on Incus) don't resolve on the other side. Use published ports between them.",
                names(others)
            )
        })
    };
    moved.iter().filter_map(sentence).collect()
}

/// Divides `items` so that linked ones are together. A link in one direction is enough.
fn components<T>(
    items: impl IntoIterator<Item = T>,
    is_linked: impl Fn(&T, &T) -> bool,
) -> Vec<Vec<T>> {
    let mut components = Vec::<Vec<T>>::new();
    for item in items {
        let touches = |component: &mut Vec<T>| {
            let mut others = component.iter();
            others.any(|other| is_linked(&item, other) || is_linked(other, &item))
        };
        let mut joined = Vec::from_iter(components.extract_if(.., touches).flatten());
        joined.push(item);
        components.push(joined);
    }
    components
}
