//! Gives one variable to a value that several projects have: one of their host, or one of the same env file.
//!
//! Other equal values stay apart. Two projects with `TAG=latest` must not be upgraded together.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::Path;

use super::{Variable, VariableKind, Variables};
use crate::compose::facts::{Fact, Index};
use crate::compose::paths::identity;
use crate::hcl::{Names, quote};
use crate::input::Files;

/// The fact that a project has a variable. The key is its name, and the value its source and its default on two lines.
/// Only one run uses it, so the project's file doesn't keep it.
pub(in crate::compose) const VARIABLE: &str = "variable";

pub(in crate::compose) const PREFIX: &str = "shared_";

/// The source of [`HOST_VALUES`].
const HOST: &str = "host";

/// The names of values that describe the host. They mean the same in each file.
const HOST_VALUES: [&str; 15] = [
    "base_domain",
    "domain",
    "domain_name",
    "domainname",
    "gid",
    "lan_interface",
    "member",
    "pgid",
    "puid",
    "root_domain",
    "time_zone",
    "timezone",
    "tz",
    "uid",
    "umask",
];

/// The name of a variable without the project, and its default → its shared name.
pub(in crate::compose) type SharedNames = HashMap<(String, String), String>;

impl Variable {
    fn default_code(&self) -> Option<String> {
        match &self.kind {
            _ if self.is_secret => None,
            VariableKind::Input(_) => self.value.as_deref().map(quote),
            VariableKind::Optional(_, default) | VariableKind::Unsure(_, default) => {
                Some(default.to_code())
            }
            _ => None,
        }
    }

    pub(super) fn share(&mut self, names: &SharedNames) {
        let key = self
            .default_code()
            .map(|default| (self.base.clone(), default));
        if let Some(name) = key.and_then(|key| names.get(&key)) {
            (self.name, self.is_shared) = (name.clone(), true);
        }
    }
}

impl Variables {
    /// Returns the facts about the variables that other projects may have too.
    pub(in crate::compose) fn offers(&self, files: &dyn Files) -> Vec<Fact> {
        let offer = |one: &Variable| {
            let (default, file) = (one.default_code()?, &one.origin.file);
            let source = if HOST_VALUES.contains(&one.base.as_str()) {
                HOST.to_owned()
            } else {
                identity(files, Path::new(&**self.env_files.get(file)?))
                    .display()
                    .to_string()
            };
            Some(Fact {
                kind: VARIABLE.to_owned(),
                key: one.base.clone(),
                value: format!("{source}\n{default}"),
            })
        };
        self.all
            .iter()
            .filter(|one| one.is_used)
            .filter_map(offer)
            .collect()
    }
}

/// Chooses the shared names of `project`. `existing` has the defaults of the output folder's shared variables.
pub(in crate::compose) fn names(
    project: &str,
    all: &Index,
    existing: &BTreeMap<String, String>,
) -> SharedNames {
    let (mut shared, mut taken) = (SharedNames::new(), Names::default());
    for name in existing.keys() {
        taken.claim(name, '_');
    }
    for (base, users) in all.with_prefix(VARIABLE, "") {
        let (wanted, mut groups) = (
            format!("{PREFIX}{base}"),
            BTreeMap::<_, BTreeSet<&str>>::new(),
        );
        for user in users {
            // The own variables of such a project have the prefix already.
            if user.project.starts_with("shared") {
                taken.claim(&wanted, '_');
            }
            groups.entry(&user.value).or_default().insert(&user.project);
        }
        for (value, projects) in groups {
            let (source, default) = value.rsplit_once('\n').unwrap_or_default();
            let is_same = |(name, code): &(&String, &String)| {
                let number = name.strip_prefix(&wanted);
                *code == default
                    && number.is_some_and(|number| {
                        number
                            .bytes()
                            .all(|byte| byte == b'_' || byte.is_ascii_digit())
                    })
            };
            // Without a default, an earlier variable may stand for another host.
            let earlier = existing
                .iter()
                .find(is_same)
                .filter(|_| source == HOST && default != "null");
            let name = earlier
                .map(|(name, _)| name.clone())
                .or_else(|| (projects.len() > 1).then(|| taken.claim(&wanted, '_')));
            if let Some(name) = name.filter(|_| projects.contains(project)) {
                shared.insert((base.to_owned(), default.to_owned()), name);
            }
        }
    }
    shared
}
