//! Decides which mounts share a volume, and which projects therefore share a stack.
//!
//! Each pass of a run collects the [`StackRequirements`] of all projects. The next pass follows the [`Grouping`] that they give.

mod names;
mod networks;
mod viewers;
mod volumes;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::existing::Existing;
use super::facts::Index;
use super::label::host_label;
use crate::hcl::Names;
pub(super) use networks::NetworkOwner;
use viewers::Viewers;
use volumes::Overlap;
pub(super) use volumes::{MountKind, STACK_VOLUME, VolumeClaim};

/// What a project asks of a stack. It must not depend on the grouping, or the passes would never settle.
#[derive(Debug, Default)]
pub(super) struct StackRequirements {
    pub(super) claims: Vec<VolumeClaim>,
    /// The names of its apps and jobs.
    pub(super) apps: BTreeSet<String>,
    /// The other host names of its apps.
    pub(super) aliases: BTreeSet<String>,
    pub(super) private_networks: BTreeSet<String>,
    /// The names of its containers that have a network of their own → their resources.
    pub(super) containers: BTreeMap<String, String>,
    /// The containers of other projects whose network it uses.
    pub(super) foreign_containers: BTreeSet<String>,
    pub(super) prevents_isolation: bool,
}

pub(super) struct Project<'a> {
    pub(super) name: &'a str,
    pub(super) needs: &'a StackRequirements,
    pub(super) has_errors: bool,
}

/// The part of a stack's volume that replaces the source of a mount.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SharedVolume {
    /// The key of the outermost source. The key of each other source is this one, followed by a subpath.
    pub(super) root: String,
    pub(super) name: String,
    /// Whether an earlier run has declared the volume.
    pub(super) exists: bool,
    /// The first project through which the user can copy the old data.
    pub(super) filled_by: Option<String>,
}

/// A project's place in a stack of several projects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct JointStack {
    pub(super) name: String,
    /// The aliases that the project can't have in the stack, because they would lead other projects to the wrong app.
    pub(super) contested: BTreeSet<String>,
    /// A project because of which the stack isn't isolated.
    pub(super) opened_by: Option<String>,
}

/// A project, and the key of a source that it mounts.
type MountId = (String, String);

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Grouping {
    /// The error says why a source can't be a part of a shared volume.
    volumes: HashMap<MountId, Result<SharedVolume, String>>,
    stacks: HashMap<String, JointStack>,
    /// By the project and the container whose network it uses.
    networks: HashMap<(String, String), NetworkOwner>,
    pub(super) viewers: Viewers,
}

impl Grouping {
    /// `earlier` has the facts of earlier runs, and `all` also those of `projects`.
    pub(super) fn new(
        projects: &[Project<'_>],
        earlier: &Index,
        all: &Index,
        existing: &Existing,
    ) -> Self {
        let (overlaps, viewers) = volumes::overlaps(projects, earlier, existing);
        let mut grouping = Self {
            viewers,
            ..Self::default()
        };
        let mut joint = Vec::new();
        for overlap in overlaps {
            if overlap.obstacle.is_none() && (overlap.projects.len() > 1 || overlap.stack.is_some())
            {
                joint.push(overlap);
            } else {
                grouping.record(&overlap, overlap.obstacle.as_deref(), projects);
            }
        }
        let network_uses = networks::network_uses(projects);
        joint.extend(network_uses.iter().filter_map(|one| one.overlap(projects)));
        let mut taken = Names::default();
        for name in projects
            .iter()
            .map(|one| one.name)
            .chain(existing.stacks.keys().map(String::as_str))
        {
            taken.claim(name, '-');
        }
        for overlaps in connected(&joint) {
            let positions = BTreeSet::from_iter(overlaps.iter().flat_map(|one| &one.projects));
            let members =
                Vec::from_iter(positions.into_iter().map(|position| &projects[*position]));
            let obstacle = stack_name(&overlaps, existing, &mut taken)
                .and_then(|name| grouping.join(&name, &members, all, existing))
                .err();
            for overlap in overlaps {
                grouping.record(overlap, obstacle.as_deref(), projects);
            }
        }
        for one in network_uses {
            one.record(projects, &mut grouping);
        }
        grouping
    }

    pub(super) fn stack(&self, project: &str) -> Option<&JointStack> {
        self.stacks.get(project)
    }

    pub(super) fn volume(&self, project: &str, key: &str) -> Option<&SharedVolume> {
        self.volumes
            .get(&(project.to_owned(), key.to_owned()))?
            .as_ref()
            .ok()
    }

    /// Returns the sentences that say why a source has no shared volume, after a space. It is empty if there are none.
    pub(super) fn obstacle(&self, project: &str, key: &str) -> String {
        match self.volumes.get(&(project.to_owned(), key.to_owned())) {
            Some(Err(obstacle)) => format!(" {obstacle}"),
            _ => String::new(),
        }
    }

    fn record(&mut self, overlap: &Overlap<'_>, obstacle: Option<&str>, projects: &[Project<'_>]) {
        for (position, claim) in &overlap.claims {
            let volume =
                obstacle.map_or_else(|| Ok(overlap.volume.clone()), |text| Err(text.to_owned()));
            self.volumes.insert(
                (projects[*position].name.to_owned(), claim.key.clone()),
                volume,
            );
        }
    }

    fn join(
        &mut self,
        name: &str,
        members: &[&Project<'_>],
        all: &Index,
        existing: &Existing,
    ) -> Result<(), String> {
        let stack = existing.stacks.get(name);
        let opened_by = members
            .iter()
            .find(|one| one.needs.prevents_isolation)
            .map(|one| one.name);
        if let Some(project) =
            opened_by.filter(|_| stack.is_some_and(|stack| stack.may_be_isolated))
        {
            return Err(format!(
                "The project {project} can't be isolated, so it can't join the stack {name}."
            ));
        }
        let taken = stack.map(|stack| existing.host_names(name, stack));
        for (project, contested) in
            members
                .iter()
                .zip(names::contested(members, taken.as_ref(), all)?)
        {
            let stack = JointStack {
                name: name.to_owned(),
                contested,
                opened_by: opened_by.map(str::to_owned),
            };
            self.stacks.insert(project.name.to_owned(), stack);
        }
        Ok(())
    }
}

/// Returns the stack of an earlier run that has the volumes, or else a free name.
fn stack_name(
    overlaps: &[&Overlap<'_>],
    existing: &Existing,
    taken: &mut Names,
) -> Result<String, String> {
    let stacks = BTreeSet::from_iter(overlaps.iter().filter_map(|one| one.stack));
    match Vec::from_iter(stacks)[..] {
        [] => loop {
            let name = taken.claim(
                &host_label(&format!("shared-{}", overlaps[0].volume.name), "shared"),
                '-',
            );
            if !existing.has_file(&super::stack::file_name(&name)) {
                return Ok(name);
            }
        },
        [only] => Ok(only.to_owned()),
        [first, second, ..] => Err(format!(
            "An app can join only one of the stacks {first} and {second}."
        )),
    }
}

/// Groups the overlaps that have a project or an earlier stack in common, also through other overlaps.
fn connected<'o, 'a>(overlaps: &'o [Overlap<'a>]) -> Vec<Vec<&'o Overlap<'a>>> {
    #[derive(PartialEq, Eq, PartialOrd, Ord)]
    enum Link<'a> {
        Project(usize),
        Stack(&'a str),
    }
    let links = |position: usize| {
        let overlap = &overlaps[position];
        overlap
            .projects
            .iter()
            .copied()
            .map(Link::Project)
            .chain(overlap.stack.map(Link::Stack))
    };
    let mut linked = BTreeMap::<_, Vec<_>>::new();
    for position in 0..overlaps.len() {
        for link in links(position) {
            linked.entry(link).or_default().push(position);
        }
    }
    let (mut unseen, mut groups) = (BTreeSet::from_iter(0..overlaps.len()), Vec::new());
    while let Some(first) = unseen.pop_first() {
        let (mut group, mut pending) = (Vec::new(), vec![first]);
        while let Some(position) = pending.pop() {
            group.push(&overlaps[position]);
            let others = links(position)
                .filter_map(|link| linked.remove(&link))
                .flatten();
            pending.extend(others.filter(|other| unseen.remove(other)));
        }
        groups.push(group);
    }
    groups
}
