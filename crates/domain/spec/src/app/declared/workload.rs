//! Validates `workload` and converts it to a [`Template`].
//! Incus validates config keys and devices itself, so this refuses only the keys that the provider or Incus manages,
//! and sizes that have lost their unit or have one of Docker.

use std::collections::BTreeMap;

use super::{Declared, DeclaredWorkload, GivenMap, mount, process};
use crate::app::keys::{EVACUATE, PROTECTION, STATEFUL};
use crate::app::kind::PER_NODE;
use crate::app::{KEY_PREFIX, Kind, Template};
use crate::logs::LogMode;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step};
use crate::value::size::{EXPECTED, parse_declared_size};

pub(super) fn read(declared: &Declared, issues: &mut Vec<Issue>) -> Option<Template> {
    let workload = match &declared.workload {
        Given::Absent => return Some(Template::default()),
        Given::Unknown => return None,
        Given::Known(workload) => workload,
    };
    let kind = read_kind(&workload.kind, issues);
    let config = read_map(&workload.config);
    refuse_reserved_config(declared, &workload.config, issues);
    let devices = read_devices(&workload.devices);
    check_sizes(workload, issues);
    let profiles = match &workload.profiles {
        Given::Absent => Some(None),
        Given::Unknown => None,
        Given::Known(list) => read_list(list).map(Some),
    };
    let environment = read_map(&workload.environment);
    let process = process::read_for_incus(workload, issues);
    let stop_grace_seconds = process::read_stop_grace(workload, issues);
    let tmpfs = mount::read_tmpfs(workload, declared.is_vm(), issues);
    let logs = read_logs(declared, &workload.logs, issues);
    Some(Template {
        kind: kind?,
        config: config?,
        devices: devices?,
        profiles: profiles?,
        environment: environment?,
        process: process?,
        stop_grace_seconds: stop_grace_seconds?,
        tmpfs: tmpfs?,
        logs: logs?,
    })
}

fn read_kind(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<Kind> {
    match given {
        Given::Absent => Some(Kind::Container),
        Given::Unknown => None,
        Given::Known(text) => match text.as_str() {
            "container" => Some(Kind::Container),
            "vm" => Some(Kind::Vm),
            other => {
                issues.push(Issue::new(
                    vec![Step::Attribute("workload"), Step::Attribute("kind")],
                    "Unknown workload kind",
                    format!("The kind is {other:?}. Expected \"container\" or \"vm\"."),
                ));
                None
            }
        },
    }
}

fn read_logs(
    declared: &Declared,
    given: &Given<String>,
    issues: &mut Vec<Issue>,
) -> Option<Option<LogMode>> {
    let has_only_console =
        declared.is_vm() || declared.r#type.known().is_some_and(|name| name == "agent");
    given.optional(|text| {
        let detail = match text.as_str() {
            "console" => return Some(LogMode::Console),
            "kept" if !has_only_console => return Some(LogMode::Kept),
            "kept" => {
                "Agents and virtual machines always use the console. Remove `logs`.".to_owned()
            }
            other => format!("The value is {other:?}. Expected \"kept\" or \"console\"."),
        };
        issues.push(Issue::new(
            vec![Step::Attribute("workload"), Step::Attribute("logs")],
            "The kind of log is not supported",
            detail,
        ));
        None
    })
}

/// Refuses the keys in `workload.config` that the provider or Incus sets itself.
fn refuse_reserved_config(declared: &Declared, config: &Given<GivenMap>, issues: &mut Vec<Issue>) {
    let replicas = declared.replicas.known().map(String::as_str);
    let moves = declared.live_migration == Given::Known(true);
    for key in config.known().into_iter().flatten().map(|(key, _)| key) {
        let instead = if key.starts_with(KEY_PREFIX) {
            "The provider marks its workloads with keys that start with \"user.homelab-ops.\". Choose another key."
        } else if key.starts_with("environment.") {
            "Environment variables go into `workload.environment`. Move it there, without the prefix \"environment.\"."
        } else if key.starts_with("volatile.") || key.starts_with("image.") {
            "Incus itself writes this key. Remove it."
        } else if key == PROTECTION {
            "The provider must be able to delete an instance that it no longer needs. Remove the key. `root_disk = { keep = true }` \
             protects the root disk, and `lifecycle { prevent_destroy = true }` protects the resource from a destroy."
        } else if key == EVACUATE && replicas == Some(PER_NODE) {
            "The provider sets this key, so that an evacuation stops the workload instead of moving it. Remove the key."
        } else if (key == STATEFUL || key == EVACUATE) && moves {
            "`live_migration` sets it. Remove the key."
        } else {
            continue;
        };
        issues.push(Issue::new(
            vec![
                Step::Attribute("workload"),
                Step::Attribute("config"),
                Step::Key(key.clone()),
            ],
            "A configuration key is reserved",
            format!("The key is {key:?}. {instead}"),
        ));
    }
}

fn check_sizes(workload: &DeclaredWorkload, issues: &mut Vec<Issue>) {
    let mut check = |map: &Given<GivenMap>, key: &str, mut path: Vec<Step>| {
        let Some(text) = map.known().and_then(|map| map.get(key)?.known()) else {
            return;
        };
        // Incus ignores an empty value.
        let is_valid = text.is_empty() || text.ends_with('%') || text.ends_with(" bytes");
        if !is_valid && parse_declared_size(text).is_none() {
            path.insert(0, Step::Attribute("workload"));
            path.push(Step::Key(key.to_owned()));
            issues.push(Issue::new(
                path,
                "A size is not valid",
                format!("The size is {text:?}. {EXPECTED}"),
            ));
        }
    };
    check(
        &workload.config,
        "limits.memory",
        vec![Step::Attribute("config")],
    );
    for (name, device) in workload.devices.known().into_iter().flatten() {
        check(
            device,
            "size",
            vec![Step::Attribute("devices"), Step::Key(name.clone())],
        );
    }
}

pub fn read_map(given: &Given<GivenMap>) -> Option<BTreeMap<String, String>> {
    match given {
        Given::Absent => Some(BTreeMap::new()),
        Given::Unknown => None,
        Given::Known(map) => map
            .iter()
            .filter(|(_, value)| value.is_set())
            .map(|(key, value)| Some((key.clone(), value.known()?.clone())))
            .collect(),
    }
}

pub(super) fn read_list(list: &[Given<String>]) -> Option<Vec<String>> {
    list.iter().map(|item| item.known().cloned()).collect()
}

fn read_devices(
    given: &Given<BTreeMap<String, Given<GivenMap>>>,
) -> Option<BTreeMap<String, BTreeMap<String, String>>> {
    match given {
        Given::Absent => Some(BTreeMap::new()),
        Given::Unknown => None,
        Given::Known(devices) => devices
            .iter()
            .map(|(name, device)| Some((name.clone(), read_map(device)?)))
            .collect(),
    }
}
