//! The facts about the folders and volumes that projects mount.

use std::fmt;
use std::path::{Component, Path, PathBuf};

use super::{Index, User};

/// The prefix of the key of a volume that replaces a folder.
pub(in crate::compose) const FOLDER: &str = "folder ";

/// The kind of the fact for a path that stays on the member. The value of each kind is the service.
pub(in crate::compose) const KEPT: &str = "folder";

/// The kind for a path that a volume or `files` replaces.
pub(in crate::compose) const REPLACED: &str = "replaced";

/// The kind for a path with an unset variable, whose name lacks the prefix of the project here.
pub(in crate::compose) const UNSET: &str = "unset-path";

/// The kind for a volume, by its name in Docker.
pub(in crate::compose) const VOLUME: &str = "volume";

/// Follows the service of a read-only mount.
pub(in crate::compose) const READ_ONLY: &str = ":ro";

/// The words in the names and the images of services that back up other services.
pub(in crate::compose) const BACKUP_TOOLS: [&str; 11] = [
    "autorestic",
    "backrest",
    "backup",
    "backups",
    "borg",
    "borgmatic",
    "duplicacy",
    "duplicati",
    "duplicity",
    "kopia",
    "restic",
];

/// How many parents of a path are compared with the other paths.
const MAX_DEPTH: usize = 32;

/// A mount of another project.
pub(in crate::compose) struct Other<'i> {
    pub(in crate::compose) place: &'i str,
    pub(in crate::compose) user: &'i User,
}

impl Other<'_> {
    /// Whether an earlier run has converted it, and it mounts a parent of `place` for another purpose than backups.
    pub(in crate::compose) fn is_earlier_viewer(&self, place: &str) -> bool {
        let User {
            project,
            value,
            is_earlier,
        } = self.user;
        let is_backup_tool = BACKUP_TOOLS
            .iter()
            .any(|word| project.contains(word) || value.contains(word));
        *is_earlier && self.place.len() < place.len() && !is_backup_tool
    }
    pub(in crate::compose) fn is_read_only(&self) -> bool {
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

/// Returns the mounts of `place`, of what is inside it, and of its parents, without those of `project`.
pub(in crate::compose) fn overlapping<'i>(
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

/// Whether a project mounts files from the member that the source with this key has too. No viewer counts for an app's own folder.
pub(in crate::compose) fn is_kept_on_member(key: &str, is_own: bool, index: &Index) -> bool {
    key.strip_prefix(FOLDER).is_some_and(|place| {
        overlapping(index, KEPT, place, "").any(|other| !(is_own && other.is_earlier_viewer(place)))
    })
}

/// Resolves `..` without reading links, as Compose does.
pub(in crate::compose) fn normalize(path: &Path) -> String {
    let mut place = PathBuf::new();
    for name in path.components() {
        if name == Component::ParentDir {
            place.pop();
        } else {
            place.push(name);
        }
    }
    place
        .to_string_lossy()
        .replace(std::path::MAIN_SEPARATOR, "/")
}

/// Returns the folders that contain `place`, from the outermost on.
pub(in crate::compose) fn parents(place: &str) -> impl Iterator<Item = &str> {
    let ends = place.match_indices('/').take(MAX_DEPTH);
    ends.map(|(end, _)| &place[..end])
}
