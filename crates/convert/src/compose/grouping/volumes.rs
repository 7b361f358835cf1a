//! Finds the sources that overlap, and decides whether one volume can replace them.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::viewers::{self, Viewers};
use super::{Project, SharedVolume};
use crate::compose::existing::Existing;
use crate::compose::facts::Index;
use crate::compose::facts::mounts::{FOLDER, is_kept_on_member, parents};

/// The fact that a stack has a volume. The key is `STACK/VOLUME`, and the value the key of its source.
pub(in crate::compose) const STACK_VOLUME: &str = "stack-volume";

/// A project that mounts the data of more projects than this is a tool, such as a file browser.
const MAX_PROJECTS_INSIDE: usize = 2;

/// A mount of a folder or of a named volume.
#[derive(Debug)]
pub(in crate::compose) struct VolumeClaim {
    /// Identifies the source in all projects.
    pub(in crate::compose) key: String,
    pub(in crate::compose) service: String,
    pub(in crate::compose) kind: MountKind,
    /// Whether the app's `files` go into the volume.
    pub(in crate::compose) has_config: bool,
    /// Whether `homelabctl cp` can write the whole source through this mount.
    pub(in crate::compose) can_fill: bool,
    pub(in crate::compose) is_backup_tool: bool,
    /// Whether the source seems to be a folder that only its app needs.
    pub(in crate::compose) is_own: bool,
}

/// What a mount would be if nothing else had its files.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::compose) enum MountKind {
    /// A volume of this name.
    Data(String),
    /// A read-only folder of the member.
    Reader,
    /// A copy in `files`, because the folder is small and read-only.
    Copy,
    /// A folder of the member that people or other programs fill.
    Media,
    /// It can't be a part of a stack's volume.
    Fixed,
}

/// The mounts of one source and of all that is inside it.
pub(super) struct Overlap<'a> {
    /// Each has the position of its project.
    pub(super) claims: Vec<(usize, &'a VolumeClaim)>,
    /// The positions of the projects without errors.
    pub(super) projects: BTreeSet<usize>,
    pub(super) volume: SharedVolume,
    /// The stack of an earlier run that has the volume.
    pub(super) stack: Option<&'a str>,
    pub(super) obstacle: Option<String>,
}

pub(super) fn overlaps<'a>(
    projects: &[Project<'a>],
    earlier: &'a Index,
    existing: &Existing,
) -> (Vec<Overlap<'a>>, Viewers) {
    let declared = declared(earlier, existing);
    // A project with errors may join later. But one that mounts a parent is often a tool for Docker, which never will.
    let claims = projects
        .iter()
        .filter(|one| !one.has_errors)
        .flat_map(|one| &one.needs.claims)
        .filter(|claim| claim.kind != MountKind::Copy);
    let own = viewers::own_keys(claims.clone());
    let keys: HashSet<&str> = claims.map(|claim| claim.key.as_str()).collect();
    let overlap = |(root, mut claims): (&str, Vec<(usize, &'a VolumeClaim)>)| {
        let old = declared.get(root).copied();
        // A reader keeps its copy of config files, because it may start before the app that writes them into the volume.
        if claims.iter().any(|(_, claim)| claim.has_config) {
            claims.retain(|(_, claim)| claim.kind != MountKind::Copy);
        }
        // Where the files can't stay on the member, the other projects share them without the backup tool.
        if old.is_some() || !root.starts_with(FOLDER) {
            let users: HashSet<_> = claims
                .iter()
                .filter(|(_, claim)| !claim.is_backup_tool)
                .map(|(position, _)| *position)
                .collect();
            claims.retain(|(position, _)| users.contains(position));
        }
        claims
            .retain(|(position, claim)| !(projects[*position].has_errors && claim.is_backup_tool));
        let converted = Vec::from_iter(
            claims
                .iter()
                .copied()
                .filter(|(position, _)| !projects[*position].has_errors),
        );
        if converted.is_empty()
            || old.is_none() && claims.len() == 1
            || converted
                .iter()
                .any(|(_, claim)| claim.kind == MountKind::Fixed)
        {
            return None;
        }
        let (name, obstacle) = match old {
            Some((_, name)) => (name, None),
            None if is_kept_on_member(root, own.contains(root), earlier) => return None,
            None => match (tool(root, &converted, projects), new_name(root, &converted)) {
                (None, None) => return None,
                (tool, name) => (name.unwrap_or_default(), tool),
            },
        };
        Some(Overlap {
            claims,
            projects: converted.iter().map(|(position, _)| *position).collect(),
            volume: SharedVolume {
                root: root.to_owned(),
                name: name.to_owned(),
                exists: old.is_some(),
                filled_by: converted
                    .iter()
                    .find(|(_, claim)| claim.key == root && claim.can_fill)
                    .map(|(position, _)| projects[*position].name.to_owned()),
            },
            stack: old.map(|(stack, _)| stack),
            obstacle,
        })
    };
    // Each round finds the roots that no volume can replace. The next one leaves the own folders inside them alone.
    let mut open = HashSet::new();
    loop {
        let (mut by_root, mut viewers) = (BTreeMap::<&str, Vec<_>>::new(), Viewers::default());
        for (position, project) in projects.iter().enumerate() {
            for claim in &project.needs.claims {
                let outwards_in = || parents(&claim.key).chain([claim.key.as_str()]);
                let root = outwards_in()
                    .find(|key| declared.contains_key(key))
                    .or_else(|| {
                        let outermost = outwards_in().find(|key| keys.contains(key))?;
                        let inner =
                            outwards_in().find(|key| own.contains(key) && !open.contains(key));
                        let inner = inner.filter(|_| open.contains(outermost));
                        inner
                            .inspect(|root| viewers.add(root, project.name, &claim.service))
                            .or(Some(outermost))
                    });
                if let Some(root) = root.filter(|root| !open.contains(root)) {
                    by_root.entry(root).or_default().push((position, claim));
                }
            }
        }
        let (mut found, known) = (Vec::new(), open.len());
        for (root, claims) in by_root {
            let has_own = claims
                .iter()
                .any(|(_, claim)| claim.key != root && own.contains(claim.key.as_str()));
            // A backup tool must keep seeing the data, or it would save old files.
            let is_saved = claims.iter().any(|(position, claim)| {
                claim.is_backup_tool && !claim.is_own && !projects[*position].has_errors
            });
            let overlap = overlap((root, claims));
            if has_own && !is_saved && overlap.as_ref().is_none_or(|one| one.obstacle.is_some()) {
                open.insert(root);
            }
            found.extend(overlap);
        }
        if open.len() == known {
            return (found, viewers);
        }
    }
}

/// Returns the stack and the volume that each source has from an earlier run, unless the user has removed them.
fn declared<'a>(earlier: &'a Index, existing: &Existing) -> HashMap<&'a str, (&'a str, &'a str)> {
    let volumes = earlier
        .with_prefix(STACK_VOLUME, "")
        .filter_map(|(key, users)| {
            let (stack, volume) = key.split_once('/')?;
            let exists = existing.stacks.get(stack)?.volumes.contains(volume);
            exists.then_some((users.first()?.value.as_str(), (stack, volume)))
        });
    volumes.collect()
}

/// Returns the name of the volume, if the outermost source holds an app's data.
fn new_name<'a>(root: &str, claims: &[(usize, &'a VolumeClaim)]) -> Option<&'a str> {
    let mut outermost = claims
        .iter()
        .filter(|(_, claim)| claim.key == root)
        .map(|(_, claim)| &claim.kind);
    if outermost.clone().any(|kind| *kind == MountKind::Media) {
        return None;
    }
    outermost.find_map(|kind| match kind {
        MountKind::Data(name) => Some(name.as_str()),
        _ => None,
    })
}

/// Says which service would pull unrelated projects into one stack.
fn tool(root: &str, claims: &[(usize, &VolumeClaim)], projects: &[Project<'_>]) -> Option<String> {
    let data = || {
        claims
            .iter()
            .filter(|(_, claim)| matches!(claim.kind, MountKind::Data(_)))
    };
    let backup = claims.iter().find(|(position, claim)| {
        claim.is_backup_tool
            && claims
                .iter()
                .all(|(other, claim)| other != position || claim.is_backup_tool)
            && data().any(|(other, _)| other != position)
    });
    let inside: HashMap<_, _> = data()
        .filter(|(_, claim)| claim.key != root)
        .map(|(position, claim)| (&claim.key, position))
        .collect();
    let has_many = HashSet::<_>::from_iter(inside.into_values()).len() > MAX_PROJECTS_INSIDE;
    let (position, VolumeClaim { service, .. }) = backup.or_else(|| {
        claims
            .iter()
            .find(|(_, claim)| has_many && claim.key == root)
    })?;
    Some(format!(
        "The service {service} mounts the data of other projects, as a backup tool does. To give them volumes, convert with `--skip {}/{service}`.",
        projects[*position].name
    ))
}
