//! Keeps the own folder of an app apart from a viewer: a service that mounts a parent which no volume can replace, as a
//! file browser or a start page does. Otherwise one viewer would take all apps out of the backups.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::volumes::{MountKind, VolumeClaim};
use crate::compose::facts::mounts::{FOLDER, parents};

#[derive(Debug, Default, PartialEq, Eq)]
pub(in crate::compose) struct Viewers {
    /// The places of the own folders that keep their volumes.
    roots: HashSet<String>,
    /// A parent of such folders → their services, as `PROJECT/SERVICE`.
    hidden: HashMap<String, BTreeSet<String>>,
}

impl Viewers {
    pub(super) fn add(&mut self, key: &str, project: &str, service: &str) {
        let root = key.trim_start_matches(FOLDER);
        self.roots.insert(root.to_owned());
        for parent in parents(root) {
            self.hidden
                .entry(parent.to_owned())
                .or_default()
                .insert(format!("{project}/{service}"));
        }
    }

    /// Returns the own folder that has `place`. Two places share files only if this is the same for both.
    pub(in crate::compose) fn own_root(&self, place: &str) -> Option<&str> {
        parents(place)
            .chain([place])
            .find_map(|root| self.roots.get(root))
            .map(String::as_str)
    }

    /// Returns the services whose data a mount of `place` no longer sees.
    pub(in crate::compose) fn hidden_from(&self, place: &str) -> Option<&BTreeSet<String>> {
        self.hidden.get(place)
    }
}

/// Returns the keys of the own folders that a volume can replace with all that is inside them.
pub(super) fn own_keys<'a>(
    claims: impl Iterator<Item = &'a VolumeClaim> + Clone,
) -> HashSet<&'a str> {
    let own = claims.clone().filter(|claim| claim.is_own);
    let mut keys: HashSet<&str> = own.map(|claim| claim.key.as_str()).collect();
    for claim in claims.filter(|claim| matches!(claim.kind, MountKind::Fixed | MountKind::Media)) {
        for key in parents(&claim.key).chain([claim.key.as_str()]) {
            keys.remove(key);
        }
    }
    keys
}
