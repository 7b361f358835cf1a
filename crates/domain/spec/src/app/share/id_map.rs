//! Gives the `owner` of an NFS share the same user and group ids on the member as in the container, because NFS sends
//! the member's ids to the server.

use std::collections::BTreeSet;

use super::Protocol;
use crate::app::AppSpec;

pub const KEY: &str = "raw.idmap";

/// Returns the ids to map, each with its kind: `uid` or `gid`.
pub(super) fn ids(spec: &AppSpec) -> BTreeSet<(&'static str, u32)> {
    spec.shares()
        .filter(|(.., share)| share.protocol == Protocol::Nfs)
        .filter_map(|(.., share)| share.owner)
        .flat_map(|owner| [("uid", Some(owner.uid)), ("gid", owner.gid)])
        .filter_map(|(kind, id)| Some((kind, id?)))
        .collect()
}

/// Returns `own`, the user's value of `raw.idmap`, plus the mappings that the NFS shares need; `None` if none is
/// missing.
pub fn extend(own: &str, spec: &AppSpec) -> Option<String> {
    let missing = ids(spec)
        .into_iter()
        .filter(|(kind, id)| !own.lines().any(|line| maps(line, kind, *id)));
    let added = Vec::from_iter(missing.map(|(kind, id)| format!("{kind} {id} {id}")));
    let all = format!("{}\n{}", own.trim(), added.join("\n"));
    (!added.is_empty()).then(|| all.trim_start().to_owned())
}

/// Whether a line such as `both 2000-2009 1000-1009` maps an id of the container.
fn maps(line: &str, kind: &str, id: u32) -> bool {
    let [mapped, _, inside] = Vec::from_iter(line.split_whitespace())[..] else {
        return false;
    };
    let (first, last) = inside.split_once('-').unwrap_or((inside, inside));
    let range = first.parse().ok().zip(last.parse().ok());
    ["both", kind].contains(&mapped)
        && range.is_some_and(|(first, last): (u32, u32)| (first..=last).contains(&id))
}
