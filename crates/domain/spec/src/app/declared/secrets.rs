//! Validates the names and versions of an app's secrets. Secret values are in neither the state nor the plan, so the
//! provider notices a changed value only when the user changes `secrets_wo_version`.

use std::collections::BTreeSet;

use super::{Declared, file, share};
use crate::app::AppType;
use crate::app::kind::PER_NODE;
use crate::app::secret::METRICS_FILES;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};

/// Checks `secrets_wo` and returns its version.
pub fn read(declared: &Declared, issues: &mut Vec<Issue>) -> Option<Option<u64>> {
    if let Given::Known(names) = &declared.secrets {
        let environment = declared
            .workload
            .known()
            .and_then(|one| one.environment.known());
        let twice = |name: &&String| environment.is_some_and(|plain| plain.contains_key(*name));
        for name in names.iter().filter(twice) {
            issues.push(Issue::new(
                vec![Step::Attribute("secrets_wo"), Step::Key(name.clone())],
                "A variable is declared twice",
                format!("{name:?} is in `workload.environment` and in `secrets_wo`. Remove it from one of them."),
            ));
        }
        check_names(&[Step::Attribute("secrets_wo")], names, issues);
    }
    version(
        declared.secrets.is_set(),
        &declared.secrets_version,
        "secrets_wo",
        "secrets_wo_version",
        issues,
    )
}

/// Checks `node_secrets_wo` and returns its version.
pub(super) fn read_node_secrets(
    declared: &Declared,
    issues: &mut Vec<Issue>,
) -> Option<Option<u64>> {
    let counted = declared
        .replicas
        .known()
        .is_some_and(|replicas| replicas != PER_NODE);
    if counted && (declared.node_secrets.is_set() || declared.node_secrets_version.is_set()) {
        issues.push(Issue::new(
            attribute("node_secrets_wo"),
            "Only a per-node app can have `node_secrets_wo`",
            "`replicas` is a number. Set `replicas = \"per-node\"`, or use `secrets_wo` for secrets that all workloads \
             share.",
        ));
    }
    for (machine, names) in declared.node_secrets.known().into_iter().flatten() {
        if let Given::Known(names) = names {
            let path = [
                Step::Attribute("node_secrets_wo"),
                Step::Key(machine.clone()),
            ];
            check_names(&path, names, issues);
        }
    }
    version(
        declared.node_secrets.is_set(),
        &declared.node_secrets_version,
        "node_secrets_wo",
        "node_secrets_wo_version",
        issues,
    )
}

/// Reads the version of a write-only attribute, such as `secrets_wo_version`. The version is required if the attribute
/// is set, because OpenTofu doesn't store write-only values and can't see when they change.
pub(super) fn version(
    is_set: bool,
    version: &Given<u64>,
    secret: &'static str,
    beside: &'static str,
    issues: &mut Vec<Issue>,
) -> Option<Option<u64>> {
    match version {
        Given::Known(version) => Some(Some(*version)),
        Given::Unknown => None,
        Given::Absent if is_set => {
            issues.push(Issue::new(
                attribute(beside),
                "Secrets have no version",
                format!(
                    "`{secret}` is set and `{beside}` is not. OpenTofu doesn't store secrets, so it can't see when they change. \
                     Set the version to 1, and raise it with each change."
                ),
            ));
            None
        }
        Given::Absent => Some(None),
    }
}

/// Checks that each machine of an Alloy app has both of the secrets `metrics_crt` and `metrics_key`, or neither.
pub(super) fn check_metrics(declared: &Declared, r#type: Option<AppType>, issues: &mut Vec<Issue>) {
    if r#type != Some(AppType::Alloy) {
        return;
    }
    for (machine, names) in declared.node_secrets.known().into_iter().flatten() {
        let Given::Known(names) = names else { continue };
        let [has_certificate, has_key] = METRICS_FILES.map(|name| names.contains(name));
        if has_certificate != has_key {
            issues.push(Issue::new(
                vec![
                    Step::Attribute("node_secrets_wo"),
                    Step::Key(machine.clone()),
                ],
                "A machine needs both `metrics_crt` and `metrics_key`",
                "Only one of `metrics_crt` and `metrics_key` is set. Expected both, as `homelab_seed` generates them, or neither.",
            ));
        }
    }
}

/// Refuses multi-line secrets, which Incus doesn't allow in environment variables. Secrets that become files are
/// exempt, and the passwords of shares have their own check.
pub(super) fn check_lines(declared: &Declared, r#type: Option<AppType>, issues: &mut Vec<Issue>) {
    for (machine, name) in &declared.multiline_secrets {
        let is_file = METRICS_FILES.contains(&name.as_str());
        if r#type.is_none()
            || (r#type == Some(AppType::Alloy) && is_file)
            || file::may_use_secret(declared, name)
            || share::is_password(declared, name)
        {
            continue;
        }
        let mut path = match machine {
            None => vec![Step::Attribute("secrets_wo")],
            Some(machine) => vec![
                Step::Attribute("node_secrets_wo"),
                Step::Key(machine.clone()),
            ],
        };
        path.push(Step::Key(name.clone()));
        issues.push(Issue::new(
            path,
            "A secret has more than one line",
            format!(
                "The value of {name:?} has a line break or a NUL in it, which Incus doesn't allow in environment variables. \
                 Use it as the `secret` of a file in `files`, or encode it with `base64encode`."
            ),
        ));
    }
}

/// Checks that the names are valid for environment variables.
fn check_names(path: &[Step], names: &BTreeSet<String>, issues: &mut Vec<Issue>) {
    for name in names {
        let is_sound = name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        if !is_sound {
            let mut path = path.to_vec();
            path.push(Step::Key(name.clone()));
            issues.push(Issue::new(
                path,
                "The name of a secret is not valid",
                format!("The name is {name:?}. Expected letters, digits and underscores, not starting with a digit."),
            ));
        }
    }
}
