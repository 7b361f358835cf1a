//! Validates the attributes that control how a workload's process starts and stops.

use core::net::IpAddr;
use core::time::Duration;
use std::collections::BTreeMap;

use super::health::attribute_path;
use super::parse::{absolute_path, parsed};
use super::workload::{read_list, read_map};
use super::{Declared, DeclaredWorkload};
use crate::app::keys::SHUTDOWN_TIMEOUT;
use crate::app::oci::raw_lxc;
use crate::app::oci::user::is_name_or_id;
use crate::app::process::{HOST_GATEWAY, argument_error};
use crate::app::{MAX_STOP_GRACE, Process};
use crate::image::Image;
use crate::value::duration;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step};

/// The longest host name that Linux accepts.
const MAX_HOSTNAME_LENGTH: usize = 64;

/// Reads the process settings, and refuses arguments that Incus can't pass and settings that `workload.config` also
/// sets.
pub(super) fn read_for_incus(
    workload: &DeclaredWorkload,
    issues: &mut Vec<Issue>,
) -> Option<Process> {
    check_arguments(&workload.entrypoint, "entrypoint", issues);
    check_arguments(&workload.command, "command", issues);
    let process = read(workload, issues);
    check_raw_keys(workload, issues);
    process
}

pub fn read(workload: &DeclaredWorkload, issues: &mut Vec<Issue>) -> Option<Process> {
    let at = |name| attribute_path(&["workload", name]);
    let entrypoint = workload
        .entrypoint
        .optional(|arguments| read_list(arguments));
    let command = workload.command.optional(|arguments| read_list(arguments));
    let user = parsed(&workload.user, "The user", at("user"), issues);
    let working_dir = workload.working_dir.optional(|text| match text.as_str() {
        "/" => Some(text.clone()),
        _ => absolute_path(text, at("working_dir"), issues),
    });
    let stop_signal = parsed(
        &workload.stop_signal,
        "The stop signal",
        at("stop_signal"),
        issues,
    );
    let hostname = workload
        .hostname
        .optional(|text| read_hostname(text, issues));
    let extra_hosts = read_extra_hosts(workload, issues);
    let groups = read_groups(workload, issues);
    let process = Process {
        entrypoint: entrypoint?,
        command: command?,
        user: user?,
        working_dir: working_dir?,
        stop_signal: stop_signal?,
        init: workload.init.optional(|init| Some(*init))?,
        hostname: hostname?,
        extra_hosts: extra_hosts?,
        groups: groups?,
        tty: workload.tty.optional(|tty| Some(*tty))?.unwrap_or(false),
    };
    if process.entrypoint.is_some() {
        issues.extend(process.check_program(None));
    }
    Some(process)
}

fn read_groups(workload: &DeclaredWorkload, issues: &mut Vec<Issue>) -> Option<Vec<String>> {
    for (index, group) in workload.groups.known().into_iter().flatten().enumerate() {
        if let Some(text) = group.known().filter(|text| !is_name_or_id(text)) {
            let mut at = attribute_path(&["workload", "groups"]);
            at.push(Step::Index(index));
            issues.push(Issue::new(
                at,
                "The group is not valid",
                format!("It is {text:?}. Expected one name such as \"video\", or one number such as \"44\"."),
            ));
        }
    }
    let groups = workload.groups.optional(|groups| read_list(groups))?;
    Some(groups.unwrap_or_default())
}

fn read_extra_hosts(
    workload: &DeclaredWorkload,
    issues: &mut Vec<Issue>,
) -> Option<BTreeMap<String, String>> {
    for (name, address) in workload.extra_hosts.known().into_iter().flatten() {
        let is_address = |text: &String| text == HOST_GATEWAY || text.parse::<IpAddr>().is_ok();
        let detail = match address.known() {
            _ if !has_only_labels(name) => {
                format!("The name is {name:?}. Expected letters, digits, `-`, `_` and dots.")
            }
            Some(text) if !is_address(text) => format!(
                "The address is {text:?}. Expected an IP address, or {HOST_GATEWAY:?} for that of the member."
            ),
            _ => continue,
        };
        let mut at = attribute_path(&["workload", "extra_hosts"]);
        at.push(Step::Key(name.clone()));
        issues.push(Issue::new(
            at,
            "An entry of `extra_hosts` is not valid",
            detail,
        ));
    }
    read_map(&workload.extra_hosts)
}

fn has_only_labels(text: &str) -> bool {
    let is_label = |label: &str| {
        label.starts_with(|first: char| first.is_ascii_alphanumeric())
            && label
                .chars()
                .all(|one| one.is_ascii_alphanumeric() || "-_".contains(one))
    };
    text.split('.').all(is_label)
}

fn read_hostname(text: &str, issues: &mut Vec<Issue>) -> Option<String> {
    if text.len() <= MAX_HOSTNAME_LENGTH && has_only_labels(text) {
        return Some(text.to_owned());
    }
    issues.push(Issue::new(
        attribute_path(&["workload", "hostname"]),
        "The host name is not valid",
        format!("Expected up to {MAX_HOSTNAME_LENGTH} letters, digits, `-`, `_` and dots, such as \"broker\" or \"mail.example.org\"."),
    ));
    None
}

/// Reads `stop_grace_period`, rounded up because Incus accepts only whole seconds.
pub(super) fn read_stop_grace(
    workload: &DeclaredWorkload,
    issues: &mut Vec<Issue>,
) -> Option<Option<u64>> {
    let at = || attribute_path(&["workload", "stop_grace_period"]);
    workload.stop_grace_period.optional(|text| {
        let period = duration::parse_at(at(), text)
            .map_err(|issue| issues.push(issue))
            .ok()?;
        if !(Duration::from_secs(1)..=MAX_STOP_GRACE).contains(&period) {
            issues.push(Issue::new(
                at(),
                "The grace period is out of range",
                format!(
                    "It is {text:?}. Expected 1s to {}.",
                    duration::format(MAX_STOP_GRACE)
                ),
            ));
        }
        Some(period.as_secs() + u64::from(period.subsec_nanos() > 0))
    })
}

fn check_arguments(given: &Given<Vec<Given<String>>>, name: &'static str, issues: &mut Vec<Issue>) {
    for (index, argument) in given.known().into_iter().flatten().enumerate() {
        let Some(fault) = argument.known().and_then(|text| argument_error(text)) else {
            continue;
        };
        let mut at = attribute_path(&["workload", name]);
        at.push(Step::Index(index));
        issues.push(Issue::new(
            at,
            "Incus can't pass an argument",
            format!(
                "The argument {fault}. Put the text into a script in `files`, and run that script."
            ),
        ));
    }
}

/// Refuses an attribute such as `working_dir` if `workload.config` also sets its Incus key, such as `oci.cwd`.
fn check_raw_keys(workload: &DeclaredWorkload, issues: &mut Vec<Issue>) {
    let Some(config) = workload.config.known() else {
        return;
    };
    let raw = config.get(raw_lxc::KEY).and_then(Given::known);
    let sets = |key| raw.is_some_and(|text| raw_lxc::get(text, key).is_some());
    for (name, is_set, key) in [
        ("entrypoint", workload.entrypoint.is_set(), "oci.entrypoint"),
        ("command", workload.command.is_set(), "oci.entrypoint"),
        ("user", workload.user.is_set(), "oci.uid"),
        ("user", workload.user.is_set(), "oci.gid"),
        ("working_dir", workload.working_dir.is_set(), "oci.cwd"),
        (
            "stop_signal",
            workload.stop_signal.is_set() && sets(raw_lxc::STOP_SIGNAL),
            raw_lxc::KEY,
        ),
        (
            "hostname",
            workload.hostname.is_set() && sets(raw_lxc::HOSTNAME),
            raw_lxc::KEY,
        ),
        (
            "init",
            workload.init.is_set() && sets(raw_lxc::EXECUTE_COMMAND),
            raw_lxc::KEY,
        ),
        (
            "stop_grace_period",
            workload.stop_grace_period.is_set(),
            SHUTDOWN_TIMEOUT,
        ),
    ] {
        if is_set && config.get(key).is_some_and(Given::is_set) {
            issues.push(Issue::new(
                attribute_path(&["workload", name]),
                format!("`{name}` and the config key {key} set the same thing"),
                format!("Remove `{name}`, or remove its equivalent from `workload.config`."),
            ));
        }
    }
}

/// Refuses the OCI-only attributes if the image is not an OCI image.
pub(super) fn check_image(declared: &Declared, image: Option<&Image>, issues: &mut Vec<Issue>) {
    if image.is_none_or(Image::is_oci) {
        return;
    }
    let check = declared
        .health
        .known()
        .and_then(|health| health.check.known());
    if check.is_some_and(|check| check.image.is_set()) {
        issues.push(Issue::new(
            attribute_path(&["health", "check", "image"]),
            "Only an OCI image has a HEALTHCHECK",
            "The image doesn't come from an OCI registry. Set `image.reference`, or choose another check.",
        ));
    }
    let Some(workload) = declared.workload.known() else {
        return;
    };
    for (name, is_set) in [
        ("entrypoint", workload.entrypoint.is_set()),
        ("command", workload.command.is_set()),
        ("user", workload.user.is_set()),
        ("working_dir", workload.working_dir.is_set()),
        ("stop_signal", workload.stop_signal.is_set()),
        ("init", workload.init.is_set()),
        ("hostname", workload.hostname.is_set()),
        ("extra_hosts", workload.extra_hosts.is_set()),
        ("groups", workload.groups.is_set()),
        ("tty", workload.tty.is_set()),
    ] {
        if is_set {
            issues.push(Issue::new(
                attribute_path(&["workload", name]),
                format!("`{name}` needs an OCI image"),
                format!("The image doesn't come from an OCI registry. Set `image.reference`, or remove `{name}`."),
            ));
        }
    }
}
