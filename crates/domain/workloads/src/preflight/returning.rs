//! Compares a new app with the destroyed apps that it may be. It must see each volume that they have left as they did.
//!
//! A tombstone has the last declaration of its app. It therefore stays as long as a volume of that declaration.

use std::collections::BTreeSet;

use domain_fleet::observation::place;
use domain_fleet::store::Fleet;
use domain_fleet::store::entry::Entry;
use domain_fleet::volume_copy::StoredVolume;
use domain_spec::app::mount::is_within;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::{AppSpec, is_volume_name, key, volume_name};
use domain_spec::stack;
use domain_spec::value::issue::{Issue, attribute};

use super::changed_mounts::{LeftBehind, covered_folders, left_by_destroy};

/// An entry of `volumes`, or a kept root disk.
struct Mounted<'a> {
    key: &'a str,
    /// The volume's name in Incus, without a replica's number.
    volume: String,
    path: &'a str,
    from_stack: Option<&'a str>,
    subpath: Option<&'a str>,
}

fn mounted(spec: &AppSpec) -> impl Iterator<Item = Mounted<'_>> {
    let own = spec.volumes.iter().map(|(key, volume)| Mounted {
        key,
        volume: volume_name(&spec.name, None, key),
        path: &volume.path,
        from_stack: None,
        subpath: None,
    });
    let shared = spec.stack_volumes.iter().map(|(key, mount)| Mounted {
        key,
        volume: stack::volume_name(spec.stack.as_deref().unwrap_or_default(), &mount.volume),
        path: &mount.path,
        from_stack: Some(&mount.volume),
        subpath: mount.subpath.as_deref(),
    });
    own.chain(shared)
}

fn root_disk(spec: &AppSpec) -> Option<Mounted<'_>> {
    spec.keeps_root_disk().then(|| Mounted {
        key: ROOT_DISK,
        volume: volume_name(&spec.name, None, ROOT_DISK),
        path: "/",
        from_stack: None,
        subpath: None,
    })
}

impl Mounted<'_> {
    fn exists(&self, app: &str, stored: &[StoredVolume]) -> bool {
        stored.iter().any(|one| match self.from_stack {
            Some(_) => one.name == self.volume,
            None => {
                one.config.get(key::APP).is_some_and(|owner| owner == app)
                    && is_volume_name(app, &place(&one.config), self.key, &one.name)
            }
        })
    }

    fn overlaps(&self, other: &Self) -> bool {
        is_within(self.path, other.path) || is_within(other.path, self.path)
    }

    fn shows_same(&self, other: &Self) -> bool {
        (&self.volume, self.path, self.subpath) == (&other.volume, other.path, other.subpath)
    }

    /// Describes this volume of `before` for an app that doesn't get it.
    fn left_behind(self, app: &str, before: &AppSpec) -> LeftBehind {
        let Self {
            key, volume, path, ..
        } = self;
        let (old, stack) = (&before.name, before.stack.as_deref().unwrap_or_default());
        let advice = match self.from_stack {
            None if old != app => format!(
                "If this is that app, give it its old name. Or accept an empty start, and run this after the apply:\n\n  homelabctl restore {app} --from {old}"
            ),
            None => {
                format!("To use it, declare this in `volumes`:\n\n  {key} = {{ path = {path:?} }}")
            }
            Some(shared) => {
                let subpath = self.subpath.map(|folder| format!(", subpath = {folder:?}"));
                format!(
                    "To use it, keep the app in stack {stack}, and declare this in `volumes`:\n\n  {key} = {{ path = {path:?}, from_stack = {shared:?}{} }}",
                    subpath.unwrap_or_default()
                )
            }
        };
        let issue = Issue::new(
            attribute("volumes"),
            format!("App {app} starts without its earlier data in {path:?}"),
            format!("That data is from app {old}, and stays in {volume}. {advice}"),
        );
        LeftBehind {
            data: volume,
            issue,
        }
    }
}

/// Whether an app of another name may be `old`: it runs the same program, and keeps data in the same place.
fn resembles(spec: &AppSpec, old: &AppSpec) -> bool {
    let [new_program, old_program] =
        [spec, old].map(|one| one.image.full_name().map(|name| name.repository));
    (spec.names_same_image(old) || new_program.is_some() && new_program == old_program)
        && (spec.keeps_root_disk() && old.keeps_root_disk()
            || mounted(spec).any(|new| mounted(old).any(|old| new.overlaps(&old))))
}

/// Returns the last declaration of each app that the new app `spec` may be.
///
/// An app of the same name counts even before its destroy, which the same apply may do. It hides the apps that were
/// created before its destroy, because those are its neighbours or its own predecessors.
pub fn predecessors<'a>(spec: &AppSpec, fleet: &'a Fleet) -> Vec<&'a AppSpec> {
    let entries = fleet.apps.values().filter_map(|app| app.entry.as_ref());
    let (own, others): (Vec<_>, Vec<_>) = entries
        .filter(|entry| entry.created.is_some())
        .filter_map(|entry| Some((entry, entry.spec.as_ref()?)))
        .partition(|(_, old)| old.name == spec.name);
    let is_later = |other: &Entry| {
        own.iter()
            .all(|(own, _)| own.deleted.is_some() && other.created > own.deleted)
    };
    let others = others
        .iter()
        .filter(|(entry, old)| entry.deleted.is_some() && is_later(entry) && resembles(spec, old));
    own.iter().chain(others).map(|(_, old)| *old).collect()
}

/// Returns the living apps that the new app `spec` may be. They count if its create can come before their destroy.
///
/// An app of the same name hides them as it does in [`predecessors`].
pub fn living_predecessors<'a>(spec: &AppSpec, fleet: &'a Fleet) -> Vec<&'a AppSpec> {
    let own = fleet.apps.get(&spec.name);
    let own = own.and_then(|app| app.entry.as_ref());
    let is_later =
        |other: &Entry| own.is_none_or(|own| own.deleted.is_some() && other.created > own.deleted);
    let entries = fleet.apps.values().filter_map(|app| app.entry.as_ref());
    entries
        .filter(|entry| entry.deleted.is_none() && is_later(entry))
        .filter_map(|entry| entry.spec.as_ref())
        .filter(|old| resembles(spec, old))
        .collect()
}

/// Returns the names of the app and of the stack that own the volumes of `spec`.
pub fn owners(spec: &AppSpec) -> impl Iterator<Item = &String> {
    let app = spec.has_data().then_some(&spec.name);
    let stack = spec.stack.iter().filter(|_| !spec.stack_volumes.is_empty());
    app.into_iter().chain(stack)
}

/// Whether a volume that `spec` mounts exists, or its kept root disk.
pub fn has_volumes(spec: &AppSpec, stored: &[StoredVolume]) -> bool {
    let mut all = mounted(spec).chain(root_disk(spec));
    all.any(|one| one.exists(&spec.name, stored))
}

/// Returns the data of the [`predecessors`] that the new app `spec` wouldn't see.
pub fn left_behind(
    spec: &AppSpec,
    predecessors: &[&AppSpec],
    stored: &[StoredVolume],
) -> Vec<LeftBehind> {
    // The volumes tell about an app whose tombstone is gone.
    let mut left = left_by_destroy(spec, stored);
    for before in predecessors {
        // An app of the same name boots the disk, if it keeps one.
        let disk = root_disk(before)
            .filter(|disk| before.name != spec.name && disk.exists(&before.name, stored));
        left.extend(disk.map(|disk| disk.left_behind(&spec.name, before)));
        for old in mounted(before).filter(|old| old.exists(&before.name, stored)) {
            // An app may drop a shared volume, which stays with its stack.
            let is_needed = old.from_stack.is_none()
                || mounted(spec).any(|new| new.volume == old.volume || new.overlaps(&old));
            if mounted(spec).any(|new| new.shows_same(&old)) {
                let covered = covered_folders(spec, before);
                left.extend(covered.filter(|one| is_within(&one.data, old.path)));
            } else if is_needed {
                left.push(old.left_behind(&spec.name, before));
            }
        }
    }
    let mut seen = BTreeSet::new();
    left.retain(|one| seen.insert(one.data.clone()));
    left
}
