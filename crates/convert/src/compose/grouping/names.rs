//! Keeps the host names of projects apart when they share a stack, so that no app reaches the `db` of another project.
//!
//! A name of the stack wins over one of a private network. So a contested name becomes no alias in the stack, and its
//! project keeps it on a private network of its own.

use std::collections::{BTreeSet, HashMap};

use super::Project;
use crate::compose::facts::Index;
use crate::compose::facts::host_names::names_on;

/// Returns the contested aliases of each project, or why the projects can't share a stack.
/// `taken` has the host names in the stack, if an earlier run has written it.
pub(super) fn contested(
    members: &[&Project<'_>],
    taken: Option<&BTreeSet<&str>>,
    all: &Index,
) -> Result<Vec<BTreeSet<String>>, String> {
    // A name → each project that has it, and on which private network.
    let mut holders = HashMap::<&str, Vec<(&str, Option<&String>)>>::new();
    for project in members {
        for name in project.needs.apps.iter().chain(&project.needs.aliases) {
            holders.entry(name).or_default().push((project.name, None));
        }
    }
    for network in BTreeSet::from_iter(members.iter().flat_map(|one| &one.needs.private_networks)) {
        for (name, project) in names_on(network, all) {
            holders
                .entry(name)
                .or_default()
                .push((project, Some(network)));
        }
    }
    let apps = BTreeSet::from_iter(members.iter().flat_map(|one| &one.needs.apps));
    let is_taken = |name: &str| taken.is_some_and(|names| names.contains(name));
    let of_project = |project: &&Project<'_>| {
        let needs = project.needs;
        let rivals = |name: &str| {
            holders[name]
                .iter()
                .filter(|(other, _)| *other != project.name)
        };
        // A new alias in an earlier stack could hide a name that its apps use.
        let contested = needs
            .aliases
            .iter()
            .filter(|name| taken.is_some() || rivals(name).next().is_some());
        let is_ambiguous = |name: &String| {
            let mut networks = rivals(name).filter_map(|(_, network)| *network);
            is_taken(name)
                || apps.contains(name)
                || networks.any(|one| needs.private_networks.contains(one))
        };
        let of_app = needs.apps.iter().find(|name| is_taken(name));
        match of_app.or_else(|| {
            contested
                .clone()
                .find(|name| needs.apps.len() > 1 && is_ambiguous(name))
        }) {
            Some(name) => Err(format!(
                "In one stack, the name {name} would lead the project {} to the wrong app. For a shared volume, rename that service.",
                project.name
            )),
            None => Ok(contested.cloned().collect()),
        }
    };
    members.iter().map(of_project).collect()
}
