//! Validates `stack`, `aliases` and the volumes with `from_stack`. A stack is a group of apps that run on one member,
//! reach each other by name and can share volumes. Later checks compare the app with its stack and with the stack's
//! other apps.

use std::collections::{BTreeMap, BTreeSet};

use super::parse::{absolute_path, at, flag, read_each};
use super::{Declared, DeclaredVolume};
use crate::app::noun::Noun;
use crate::app::{AppType, Replicas, StackMount};
use crate::value::given::Given;
use crate::value::issue::{Issue, attribute, item};
use crate::value::name;

/// The maximum number of aliases per app. Each alias is written to `/etc/hosts` in every workload of the stack.
pub(super) const MAX_ALIASES: usize = 32;

pub(super) fn read(
    declared: &Declared,
    r#type: Option<AppType>,
    replicas: Option<Replicas>,
    issues: &mut Vec<Issue>,
) -> Option<Option<String>> {
    declared.stack.optional(|stack| {
        issues.extend(name::issue(attribute("stack"), "stack", stack));
        let mut refuse = |name, summary: &str, detail: &str| issues.push(Issue::new(attribute(name), summary, detail));
        if matches!(r#type, Some(AppType::Agent | AppType::Alloy)) {
            refuse("stack", "An app of this type can't be in a stack", "The app runs on every machine, but a stack runs on only one. Remove `stack`.");
        } else if replicas.is_some_and(|replicas| replicas != Replicas::Count(1)) {
            refuse("replicas", "An app in a stack must have exactly one replica", "All apps of a stack run on one member. Set `replicas = 1`, or remove `stack`.");
        }
        if declared.placement.known().is_some_and(|one| one.group.is_set() || one.member.is_set() || one.allow_stop.is_set()) {
            let noun = declared.noun;
            refuse(
                "placement",
                &format!("{} in a stack can't have a placement", noun.indefinite()),
                &format!("The {noun} runs on its stack's member. Remove `placement`. To move the whole stack, set `member` and `allow_stop` in the `homelab_stack`."),
            );
        }
        if declared.is_vm() {
            refuse("stack", "A virtual machine can't be in a stack", "Incus can't write /etc/hosts into a stopped virtual machine. Remove `stack`, and reach other apps through `service`.");
        }
        Some(stack.clone())
    })
}

pub(super) fn read_aliases(
    declared: &Declared,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<BTreeSet<String>> {
    let list = declared
        .aliases
        .optional(Some)?
        .map_or(&[][..], Vec::as_slice);
    let fault = match list.len() {
        0 => None,
        _ if !declared.stack.is_set() => Some("Aliases are names inside a stack. Set `stack`, or remove `aliases`.".to_owned()),
        _ if r#type == Some(AppType::GenericStateless) => Some(
            "A stateless app gets no host name in its stack, because its address changes with each upgrade. Set `type = \"generic-exclusive\"`, or remove `aliases`.".to_owned(),
        ),
        count if count > MAX_ALIASES => Some(format!("The app has {count} aliases, and the limit is {MAX_ALIASES}.")),
        _ => None,
    };
    issues.extend(fault.map(|detail| {
        Issue::new(
            attribute("aliases"),
            "The app can't have these aliases",
            detail,
        )
    }));
    let mut aliases = BTreeSet::new();
    for (index, alias) in list.iter().enumerate() {
        let Some(alias) = alias.known() else { continue };
        let fault = if !is_host_name(alias) {
            "is not valid. Expected lower-case letters, digits, hyphens, underscores and dots, such as \"db\", and not \"localhost\""
        } else if !aliases.insert(alias.clone()) {
            "is in the list twice. Remove one"
        } else {
            continue;
        };
        issues.push(Issue::new(
            item("aliases", index),
            "An alias is not valid",
            format!("The alias {alias:?} {fault}."),
        ));
    }
    list.iter()
        .all(|alias| !alias.is_unknown())
        .then_some(aliases)
}

/// Whether `name` is a valid alias. Allows underscores, because Docker Compose allows them in service names.
pub fn is_host_name(name: &str) -> bool {
    let is_label = |label: &str| name::check_label(&label.replace('_', "x")).is_ok();
    let is_address = name
        .chars()
        .all(|letter| letter.is_ascii_digit() || letter == '.');
    name.len() <= 253 && name != "localhost" && !is_address && name.split('.').all(is_label)
}

/// Reads the entries of `volumes` that have `from_stack`.
pub(super) fn read_volumes(
    declared: &Declared,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<BTreeMap<String, StackMount>> {
    let all = read_each(&declared.volumes, |name, volume| {
        volume.from_stack.optional(|shared| {
            issues.extend(name::issue(
                at("volumes", name, "from_stack"),
                "volume",
                shared,
            ));
            check_volume(declared, r#type, name, volume, issues);
            let subpath = volume
                .subpath
                .optional(|text| read_subpath(name, text, issues));
            let path = absolute_path(volume.path.known()?, at("volumes", name, "path"), issues);
            Some(StackMount {
                subpath: subpath?,
                volume: shared.clone(),
                path: path?,
                read_only: flag(&volume.read_only)?,
            })
        })
    })?;
    Some(
        all.into_iter()
            .filter_map(|(name, mount)| Some((name, mount?)))
            .collect(),
    )
}

fn read_subpath(name: &str, text: &str, issues: &mut Vec<Issue>) -> Option<String> {
    let is_valid = absolute_path(&format!("/{text}"), Vec::new(), &mut Vec::new()).is_some();
    if !is_valid {
        issues.push(Issue::new(
            at("volumes", name, "subpath"),
            format!("The subpath {text:?} is not valid"),
            "Expected a folder of the volume, such as \"media/films\", without \"..\" and without a slash at either end. To mount the whole volume, remove `subpath`.",
        ));
    }
    is_valid.then(|| text.to_owned())
}

fn check_volume(
    declared: &Declared,
    r#type: Option<AppType>,
    name: &str,
    volume: &DeclaredVolume,
    issues: &mut Vec<Issue>,
) {
    let mut refuse = |attribute, summary: &str, detail: &str| {
        issues.push(Issue::new(at("volumes", name, attribute), summary, detail))
    };
    if !declared.stack.is_set() {
        let noun = declared.noun;
        // A job has no volumes of its own, so the advice for a job is to remove the whole volume.
        let part = if noun == Noun::Job {
            "the volume"
        } else {
            "`from_stack`"
        };
        refuse(
            "from_stack",
            &format!("The {noun} is in no stack"),
            &format!(
                "`from_stack` names a volume of the {noun}'s stack. Set `stack`, or remove {part}."
            ),
        );
    }
    for (attribute, value) in [
        ("class", &volume.class),
        ("pool", &volume.pool),
        ("size", &volume.size),
        ("owner", &volume.owner),
    ] {
        if value.is_set() {
            refuse(
                attribute,
                "The settings of a shared volume belong in the stack",
                &format!("Move `{attribute}` to the volume in the `homelab_stack`."),
            );
        }
    }
    if r#type == Some(AppType::GenericStateless)
        && matches!(volume.read_only, Given::Absent | Given::Known(false))
    {
        refuse(
            "read_only",
            "A stateless app can't write to a shared volume",
            "During an upgrade, the old and the new workload would both write to the volume. Set `read_only = true`, or `type = \"generic-exclusive\"`.",
        );
    }
}
