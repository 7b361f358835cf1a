//! Validates a member's groups, config, failure domain, storage and timeouts. Each `read_*` function returns `None` if
//! the value is unknown or unusable.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::member::Storage;
use domain_spec::value::duration;
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step, attribute, element, item};

use super::{DeclaredStorage, DeclaredTimeouts, Optional, optional, storage};

/// The storage drivers that are local to a member. Incus's volumes `backups`, `images` and `logs` need one of them.
const LOCAL_DRIVERS: [&str; 4] = ["btrfs", "dir", "lvm", "zfs"];

/// The maximum length of a cluster group's name.
const MAX_GROUP_LENGTH: usize = 63;

pub(super) fn read_groups(
    given: &Given<Vec<Given<String>>>,
    issues: &mut Vec<Issue>,
) -> Optional<BTreeSet<String>> {
    optional(given, |list| {
        if list.is_empty() {
            issues.push(Issue::new(
                attribute("groups"),
                "A member is in no group",
                "groups is empty, but Incus needs at least one group. Expected group names, such as [\"default\"]. Remove the \
                 attribute to leave the groups unchanged.",
            ));
            return None;
        }
        let mut groups = BTreeSet::new();
        let mut known = true;
        for (index, given) in list.iter().enumerate() {
            match given.known() {
                Some(name) if !is_group(name) => issues.push(Issue::new(
                    item("groups", index),
                    "The name of a cluster group is not valid",
                    format!(
                        "The group name is {name:?}. Expected 1 to {MAX_GROUP_LENGTH} letters, digits, hyphens, dots and underscores."
                    ),
                )),
                Some(name) if !groups.insert(name.clone()) => issues.push(Issue::new(
                    item("groups", index),
                    "A cluster group is named twice",
                    format!("{name:?} is listed twice. Expected each group once; remove the duplicate."),
                )),
                Some(_) => {}
                None => known = false,
            }
        }
        known.then_some(groups)
    })
}

fn is_group(name: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    (1..=MAX_GROUP_LENGTH).contains(&name.len())
        && name.bytes().all(fits)
        && !name.starts_with(['-', '.', '_'])
}

pub(super) fn read_config(
    given: &Given<BTreeMap<String, Given<String>>>,
    issues: &mut Vec<Issue>,
) -> Option<BTreeMap<String, String>> {
    let read = optional(given, |map| {
        let mut config = BTreeMap::new();
        let mut known = true;
        for (key, given) in map {
            issues.extend(config_issue(key, given));
            match given {
                Given::Known(value) => {
                    config.insert(key.clone(), value.clone());
                }
                Given::Unknown => known = false,
                Given::Absent => {}
            }
        }
        known.then_some(config)
    });
    read.map(Option::unwrap_or_default)
}

fn config_issue(key: &str, given: &Given<String>) -> Option<Issue> {
    let refuse =
        |summary: &str, detail: String| Some(Issue::new(element("config", key), summary, detail));
    let scheduler = ["all", "group", "manual"];
    match (key, given.known()) {
        ("scheduler.instance", Some(value)) if !scheduler.contains(&value.as_str()) => refuse(
            "Unknown scheduler of a member",
            format!("The scheduler is {value:?}. Expected \"all\", \"group\" or \"manual\"."),
        ),
        ("scheduler.instance", _) => None,
        _ if key
            .strip_prefix("user.")
            .is_some_and(|rest| !rest.is_empty()) =>
        {
            None
        }
        _ => refuse(
            "Unknown configuration key of a member",
            format!(
                "The key is {key:?}. Expected \"scheduler.instance\" or a key that starts with \"user.\". Use `incus config set` for \
                 settings of the server."
            ),
        ),
    }
}

pub(super) fn read_failure_domain(
    given: &Given<String>,
    issues: &mut Vec<Issue>,
) -> Optional<String> {
    optional(given, |text| {
        if text.trim().is_empty() {
            issues.push(Issue::new(
                attribute("failure_domain"),
                "The failure domain of a member is empty",
                "failure_domain is empty. Set it to a name for the members that would fail together, such as \
                 \"rack-1\", or remove it.",
            ));
            return None;
        }
        Some(text.clone())
    })
}

pub(super) fn read_storage(
    given: &Given<DeclaredStorage>,
    issues: &mut Vec<Issue>,
) -> Optional<Storage> {
    match given {
        Given::Absent => Some(None),
        Given::Unknown => None,
        Given::Known(declared) => {
            check_storage(declared, issues);
            storage(declared)
        }
    }
}

fn check_storage(declared: &DeclaredStorage, issues: &mut Vec<Issue>) {
    let at = |name| vec![Step::Attribute("storage"), Step::Attribute(name)];
    for (name, given) in [("pool", &declared.pool), ("driver", &declared.driver)] {
        if !given.is_set() {
            issues.push(Issue::new(
                at(name),
                format!("The storage of a member has no {name}"),
                format!(
                    "storage.{name} is missing. Set {name}. On IncusOS you can remove storage instead: the \
                     default is the pool \"local\" with the driver \"zfs\"."
                ),
            ));
        }
    }
    if let Given::Known(pool) = &declared.pool
        && (pool.is_empty()
            || pool.len() > 64
            || pool.contains(|one: char| one == '/' || one.is_whitespace()))
    {
        issues.push(Issue::new(
            at("pool"),
            "The name of a storage pool is not valid",
            format!("The pool name is {pool:?}. Expected 1 to 64 characters without slashes and spaces, such as \"local\"."),
        ));
    }
    if let Given::Known(driver) = &declared.driver
        && !LOCAL_DRIVERS.contains(&driver.as_str())
    {
        issues.push(Issue::new(
            at("driver"),
            "The storage pool of a member needs a local driver",
            format!(
                "The driver is {driver:?}. Expected one of {}. Incus keeps its own volumes in this pool, so members can't share it.",
                LOCAL_DRIVERS.join(", ")
            ),
        ));
    }
    if let Given::Known(source) = &declared.source
        && source.trim().is_empty()
    {
        issues.push(Issue::new(
            at("source"),
            "The source of a storage pool is empty",
            "source is empty. Set it to where the pool is on the machine, such as \"local/incus\", or remove it.",
        ));
    }
}

pub(super) fn check_timeouts(timeouts: &DeclaredTimeouts, issues: &mut Vec<Issue>) {
    for (name, given) in [
        ("create", &timeouts.create),
        ("update", &timeouts.update),
        ("delete", &timeouts.delete),
    ] {
        if let Given::Known(text) = given {
            let path = vec![Step::Attribute("timeouts"), Step::Attribute(name)];
            issues.extend(duration::parse_at(path, text).err());
        }
    }
}
