//! Finds the changes of an app's volumes, mounts and files after which the app would no longer see its current data.
//! Also finds a change of `files` that has no effect, because a volume keeps the old file.

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::volume_copy::{MOUNT_PATH, StoredVolume};
use domain_spec::app::device::disk_path;
use domain_spec::app::mount::is_within;
use domain_spec::app::{AppSpec, AppType, Extension, StackMount, key, volume_name};
use domain_spec::stack;
use domain_spec::value::issue::{Issue, attribute, element};

use super::image_volumes::{mounts_tmpfs, unkept};

/// Data that an app has now, and won't find after a change.
#[derive(Debug, PartialEq, Eq)]
pub struct LeftBehind {
    /// The path of a VOLUME or of a file, or the name of a volume in Incus.
    pub data: String,
    pub issue: Issue,
}

/// Returns the paths at which `spec` mounts data.
fn data_paths(spec: &AppSpec) -> impl Iterator<Item = &str> {
    let own = spec.volumes.values().map(|one| one.path.as_str());
    own.chain(spec.stack_volumes.values().map(|one| one.path.as_str()))
        .chain(spec.mounts.values().map(|one| one.path.as_str()))
}

/// Returns the name and path of each new volume that should be filled with the files that a workload of `before` has at
/// that path on its root disk.
pub fn carried<'a>(spec: &'a AppSpec, before: &AppSpec) -> BTreeMap<&'a str, &'a str> {
    let is_container =
        |one: &AppSpec| one.r#type == AppType::GenericExclusive && one.image.is_oci();
    let is_mounted = |path: &str| {
        let disks = before.workload.devices.values().filter_map(disk_path);
        let caches = before.workload.tmpfs.keys().map(String::as_str);
        let mut all = data_paths(before).chain(disks).chain(caches);
        all.any(|top| top != "/" && is_within(path, top))
    };
    let volumes = spec.volumes.iter().filter(|(name, volume)| {
        spec.name == before.name
            && is_container(spec)
            && is_container(before)
            && !before.volumes.contains_key(*name)
            && !is_mounted(&volume.path)
    });
    volumes
        .map(|(name, volume)| (name.as_str(), volume.path.as_str()))
        .collect()
}

/// Returns the data on the root disk that won't be copied into a new mount at its path. That data is lost when the
/// running workload is deleted. `stored` lists the existing volumes. Nothing is copied for a stopped app.
pub fn first_kept(
    spec: &AppSpec,
    before: &AppSpec,
    facts: &Facts,
    stored: &[StoredVolume],
    is_stopped: bool,
) -> Vec<LeftBehind> {
    let can_fill = facts
        .server
        .extensions
        .contains(Extension::INITIAL_COPY.name)
        && !mounts_tmpfs(&facts.server)
        && !is_stopped;
    let (mut left, mut filled) = (Vec::new(), Vec::new());
    for (name, path) in carried(spec, before) {
        let has =
            |one: &StoredVolume, key, value| one.config.get(key).is_some_and(|own| own == value);
        // Skip a volume that is in use, because an interrupted rollout has created it.
        let old = stored.iter().find(|one| {
            has(one, key::APP, spec.name.as_str())
                && has(one, key::VOLUME, name)
                && !has(one, key::NEW, "true")
                && one.users.is_empty()
        });
        left.extend(old.map(|old| hidden_by(&spec.name, path, old)));
        filled.extend((can_fill || old.is_some()).then_some(path));
    }
    let mut others = unfilled(spec, before, facts);
    others.retain(|one| !filled.iter().any(|top| is_within(&one.data, top)));
    left.into_iter().chain(others).collect()
}

/// Returns each volume that a destroyed app of the same name has left behind, unless the new app mounts it as before.
pub(super) fn left_by_destroy(spec: &AppSpec, stored: &[StoredVolume]) -> Vec<LeftBehind> {
    let app = &spec.name;
    let left = stored.iter().filter_map(|old| {
        let (key, path) = (old.config.get(key::VOLUME)?, old.config.get(MOUNT_PATH)?);
        if old.name != volume_name(app, None, key) || is_root_disk(&old.name) {
            return None;
        }
        if let Some(new) = spec.volumes.get(key) {
            return other_path(app, key, old.name.clone(), [path, &new.path]);
        }
        // The app has used another volume at that path since.
        let successor = spec.volumes.iter().find(|(_, new)| new.path == *path);
        let successor = successor.map(|(key, _)| volume_name(app, None, key));
        let is_replaced = stored.iter().any(|one| Some(&one.name) == successor.as_ref());
        (!is_replaced).then(|| LeftBehind {
            data: old.name.clone(),
            issue: Issue::new(
                attribute("volumes"),
                format!("App {app} starts without its earlier data in {path:?}"),
                format!("That data is in {}. To use it, give the entry of `volumes` for this path the name {key}.", old.name),
            ),
        })
    });
    left.collect()
}

/// Describes the entry `name` of `volumes` if its path changes. `data` is the volume's name in Incus.
fn other_path(app: &str, name: &str, data: String, [old, new]: [&String; 2]) -> Option<LeftBehind> {
    (old != new).then(|| LeftBehind {
        data,
        issue: Issue::new(
            attribute("volumes"),
            format!("The files of app {app} move from {old:?} to {new:?}"),
            format!(
                "Volume {name} keeps its content, and gets another path. If the program still looks in {old:?}, it \
                 starts without its data. To keep both paths, leave this entry as it was, and add another one."
            ),
        ),
    })
}

/// Returns the warning that a new generation may lose data, for when the VOLUME paths of its image can't be read from
/// the registry.
pub fn unknown_volumes(spec: &AppSpec, before: &AppSpec) -> Option<LeftBehind> {
    let is_new_generation = spec.unsized_hash() != before.unsized_hash();
    (spec.image.is_oci() && is_new_generation).then(|| LeftBehind {
        data: "/".to_owned(),
        issue: Issue::new(
            attribute("image"),
            format!("App {} may have data outside its volumes", spec.name),
            "The provider can't read from the registry which paths the image declares as a VOLUME. Try again \
             when the registry answers.",
        ),
    })
}

fn hidden_by(app: &str, path: &str, old: &StoredVolume) -> LeftBehind {
    let name = &old.name;
    let issue = Issue::new(
        attribute("volumes"),
        format!("App {app} starts without its present data in {path:?}"),
        format!(
            "The volume {name} exists already. The app gets the files in it, and loses those that it has at this path \
             now. Go on if the volume has the data that you want. To keep the present files instead, give this entry of \
             `volumes` another name."
        ),
    );
    LeftBehind {
        data: path.to_owned(),
        issue,
    }
}

/// Returns each VOLUME path of the image that `spec` persists and `before` doesn't. The app starts without the data
/// that it has written there.
fn unfilled(spec: &AppSpec, before: &AppSpec, facts: &Facts) -> Vec<LeftBehind> {
    let Some(config) = &spec.image.config else {
        return Vec::new();
    };
    let (earlier, now) = (
        unkept(before, &config.volumes, facts),
        unkept(spec, &config.volumes, facts),
    );
    let is_cache = |path: &str| spec.workload.tmpfs.keys().any(|top| is_within(path, top));
    let app = &spec.name;
    let warning = |path: &String| {
        let quoted = shlex::try_quote(path).unwrap_or_default();
        Issue::new(
            attribute("volumes"),
            format!("App {app} starts without its present data in {path:?}"),
            format!(
                "No volume has kept this path so far. The rollout deletes the running workload with what it has written there. \
                 To save that, run `homelabctl exec {app} -- tar -C {quoted} -c . >{app}.tar` before you apply. The guide \
                 \"Convert Compose files\" has the commands that fill a volume."
            ),
        )
    };
    let kept = earlier.difference(&now).filter(|path| !is_cache(path));
    let left = |path: &String| LeftBehind {
        data: path.clone(),
        issue: warning(path),
    };
    kept.map(left).collect()
}

/// Returns each volume or mount whose path, subpath or source changes, or that a new volume partly hides. A program
/// that still uses the old path starts without its data.
pub fn new_paths(spec: &AppSpec, before: &AppSpec) -> Vec<LeftBehind> {
    let own = spec.volumes.iter().filter_map(|(name, volume)| {
        let data = volume_name(&before.name, None, name);
        Some((name, data, &before.volumes.get(name)?.path, &volume.path))
    });
    let shared = spec.stack_volumes.iter().filter_map(|(name, mount)| {
        let old = before
            .stack_volumes
            .get(name)
            .filter(|old| old.volume == mount.volume)?;
        let data = stack::volume_name(spec.stack.as_deref()?, &mount.volume);
        Some((name, data, &old.path, &mount.path))
    });
    let changed = own
        .chain(shared)
        .filter_map(|(name, data, old, new)| other_path(&spec.name, name, data, [old, new]));
    let changed = changed.chain(new_subpaths(spec, before));
    changed
        .chain(changed_mounts(spec, before))
        .chain(covered_folders(spec, before))
        .collect()
}

/// Returns each writable entry of `mounts` that is gone, or has another source.
fn changed_mounts(spec: &AppSpec, before: &AppSpec) -> impl Iterator<Item = LeftBehind> {
    let gone = before.mounts.values().filter(|old| {
        let mut new = spec.mounts.values();
        !old.read_only
            && !new
                .any(|new| new.path == old.path && new.source.to_string() == old.source.to_string())
    });
    gone.map(|old| LeftBehind {
        data: old.path.clone(),
        issue: Issue::new(
            attribute("mounts"),
            format!("App {} starts without its present data in {:?}", spec.name, old.path),
            format!("The data stays in {}, which the app no longer mounts there. Copy it to its new place first.", old.source),
        ),
    })
}

/// Returns each new volume or tmpfs that hides a folder of another volume, or of a mount.
pub(super) fn covered_folders(
    spec: &AppSpec,
    before: &AppSpec,
) -> impl Iterator<Item = LeftBehind> {
    let own = spec.volumes.values().map(|one| &one.path);
    let paths = own.chain(spec.stack_volumes.values().map(|one| &one.path));
    let new = paths.chain(spec.workload.tmpfs.keys()).filter(|path| {
        data_paths(before).all(|old| old != *path) && !before.workload.tmpfs.contains_key(*path)
    });
    new.filter_map(|path| {
        let top = data_paths(before).find(|top| is_within(path, top))?;
        Some(LeftBehind {
            data: path.clone(),
            issue: Issue::new(
                attribute("volumes"),
                format!("App {} starts without its present data in {path:?}", spec.name),
                format!("The new mount starts empty. It hides this folder of what the app mounts at {top:?}. Save the folder with `homelabctl cp` first."),
            ),
        })
    })
}

fn new_subpaths(spec: &AppSpec, before: &AppSpec) -> impl Iterator<Item = LeftBehind> {
    let folder = |mount: &StackMount| format!("/{}", mount.subpath.as_deref().unwrap_or_default());
    spec.stack_volumes.values().filter_map(move |new| {
        let old = before.stack_volumes.values().find(|old| old.path == new.path && old.volume == new.volume)?;
        (old.subpath != new.subpath).then(|| LeftBehind {
            data: stack::volume_name(spec.stack.as_deref().unwrap_or_default(), &new.volume),
            issue: Issue::new(
                attribute("volumes"),
                format!("App {} gets other files in {:?}", spec.name, new.path),
                format!("It mounts {:?} of volume {}, and its present files stay in {:?}. To keep them, change `subpath` back.", folder(new), new.volume, folder(old)),
            )
        })
    })
}

/// Describes a declared file that the app has edited, and whose declaration changes too.
pub fn edited_file(app: &str, path: String) -> LeftBehind {
    let quoted = shlex::try_quote(&path).unwrap_or_default();
    let issue = Issue::new(
        attribute("files"),
        format!("App {app} loses its own edits of {path:?}"),
        format!(
            "The app has edited this file, and you have changed or removed its declaration. \
             `homelabctl exec {app} -- cat {quoted}` shows the app's version. Take what you need into your content."
        ),
    );
    LeftBehind { data: path, issue }
}

/// Warns about each changed file that the app won't get, because it has `write_once`.
pub fn ignored_files(spec: &AppSpec, before: &AppSpec) -> Vec<Issue> {
    let ignored = spec.files.iter().filter(|(path, new)| {
        new.write_once
            && before
                .files
                .get(*path)
                .is_some_and(|old| old.write_once && old != *new)
    });
    let warning = |(path, _): (&String, _)| {
        let (app, quoted) = (&spec.name, shlex::try_quote(path).unwrap_or_default());
        Issue::new(
            element("files", path),
            format!("App {app} keeps its own version of {path:?}"),
            format!(
                "The file has `write_once`, so your change won't reach the app. If only you edit the file, remove `write_once`. \
                 Otherwise run `homelabctl exec {app} -- rm {quoted}` before you apply."
            ),
        )
    };
    ignored.map(warning).collect()
}
