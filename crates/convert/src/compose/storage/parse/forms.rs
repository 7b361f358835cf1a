//! Splits the short and the long form of a mount into their parts.

use crate::compose::context::Context;
use crate::compose::limits;
use crate::compose::text::{HIDDEN, Text};
use crate::report::Result;
use crate::yaml::{Fields, Node};

fn looks_like_path(source: &Text) -> bool {
    source.as_str().starts_with(['.', '~', HIDDEN]) || source.as_str().contains('/')
}

#[derive(Default)]
pub(super) struct Parts {
    pub(super) source: Option<Text>,
    pub(super) is_path: bool,
    pub(super) target: Text,
    pub(super) is_read_only: bool,
    pub(super) subpath: Option<Node>,
    pub(super) tmpfs: Option<Tmpfs>,
}

pub(super) struct Tmpfs {
    pub(super) size: Option<String>,
}

pub(super) fn short_form(node: &Node, context: &mut Context<'_>) -> Result<Parts> {
    let mut parts = context.text(node)?.split(|letter| letter == ':');
    let has_options =
        parts.len() == 3 || parts.len() == 2 && !parts[1].as_str().starts_with(['/', HIDDEN]);
    let options = parts.pop_if(|_| has_options).unwrap_or_default();
    let mut is_read_only = false;
    for option in context.known(&options, &node.location)?.split(',') {
        match option {
            "ro" => is_read_only = true,
            "rw" => is_read_only = false,
            "" => {}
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
        tmpfs: None,
    })
}

pub(super) fn long_form(
    node: &Node,
    mut fields: Fields<'_>,
    context: &mut Context<'_>,
) -> Result<Parts> {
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
            return Ok(Parts {
                target,
                tmpfs: Some(Tmpfs { size }),
                ..Parts::default()
            });
        }
        _ => return Err(node.error("The `type` of a mount must be bind, volume or tmpfs.")),
    };
    let source = source.map(|node| context.text(node)).transpose()?;
    // `docker compose config --no-interpolate` gives the type `volume` to each source that begins with a variable.
    let is_path = is_path || source.as_ref().is_some_and(looks_like_path);
    Ok(Parts {
        source,
        is_path,
        target,
        is_read_only: context.is_on(read_only)?,
        subpath,
        tmpfs: None,
    })
}

const MALFORMED: &str = "Expected a mount such as `./data:/data` or `data:/data:ro`.";

const UNNEEDED_OPTION: &str = "Incus doesn't need this option of a mount.";

const DROPPED_OPTION: &str =
    "The options of this mount are left out, except for `ro` and the size of a tmpfs.";
