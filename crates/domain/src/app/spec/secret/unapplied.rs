//! Finds the changes of secrets that an apply leaves out, because their version is unchanged.

use std::collections::BTreeSet;

use super::{PreviousRevision, SecretMap, Secrets};
use crate::app::spec::declared::Declared;
use crate::value::issue::{Issue, attribute};

/// Returns a warning for `secrets_wo` and one for `node_secrets_wo`. They have names, and never a value.
pub fn unapplied(declared: &Declared, given: &Secrets, stored: PreviousRevision<'_>) -> Vec<Issue> {
    let (spec, Some(secrets)) = (stored.spec, stored.secrets) else {
        return Vec::new();
    };
    // A configuration may have the version without the values.
    let shared = differing(&given.shared, &secrets.shared).filter(|_| declared.secrets.is_set());
    // A new machine gets its secrets without a new version.
    let of_machines = given
        .machines
        .iter()
        .filter_map(|(machine, given)| Some(differing(given, secrets.machines.get(machine)?)));
    [
        ("secrets_wo", BTreeSet::from_iter(shared), &declared.secrets_version, spec.secrets),
        ("node_secrets_wo", of_machines.flatten().collect(), &declared.node_secrets_version, spec.node_secrets),
    ]
    .into_iter()
    .filter_map(|(name, secrets, declared, stored)| {
        let version = stored.filter(|stored| declared.known() == Some(stored) && !secrets.is_empty())?;
        Some(Issue::new(
            attribute(name),
            format!("App {} has other secrets than the configuration: {}", spec.name, Vec::from_iter(secrets).join(", ")),
            format!(
                "The app keeps its stored secrets. If you have changed `{name}` on purpose, set `{name}_version = {}`, which starts \
                 a rollout. Otherwise check the values of your variables.",
                version.saturating_add(1)
            ),
        ))
    })
    .collect()
}

/// Returns the names of the changed, the added and the removed secrets.
fn differing<'a>(given: &'a SecretMap, stored: &'a SecretMap) -> impl Iterator<Item = &'a str> {
    let names = given.keys().chain(stored.keys()).map(String::as_str);
    names.filter(|name| given.get(*name) != stored.get(*name))
}
