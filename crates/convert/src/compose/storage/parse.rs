//! Reads the mounts of a service, and the top-level `volumes`.

mod forms;

use std::collections::HashMap;
use std::path::Path;

use forms::{Parts, Tmpfs, long_form, short_form};

use super::content::looks_like_file;
use super::shares::{Share, Shares};
use crate::compose::app::App;
use crate::compose::context::{Context, last_wins};
use crate::compose::facts::mounts::normalize;
use crate::compose::grouping::SharedVolume;
use crate::compose::limits;

use crate::compose::text::{HIDDEN, Text};
use crate::report::{Diagnostic, Location, Result};
use crate::yaml::{Fields, Node};

pub(super) struct Mount {
    pub(super) source: Source,
    pub(super) target: String,
    pub(super) is_read_only: bool,
    pub(super) location: Location,
    /// The entry of the top-level `volumes` that the mount names.
    pub(super) volume: Option<DockerVolume>,
    /// The folder in the volume that the app sees.
    pub(super) subpath: Option<String>,
    /// The volume that the run has chosen for this mount and those that overlap with it.
    pub(super) shared: Option<SharedVolume>,
    /// Whether the source seems to be a folder that only its app needs.
    pub(super) is_own: bool,
}

/// A named volume, as the other projects on the Docker host see it.
#[derive(Clone)]
pub(super) struct DockerVolume {
    pub(super) name: String,
    pub(super) is_external: bool,
    /// Whether the name begins with that of the project.
    pub(super) has_default_name: bool,
}

#[derive(Clone)]
pub(super) enum Source {
    /// A volume that only this mount has, with the name of its service.
    Anonymous(String),
    Named(String),
    /// A file or a folder of the Docker host.
    Path(Text),
    Share(Share),
}

/// What the top-level `volumes` says about a volume.
pub(super) enum Declaration {
    Usable(Source),
    /// A share with an error, which counts only if a service mounts it.
    Faulty(Diagnostic),
    /// It has a driver or a file system that the provider lacks.
    Unsupported,
}

pub(super) type NamedVolumes = HashMap<String, (Declaration, DockerVolume)>;

pub(super) fn declarations(
    node: Option<&Node>,
    shares: &Shares,
    context: &mut Context<'_>,
) -> NamedVolumes {
    let mut declared = NamedVolumes::new();
    for (name, volume) in node
        .and_then(|node| context.report.ok(node.entries()))
        .unwrap_or_default()
    {
        let source = declaration(name, volume, shares, context);
        let in_docker = docker_volume(name, volume, context);
        let both = context.report.ok(source).zip(context.report.ok(in_docker));
        declared.extend(both.map(|both| (name.to_string(), both)));
    }
    declared
}

fn docker_volume(key: &str, volume: &Node, context: &mut Context<'_>) -> Result<DockerVolume> {
    let [name, external] =
        ["name", "external"].map(|key| volume.get(key).filter(|node| !node.is_null()));
    // Old files have `external: { name: … }`.
    let name = name.or_else(|| external?.get("name"));
    let is_external = external.is_some_and(|node| context.flag(node).unwrap_or(true));
    let has_default_name = name.is_none() && !is_external;
    let name = match name.map(|node| context.text(node)).transpose()? {
        Some(name) => context.variables.describe_unknown(&name),
        None if is_external => key.to_owned(),
        None => format!("{}_{key}", context.project.compose_name),
    };
    Ok(DockerVolume {
        name,
        is_external,
        has_default_name,
    })
}

fn declaration(
    name: &str,
    volume: &Node,
    shares: &Shares,
    context: &mut Context<'_>,
) -> Result<Declaration> {
    let mut fields = Fields::of(volume)?;
    fields.take("external");
    fields.ignore(
        &["name", "labels"],
        "The provider creates each volume, and names it after its app or its stack.",
        &mut context.report,
    );
    let [driver, options] = ["driver", "driver_opts"].map(|key| fields.take(key));
    fields.finish(&mut context.report);
    let is_local = driver
        .map(|node| context.value(node))
        .transpose()?
        .is_none_or(|driver| driver == "local");
    let options = match (is_local, options, shares.get(name)) {
        (false, ..) => return Ok(Declaration::Unsupported),
        (_, None, _) => return Ok(Declaration::Usable(Source::Named(name.to_owned()))),
        (_, _, Some(Ok(share))) => return Ok(Declaration::Usable(Source::Share(share))),
        (_, _, Some(Err(error))) => return Ok(Declaration::Faulty(error)),
        (_, Some(options), None) => options,
    };
    let is_bind = options
        .get("o")
        .and_then(|node| node.text().ok())
        .is_some_and(|list| list.split(',').any(|option| option.ends_with("bind")));
    Ok(match options.get("device").filter(|_| is_bind) {
        Some(device) => Declaration::Usable(path_source(context.text(device)?)),
        None => Declaration::Unsupported,
    })
}

/// An entry of a service's `volumes`.
enum Entry<'n> {
    Mount(Box<Mount>),
    Tmpfs {
        target: String,
        size: Option<String>,
        node: &'n Node,
    },
}

/// Returns the mounts of a service, and adds each tmpfs to its app. The last entry for a path wins.
pub(super) fn mounts(
    app: &mut App<'_>,
    declared: &NamedVolumes,
    context: &mut Context<'_>,
) -> Vec<Mount> {
    let mut entries: Vec<Entry<'_>> = anonymous(app, context);
    let anonymous = entries.len();
    if let Some(list) = app.fields.take("volumes") {
        context.each(list, |node, context| {
            entry(app, node, declared, context).map(|one| entries.push(one))
        });
    }
    let target = |entry: &Entry<'_>| match entry {
        Entry::Mount(mount) => mount.target.clone(),
        Entry::Tmpfs { target, .. } => target.clone(),
    };
    let mut entries = last_wins(entries, target);
    // The volumes of the file get their names first.
    let length = entries.len();
    entries.rotate_left(anonymous.min(length));
    let mut mounts = Vec::new();
    for entry in entries {
        match entry {
            Entry::Mount(mount) => mounts.push(*mount),
            Entry::Tmpfs { target, size, node } => limits::add_tmpfs(app, &target, size, node),
        }
    }
    mounts
}

fn entry<'n>(
    app: &App<'_>,
    node: &'n Node,
    declared: &NamedVolumes,
    context: &mut Context<'_>,
) -> Result<Entry<'n>> {
    let Parts {
        source,
        is_path,
        target,
        is_read_only,
        subpath,
        tmpfs,
    } = match Fields::of(node) {
        Ok(fields) => long_form(node, fields, context)?,
        Err(_) => short_form(node, context)?,
    };
    let target = normalize(Path::new(context.known(&target, &node.location)?));
    if let Some(Tmpfs { size }) = tmpfs {
        return Ok(Entry::Tmpfs { target, size, node });
    }
    let named = source
        .as_ref()
        .filter(|_| !is_path)
        .and_then(|name| declared.get(name.as_str()));
    let source = match source {
        None => Source::Anonymous(app.label.clone()),
        Some(path) if is_path => path_source(path),
        Some(name) => match named.map(|(declaration, _)| declaration) {
            Some(Declaration::Usable(source)) => source.clone(),
            Some(Declaration::Faulty(error)) => return Err(error.clone()),
            Some(Declaration::Unsupported) => {
                let alternative = "Mount it on the members and write its folder here";
                return Err(app.refuse(
                    &node.location,
                    "uses a volume with a driver, or with a `type` other than nfs, nfs4, cifs and smb3",
                    alternative,
                ));
            }
            None => Source::Named(name.as_str().to_owned()),
        },
    };
    let (source, subpath) = match subpath {
        Some(node) => below(source, &node, context)?,
        None => (source, None),
    };
    Ok(Entry::Mount(Box::new(Mount {
        source,
        target,
        is_read_only,
        location: node.location.clone(),
        volume: named.map(|(_, volume)| volume.clone()),
        subpath,
        shared: None,
        is_own: false,
    })))
}

/// Returns the anonymous volumes of the service's container.
fn anonymous(app: &App<'_>, context: &Context<'_>) -> Vec<Entry<'static>> {
    let container = context.options.container(app.service);
    let paths = container.iter().flat_map(|one| &one.anonymous_volumes);
    let mount = |path: &String| Mount {
        source: Source::Anonymous(app.label.clone()),
        target: normalize(Path::new(path)),
        is_read_only: false,
        location: app.node.location.clone(),
        volume: None,
        subpath: None,
        shared: None,
        is_own: false,
    };
    paths.map(|path| Entry::Mount(mount(path).into())).collect()
}

/// Applies `volume.subpath`. Only a volume keeps it apart from its source.
fn below(
    source: Source,
    node: &Node,
    context: &mut Context<'_>,
) -> Result<(Source, Option<String>)> {
    let subpath = context.text(node)?;
    if let Source::Share(share) = source {
        return Ok((Source::Share(share.below(&subpath)), None));
    }
    if subpath.as_str().starts_with('/') || subpath.as_str().split('/').any(|name| name == "..") {
        return Err(
            node.error("The `subpath` must be a folder inside the volume, such as `media/films`.")
        );
    }
    if let Source::Path(path) = source {
        return Ok((Source::Path(Text::join([&path, &subpath], "/")), None));
    }
    let names = context.known(&subpath, &node.location)?.split('/');
    let subpath = Vec::from_iter(names.filter(|name| !matches!(*name, "" | "."))).join("/");
    if looks_like_file(&subpath) {
        context.report.warn(&node.location, "The `subpath` seems to name a file, but an app can mount only a folder of a volume. Mount the folder of that file instead.");
    }
    Ok((source, Some(subpath).filter(|path| !path.is_empty())))
}

/// Begins each relative path with a dot, which the long form doesn't require.
fn path_source(path: Text) -> Source {
    Source::Path(if path.as_str().starts_with(['/', '.', '~', HIDDEN]) {
        path
    } else {
        Text::join([&".".into(), &path], "/")
    })
}
