//! The facts that projects publish for each other: networks, names, ports and folders.

pub(super) mod host_names;
pub(super) mod mounts;

use std::collections::{BTreeMap, HashMap};

/// Something that a project uses. The project's file keeps it for later runs, so it must have no secret.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fact {
    /// A word such as `network`.
    pub(super) kind: String,
    pub(super) key: String,
    pub(super) value: String,
}

/// A project that has published a fact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct User {
    pub(super) project: String,
    pub(super) value: String,
    /// Whether an earlier run has written the project, so that it can't change any more.
    pub(super) is_earlier: bool,
}

/// The facts of many projects, by kind and key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Index(HashMap<String, BTreeMap<String, Vec<User>>>);

impl Index {
    pub(super) fn add(&mut self, project: &str, fact: &Fact, is_earlier: bool) {
        let keys = self.0.entry(fact.kind.clone()).or_default();
        keys.entry(fact.key.clone()).or_default().push(User {
            project: project.to_owned(),
            value: fact.value.clone(),
            is_earlier,
        });
    }

    /// Returns the projects that have published `key`: those of earlier runs, and then those of this run in its order.
    pub(super) fn users(&self, kind: &str, key: &str) -> &[User] {
        let users = self.0.get(kind).and_then(|keys| keys.get(key));
        users.map_or(&[], Vec::as_slice)
    }

    /// Returns the keys that begin with `prefix`, in order.
    pub(super) fn with_prefix<'i>(
        &'i self,
        kind: &str,
        prefix: &str,
    ) -> impl Iterator<Item = (&'i str, &'i [User])> + use<'i> {
        let prefix = prefix.to_owned();
        let rest = self.0.get(kind).map(|keys| keys.range(prefix.clone()..));
        rest.into_iter()
            .flatten()
            .take_while(move |(key, _)| key.starts_with(&prefix))
            .map(|(key, users)| (key.as_str(), users.as_slice()))
    }
}
