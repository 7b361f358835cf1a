//! Tells the other projects which folders and volumes this one mounts, and finds theirs.

use std::fmt;

use super::classify::FOLDER;
use super::places::{Use, parents};
use crate::compose::context::Context;
use crate::compose::neighbours::{Index, User};

/// The kind of the fact for a path that stays on the member. The value of each kind is the service.
pub(super) const KEPT: &str = "folder";
/// The kind for a path that a volume or `files` replaces.
pub(super) const REPLACED: &str = "replaced";
/// The kind for a path with an unset variable, whose name lacks the prefix of the project here.
pub(super) const UNSET: &str = "unset-path";
/// The kind for a volume, by its name in Docker.
pub(super) const VOLUME: &str = "volume";

/// Follows the service of a read-only mount.
const READ_ONLY: &str = ":ro";

/// A mount of another project.
pub(super) struct Other<'i> {
    pub(super) place: &'i str,
    pub(super) user: &'i User,
}

impl Other<'_> {
    pub(super) fn is_read_only(&self) -> bool {
        self.user.value.ends_with(READ_ONLY)
    }
}

impl fmt::Display for Other<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let service = self.user.value.trim_end_matches(READ_ONLY);
        let (project, place) = (&self.user.project, self.place);
        write!(formatter, "{service} of the project {project} ({place})")
    }
}

pub(super) fn publish(one: &Use<'_>, context: &mut Context<'_>) {
    // A project's own config files would be most of the facts, and other projects rarely write to them.
    if one.purpose.is_copy() && one.source.as_str().starts_with("./") {
        return;
    }
    if one.source.as_str().starts_with('.') {
        context.exports.relative_places.insert(one.place.clone());
    }
    let kind = if one.purpose.is_on_member() {
        KEPT
    } else {
        REPLACED
    };
    let mode = if one.mount.is_read_only {
        READ_ONLY
    } else {
        ""
    };
    context
        .exports
        .publish(kind, &one.place, &format!("{}{mode}", one.service));
}

/// Returns the mounts of `place`, of what is inside it, and of its parents, without those of `project`.
pub(super) fn overlapping<'i>(
    index: &'i Index,
    kind: &'static str,
    place: &'i str,
    project: &'i str,
) -> impl Iterator<Item = Other<'i>> {
    let at = move |place| (place, index.users(kind, place));
    std::iter::once(at(place))
        .chain(index.with_prefix(kind, &format!("{place}/")))
        .chain(parents(place).map(at))
        .flat_map(|(place, users)| users.iter().map(move |user| Other { place, user }))
        .filter(move |other| other.user.project != project)
}

/// Whether a project mounts files from the member that the source with this key has too.
pub(in crate::compose) fn is_kept_on_member(key: &str, index: &Index) -> bool {
    key.strip_prefix(FOLDER)
        .is_some_and(|place| overlapping(index, KEPT, place, "").next().is_some())
}
