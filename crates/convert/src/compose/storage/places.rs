//! Finds the mounts that show the same files under Docker, because their sources are equal or nested.

use std::collections::{BTreeMap, HashSet};

use super::classify::Purpose;
use super::parse::{Mount, Source};
use crate::compose::context::Context;
use crate::compose::facts::mounts::{normalize, parents};
use crate::compose::files::local_path;
use crate::compose::settings::clean_path;
use crate::compose::text::Text;

/// A mount of a file or a folder of the user.
pub(super) struct Use<'m> {
    pub(super) service: &'m str,
    pub(super) source: &'m Text,
    /// The source in the spelling of [`place`].
    pub(super) place: String,
    pub(super) mount: &'m Mount,
    pub(super) purpose: &'m mut Purpose,
}

/// The mounts of one folder and of all that is inside it.
pub(super) struct Group<'m> {
    /// The outermost place. Each other place is this one, followed by a subpath.
    pub(super) root: String,
    pub(super) uses: Vec<Use<'m>>,
}

/// Groups the mounts of a project. It leaves out the host's operating system, because `/` would join all groups.
pub(super) fn groups<'m>(
    services: impl Iterator<Item = (&'m str, &'m mut Vec<(Purpose, Mount)>)>,
    context: &Context<'_>,
) -> Vec<Group<'m>> {
    let mut uses = Vec::new();
    for (service, mounts) in services {
        for (purpose, mount) in mounts {
            if let Source::Path(source) = &mount.source
                && purpose.is_of_user()
            {
                let place = place(source, context);
                uses.push(Use {
                    service,
                    source,
                    place,
                    mount,
                    purpose,
                });
            }
        }
    }
    let places = HashSet::<String>::from_iter(uses.iter().map(|one| one.place.clone()));
    let mut groups = BTreeMap::<String, Vec<_>>::new();
    for one in uses {
        let viewers = &context.neighbours.grouping.viewers;
        let own_root = viewers.own_root(&one.place);
        let root = parents(&one.place)
            .find(|parent| places.contains(*parent) && viewers.own_root(parent) == own_root);
        groups
            .entry(root.unwrap_or(&one.place).to_owned())
            .or_default()
            .push(one);
    }
    groups
        .into_iter()
        .map(|(root, uses)| Group { root, uses })
        .collect()
}

/// Returns one spelling for all ways to write a path, in any project. An unset variable stays `${NAME}`.
pub(super) fn place(source: &Text, context: &Context<'_>) -> String {
    let written = context.variables.describe_unknown(&clean_path(source));
    let local = match source.as_str().chars().next() {
        Some('.') => Some(context.options.folder().join(&written)),
        Some('~') => local_path(source, context),
        _ => None,
    };
    let path = local.and_then(|path| std::path::absolute(path).ok());
    normalize(&path.unwrap_or_else(|| written.into()))
}
