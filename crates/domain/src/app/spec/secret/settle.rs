//! Settling: which values a revision of an app has, and whether they have to be stored for it.
//!
//! Before: the declaration with its versions, the values at hand, and what the revision before has stored. After: the
//! provider stores what is new and publishes the revision that refers to it. A version is what tells a change: without
//! another one the stored values stay, whatever is at hand (docs/decisions/secrets.md).

use std::collections::BTreeSet;

use super::{Named, Secrets};
use crate::app::spec::AppSpec;
use crate::value::issue::{Issue, attribute};

/// What the revision before had.
#[derive(Debug, Clone, Copy)]
pub struct Before<'a> {
    /// What it declared.
    pub spec: &'a AppSpec,
    /// The values that it refers to, if they can still be read.
    pub secrets: Option<&'a Secrets>,
}

/// The secrets of a revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Settled {
    /// It has none.
    None,
    /// Those that are stored under this revision.
    Stored(u64, Secrets),
    /// These, which are to be stored before it is published.
    Anew(Secrets),
}

impl Settled {
    /// The values, if there are any.
    pub fn secrets(&self) -> Option<&Secrets> {
        match self {
            Settled::None => None,
            Settled::Stored(_, secrets) | Settled::Anew(secrets) => Some(secrets),
        }
    }
}

/// Settles the secrets of a revision of an app that declares `spec`, with the values `given` at hand.
///
/// A create has no revision before it: what a create that was cut off has stored may be another's.
pub fn settle(spec: &AppSpec, given: &Secrets, before: Option<Before<'_>>) -> Settled {
    let stored = before.and_then(|before| Some((before.spec, before.secrets?)));
    let mut settled = Secrets::default();
    if spec.secrets.is_some() {
        settled.shared = match stored {
            Some((before, stored)) if before.secrets == spec.secrets => stored.shared.clone(),
            _ => given.shared.clone(),
        };
    }
    if spec.node_secrets.is_some() {
        settled.machines.clone_from(&given.machines);
        if let Some((before, stored)) = stored
            && before.node_secrets == spec.node_secrets
        {
            // A new machine needs no new version, because the values of the others stay.
            for (machine, named) in &mut settled.machines {
                if let Some(stored) = stored.machines.get(machine) {
                    named.clone_from(stored);
                }
            }
        }
    }
    let revision = stored
        .filter(|(_, stored)| **stored == settled)
        .and_then(|(before, _)| before.secrets_revision);
    match revision {
        _ if settled.is_empty() => Settled::None,
        Some(revision) => Settled::Stored(revision, settled),
        None => Settled::Anew(settled),
    }
}

/// What is wrong with the values at hand: names under a version that was stored without them, so that no workload gets them.
///
/// Messages may show the names. Missing values are no error: a user who repairs an app may not have them.
pub fn unstored(spec: &AppSpec, given: &Secrets, before: Option<Before<'_>>) -> Vec<Issue> {
    let Some((before, stored)) = before.and_then(|before| Some((before.spec, before.secrets?)))
    else {
        return Vec::new();
    };
    let mut issues = Vec::new();
    if spec.secrets.is_some() && spec.secrets == before.secrets {
        let shared = [(&given.shared, &stored.shared)];
        issues.extend(new_names("secrets_wo", "secrets_wo_version", shared));
    }
    if spec.node_secrets.is_some() && spec.node_secrets == before.node_secrets {
        // A machine that was added needs no new version.
        let of_machine = |(machine, given)| Some((given, stored.machines.get(machine)?));
        let machines = given.machines.iter().filter_map(of_machine);
        let (secrets, version) = ("node_secrets_wo", "node_secrets_wo_version");
        issues.extend(new_names(secrets, version, machines));
    }
    issues
}

fn new_names<'a>(
    secrets: &str,
    version: &'static str,
    given_and_stored: impl IntoIterator<Item = (&'a Named, &'a Named)>,
) -> Option<Issue> {
    let new = given_and_stored.into_iter().flat_map(|(given, stored)| {
        let names = given.keys().map(String::as_str);
        names.filter(|name| !stored.contains_key(*name))
    });
    let new: BTreeSet<&str> = new.collect();
    let names = Vec::from_iter(new).join(", ");
    (!names.is_empty()).then(|| {
        Issue::new(
            attribute(version),
            "A new secret needs a new version",
            format!(
                "`{secrets}` has {names}, which the provider didn't store with this version. Raise `{version}`, so that the \
                 workloads get the change. Nothing was changed."
            ),
        )
    })
}

/// Which stored secrets the winner of `revision` deletes, lowest first: those that are not `referred`
/// to. One with a higher number may be of a revision that is about to be published.
pub fn to_prune<const N: usize>(
    stored: impl IntoIterator<Item = u64>,
    revision: u64,
    referred: [Option<u64>; N],
) -> Vec<u64> {
    let mut old: Vec<u64> = stored
        .into_iter()
        .filter(|one| *one <= revision && !referred.contains(&Some(*one)))
        .collect();
    old.sort_unstable();
    old
}
