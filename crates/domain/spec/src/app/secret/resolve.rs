//! Decides which secret values a new revision uses, and whether the provider must store them first. Stored values are
//! replaced only when their version attribute, such as `secrets_wo_version`, changes.

use std::collections::BTreeSet;

use super::{SecretMap, Secrets};
use crate::app::AppSpec;
use crate::value::issue::{Issue, attribute};

/// The spec and secrets of the previous revision.
#[derive(Debug, Clone, Copy)]
pub struct PreviousRevision<'a> {
    pub spec: &'a AppSpec,
    /// The stored values that the spec refers to; `None` if they are missing or unreadable.
    pub secrets: Option<&'a Secrets>,
}

/// The secrets of a revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ResolvedSecrets {
    /// The revision has no secrets.
    None,
    /// The revision reuses the secrets that are stored under this revision number.
    Stored(u64, Secrets),
    /// These secrets must be stored before the revision is published.
    New(Secrets),
}

impl ResolvedSecrets {
    pub fn secrets(&self) -> Option<&Secrets> {
        match self {
            ResolvedSecrets::None => None,
            ResolvedSecrets::Stored(_, secrets) | ResolvedSecrets::New(secrets) => Some(secrets),
        }
    }
}

/// Chooses between the configuration's secrets (`given`) and the previous revision's secrets for a new revision.
///
/// For a create, pass `None` as `before`: an interrupted create may have stored another configuration's secrets.
pub fn resolve(
    spec: &AppSpec,
    given: &Secrets,
    before: Option<PreviousRevision<'_>>,
) -> ResolvedSecrets {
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
            // A machine with stored secrets keeps them. A new machine uses `given`, even with the same version.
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
        _ if settled.is_empty() => ResolvedSecrets::None,
        Some(revision) => ResolvedSecrets::Stored(revision, settled),
        None => ResolvedSecrets::New(settled),
    }
}

/// Reports secrets that the user added without raising the version attribute. No workload would get these secrets.
///
/// Messages may show the names of secrets. A stored secret that is missing from `given` is not an error, because a user
/// who repairs an app may not have the secret values.
pub fn check_new_names(
    spec: &AppSpec,
    given: &Secrets,
    before: Option<PreviousRevision<'_>>,
) -> Vec<Issue> {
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
        // Skip machines without stored secrets: adding a machine doesn't require raising `node_secrets_wo_version`.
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
    given_and_stored: impl IntoIterator<Item = (&'a SecretMap, &'a SecretMap)>,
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
                "`{secrets}` has {names}. The provider didn't store these new secrets, as the version is unchanged. Set or raise \
                 `{version}`, so that the workloads get them. Nothing was changed."
            ),
        )
    })
}

/// Returns the revision numbers whose secrets can be deleted after publishing `revision`, lowest first. Omits the
/// numbers in `referred`. Also omits numbers above `revision`, which another process may be about to publish.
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
