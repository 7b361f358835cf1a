//! Warns about secrets that have changed in the configuration, but that an apply ignores because their version
//! attribute is unchanged.

use std::collections::BTreeSet;

use domain_spec::agent::AgentSettings;
use domain_spec::app::declared::Declared;
use domain_spec::app::secret::{PreviousRevision, SecretMap, Secrets};
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};

use crate::store::Fleet;
use crate::unit::Unit;

/// Returns a warning for `secrets_wo` and one for `node_secrets_wo`. The warnings name the secrets, but never show a
/// value.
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
    let unit = Unit::App(spec.name.clone());
    let same = |declared: &Given<u64>, stored: Option<u64>| {
        stored.filter(|stored| declared.known() == Some(stored))
    };
    let shared = same(&declared.secrets_version, spec.secrets)
        .and_then(|version| warning(&unit, "secrets_wo", shared, version));
    let of_machines = same(&declared.node_secrets_version, spec.node_secrets)
        .and_then(|version| warning(&unit, "node_secrets_wo", of_machines.flatten(), version));
    shared.into_iter().chain(of_machines).collect()
}

/// Like [`unapplied`], for the secrets of a backup in the attribute `name`.
pub fn unapplied_for_backup(
    fleet: &Fleet,
    unit: &Unit,
    name: &'static str,
    given: &SecretMap,
    version: u64,
) -> Option<Issue> {
    let stored = fleet
        .backup_secrets
        .get(unit)
        .filter(|stored| stored.version == version)?;
    warning(unit, name, differing(given, &stored.values.shared), version)
}

/// Like [`unapplied`], for `notify_wo` and `joiner_key_wo` of the agent app.
pub fn unapplied_for_agent(app: &str, given: &AgentSettings, stored: &AgentSettings) -> Vec<Issue> {
    let unit = Unit::App(app.to_owned());
    let notify = || {
        let (new, old) = (given.receiver()?, stored.receiver()?);
        let version = stored.notify.as_ref()?.version;
        let names = [
            ("url", new.url != old.url),
            ("format", new.format != old.format),
            ("token", new.token != old.token),
            ("heartbeat_url", new.heartbeat_url != old.heartbeat_url),
        ];
        let names = names
            .into_iter()
            .filter_map(|(name, differs)| differs.then_some(name));
        warning(&unit, "notify_wo", names, version).filter(|_| {
            given
                .notify
                .as_ref()
                .is_some_and(|one| one.version == version)
        })
    };
    let joiner = || {
        let (new, old) = (given.joiner.as_ref()?, stored.joiner.as_ref()?);
        let differs = new.key.as_ref()? != old.key.as_ref()? && new.key_version == old.key_version;
        warning(
            &unit,
            "joiner_key_wo",
            differs.then_some("the key").into_iter(),
            old.key_version?,
        )
    };
    notify().into_iter().chain(joiner()).collect()
}

pub fn warning<'a>(
    unit: &Unit,
    name: &'static str,
    secrets: impl Iterator<Item = &'a str>,
    version: u64,
) -> Option<Issue> {
    let secrets = Vec::from_iter(BTreeSet::from_iter(secrets)).join(", ");
    (!secrets.is_empty()).then(|| Issue::new(Vec::from_iter(name.split('.').map(Step::Attribute)), format!("The {unit} has other secrets than the configuration: {secrets}"), format!(
            "It keeps its stored secrets. Check the values of your variables. If you have changed `{name}` on purpose, set \
             `{name}_version = {}`, or add `+ 1` to its expression. A database or a backup repository must get a new password first.",
            version.saturating_add(1)
        )))
}

/// Returns the names of the changed, the added and the removed secrets.
pub fn differing<'a>(given: &'a SecretMap, stored: &'a SecretMap) -> impl Iterator<Item = &'a str> {
    let names = given.keys().chain(stored.keys()).map(String::as_str);
    names.filter(|name| given.get(*name) != stored.get(*name))
}
