//! Reads the short and the long form of a mount, and the top-level `volumes`.

use std::collections::HashMap;

use super::content::looks_like_file;
use super::shares::{Share, Shares};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::grouping::SharedVolume;
use crate::compose::limits;
use crate::compose::settings::clean_path;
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

/// Returns `None` for a tmpfs, which it adds to the app.
pub(super) fn mount(
    app: &mut App<'_>,
    node: &Node,
    declared: &NamedVolumes,
    context: &mut Context<'_>,
) -> Result<Option<Mount>> {
    let parts = match Fields::of(node) {
        Ok(fields) => long_form(app, node, fields, context)?,
        Err(_) => Some(short_form(node, context)?),
    };
    let Some(Parts {
        source,
        is_path,
        target,
        is_read_only,
        subpath,
    }) = parts
    else {
        return Ok(None);
    };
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
    let target = context
        .known(&clean_path(&target), &node.location)?
        .to_owned();
    Ok(Some(Mount {
        source,
        target,
        is_read_only,
        location: node.location.clone(),
        volume: named.map(|(_, volume)| volume.clone()),
        subpath,
        shared: None,
    }))
}

/// Adds the anonymous volumes of the service's container that the file doesn't list.
pub(super) fn add_anonymous(app: &App<'_>, mounts: &mut Vec<Mount>, context: &Context<'_>) {
    let container = context.options.container(app.service);
    for path in container.iter().flat_map(|one| &one.anonymous_volumes) {
        let target = clean_path(&path.as_str().into()).as_str().to_owned();
        if mounts.iter().all(|mount| mount.target != target) {
            mounts.push(Mount {
                source: Source::Anonymous(app.label.clone()),
                target,
                is_read_only: false,
                location: app.node.location.clone(),
                volume: None,
                subpath: None,
                shared: None,
            });
        }
    }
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

fn looks_like_path(source: &Text) -> bool {
    source.as_str().starts_with(['.', '~', HIDDEN]) || source.as_str().contains('/')
}

struct Parts {
    source: Option<Text>,
    is_path: bool,
    target: Text,
    is_read_only: bool,
    subpath: Option<Node>,
}

fn short_form(node: &Node, context: &mut Context<'_>) -> Result<Parts> {
    let mut parts = context.text(node)?.split(|letter| letter == ':');
    let has_options =
        parts.len() == 3 || parts.len() == 2 && !parts[1].as_str().starts_with(['/', HIDDEN]);
    let options = parts.pop_if(|_| has_options).unwrap_or_default();
    let mut is_read_only = false;
    for option in context.known(&options, &node.location)?.split(',') {
        match option {
            "ro" => is_read_only = true,
            "" | "rw" => {}
            "z" | "Z" | "cached" | "delegated" | "consistent" | "private" | "rprivate" => {
                context.report.ignore(&node.location, UNNEEDED_OPTION)
            }
            "nocopy" | "shared" | "rshared" | "slave" | "rslave" => {
                context.report.warn(&node.location, DROPPED_OPTION)
            }
            _ => return Err(node.error(MALFORMED)),
        }
    }
    let (target, source) = (
        parts
            .pop()
            .filter(|_| parts.len() <= 1)
            .ok_or_else(|| node.error(MALFORMED))?,
        parts.pop(),
    );
    let is_path = source.as_ref().is_some_and(looks_like_path);
    Ok(Parts {
        source,
        is_path,
        target,
        is_read_only,
        subpath: None,
    })
}

fn long_form(
    app: &mut App<'_>,
    node: &Node,
    mut fields: Fields<'_>,
    context: &mut Context<'_>,
) -> Result<Option<Parts>> {
    let [
        r#type,
        source,
        target,
        read_only,
        consistency,
        bind,
        volume,
        tmpfs,
    ] = [
        "type",
        "source",
        "target",
        "read_only",
        "consistency",
        "bind",
        "volume",
        "tmpfs",
    ]
    .map(|key| fields.take(key));
    fields.finish(&mut context.report);
    consistency.inspect(|node| context.report.ignore(&node.location, UNNEEDED_OPTION));
    let mut subpath = None;
    for (key, option) in [bind, volume, tmpfs]
        .into_iter()
        .flatten()
        .map(Node::entries)
        .collect::<Result<Vec<_>>>()?
        .concat()
    {
        match &*key {
            "size" => {}
            "subpath" => subpath = Some(option),
            "create_host_path" | "selinux" => {
                context.report.ignore(&option.location, UNNEEDED_OPTION)
            }
            _ => context.report.warn(&option.location, DROPPED_OPTION),
        }
    }
    let target = context.text(target.ok_or_else(|| node.error("The mount has no `target`."))?)?;
    let is_path = match r#type
        .map(|node| context.value(node))
        .transpose()?
        .as_deref()
    {
        Some("bind") => true,
        Some("volume") => false,
        Some("tmpfs") => {
            let size = tmpfs
                .and_then(|options| options.get("size"))
                .map(|size| limits::size(size, context))
                .transpose()?;
            limits::add_tmpfs(
                app,
                context.known(&clean_path(&target), &node.location)?,
                size,
                node,
            );
            return Ok(None);
        }
        _ => return Err(node.error("The `type` of a mount must be bind, volume or tmpfs.")),
    };
    let source = source.map(|node| context.text(node)).transpose()?;
    // `docker compose config --no-interpolate` gives the type `volume` to each source that begins with a variable.
    let is_path = is_path || source.as_ref().is_some_and(looks_like_path);
    Ok(Some(Parts {
        source,
        is_path,
        target,
        is_read_only: context.is_on(read_only)?,
        subpath,
    }))
}

const MALFORMED: &str = "Expected a mount such as `./data:/data` or `data:/data:ro`.";

const UNNEEDED_OPTION: &str = "Incus doesn't need this option of a mount.";

const DROPPED_OPTION: &str =
    "The options of this mount are left out, except for `ro` and the size of a tmpfs.";
