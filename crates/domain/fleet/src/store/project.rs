//! Defines and checks the Incus settings of the fleet project, which stores the desired state. They matter because a
//! client that may create arbitrary instances in a project is effectively root on the members.

use std::collections::BTreeMap;

use domain_spec::app::device::is_true;
use domain_spec::value::issue::Issue;

pub const DESCRIPTION: &str = "Desired state of the fleet, kept by homelab.";

/// Returns the config of a new fleet project. It has its own profiles, and shares everything else with `default`.
pub fn config(holds_workloads: bool) -> BTreeMap<String, String> {
    let shared = [
        "images",
        "networks",
        "networks.zones",
        "storage.buckets",
        "storage.volumes",
    ];
    let mut config =
        BTreeMap::from(shared.map(|feature| (format!("features.{feature}"), "false".to_owned())));
    config.insert("features.profiles".to_owned(), "true".to_owned());
    if !holds_workloads {
        config.insert("restricted".to_owned(), "true".to_owned());
        config.insert("limits.instances".to_owned(), "0".to_owned());
    }
    config
}

/// Returns a warning if the project is unrestricted, so that a restricted certificate with access to it could become
/// root.
pub fn check_restricted(
    name: &str,
    config: &BTreeMap<String, String>,
    holds_workloads: bool,
) -> Option<Issue> {
    if config.get("restricted").is_some_and(|value| is_true(value)) {
        return None;
    }
    let setting = if holds_workloads {
        "restricted.cluster.target=allow"
    } else {
        "limits.instances=0"
    };
    Some(Issue::new(
        Vec::new(),
        format!("The project {name:?} gives root to this restricted certificate"),
        format!(
            "The project is not restricted, so the certificate may create a privileged container there. Ask an \
             administrator to run `incus project set {name} restricted=true {setting}`."
        ),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_project_without_workloads_forbids_instances() {
        assert_eq!(config(false)["limits.instances"], "0");
        assert_eq!(check_restricted("fleet", &config(false), false), None);
        assert!(config(true).keys().all(|key| key.starts_with("features.")));
        for holds_workloads in [false, true] {
            let warning =
                check_restricted("fleet", &config(true), holds_workloads).expect("a warning");
            assert_eq!(
                warning.detail.contains("limits.instances=0"),
                !holds_workloads
            );
        }
    }
}
