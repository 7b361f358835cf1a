//! Validates the IncusOS applications in an install seed. IncusOS downloads them at first boot. If a name is unknown,
//! it only logs that.

use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, item};

use crate::install::machine;
use crate::install::seed::secret::quoted;

/// The applications that IncusOS knows, and whether each is primary. A machine can have only one primary application.
const KNOWN: [(&str, bool); 9] = [
    ("debug", false),
    ("gpu-support", false),
    ("incus", true),
    ("incus-ceph", false),
    ("incus-linstor", false),
    ("incus-lts-7.0", true),
    ("migration-manager", true),
    ("openfga", false),
    ("operations-center", true),
];

pub(super) fn check(names: &[Given<String>], machine: &machine::Declared, issues: &mut Vec<Issue>) {
    if names.is_empty() {
        issues.push(Issue::new(
            domain_spec::value::issue::attribute("applications"),
            "A seed has an empty list of applications",
            "The IncusOS installer refuses an empty list. Expected at least \"incus\". Remove the attribute \
             `applications` to install only Incus.",
        ));
    }
    let mut seen: Vec<&str> = Vec::new();
    let mut primary: Option<&str> = None;
    for (index, given) in names.iter().enumerate() {
        let mut refuse = |summary: &str, detail: String| {
            issues.push(Issue::new(item("applications", index), summary, detail));
        };
        let name = match given {
            Given::Unknown => continue,
            Given::Absent => {
                refuse(
                    "An application of a seed is null",
                    "Expected a name. Remove the element.".to_owned(),
                );
                continue;
            }
            Given::Known(name) => name.as_str(),
        };
        let known = KNOWN.iter().find(|(known, _)| *known == name);
        let Some((_, is_primary)) = known else {
            let all: Vec<&str> = KNOWN.iter().map(|(name, _)| *name).collect();
            refuse(
                "IncusOS does not know an application of a seed",
                format!(
                    "It is {}. Expected one of {}.",
                    quoted(name),
                    all.join(", ")
                ),
            );
            continue;
        };
        if seen.contains(&name) {
            refuse(
                "An application is listed twice in a seed",
                format!("The application {name:?} is already in the list. Remove one entry."),
            );
        } else if let (Some(first), true) = (primary, *is_primary) {
            refuse(
                "A seed has two primary applications",
                format!(
                    "{first:?} and {name:?} are both primary applications, and IncusOS runs only one. Remove one."
                ),
            );
        } else if *is_primary && !name.starts_with("incus") && machine.role.is_set() {
            refuse(
                "A cluster member must run Incus",
                format!(
                    "The machine has a cluster role, so it needs Incus, but the application {name:?} would replace \
                     Incus. Expected \"incus\" or \"incus-lts-7.0\". Remove {name:?}, or remove the machine's role."
                ),
            );
        }
        if *is_primary && primary.is_none() {
            primary = Some(name);
        }
        seen.push(name);
    }
}
