//! Finds a change of `volumes` after which an app doesn't find its present data, and a change of
//! `files` that its volume hides.

use domain_fleet::facts::Facts;
use domain_spec::app::mount::is_within;
use domain_spec::app::{AppSpec, StackMount, volume_name};
use domain_spec::stack;
use domain_spec::value::issue::{Issue, attribute, element};

use super::image_volumes::unkept;

/// Data that an app has now, and won't find after a change.
#[derive(Debug, PartialEq, Eq)]
pub struct LeftBehind {
    /// The path of a VOLUME or of a file, or the name of a volume in Incus.
    pub data: String,
    pub issue: Issue,
}

/// Returns each VOLUME of the image that `spec` keeps and `before` doesn't. Its data ends with the running workload.
pub fn first_kept(spec: &AppSpec, before: &AppSpec, facts: &Facts) -> Vec<LeftBehind> {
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

/// Returns each volume that gets another path. A program that still uses the old path starts empty.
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
    let changed = own.chain(shared).filter_map(|(name, data, old, new)| {
        (old != new).then(|| LeftBehind {
            data,
            issue: Issue::new(
                attribute("volumes"),
                format!("The files of app {} move from {old:?} to {new:?}", spec.name),
                format!(
                    "Volume {name} keeps its content, and gets another path. If the program still looks in {old:?}, it \
                     starts without its data. To keep both paths, leave this entry as it was, and add another one."
                ),
            )
        })
    });
    changed.chain(new_subpaths(spec, before)).collect()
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

/// Warns about each change of a file that `write_once` keeps from the app.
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
                "The file has `write_once`. To replace it, run `homelabctl exec {app} -- rm {quoted}` before you apply."
            ),
        )
    };
    ignored.map(warning).collect()
}
