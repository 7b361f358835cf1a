//! Warns of mounts that share files under Docker, and no longer do. Each warning names both sides.

use std::collections::HashMap;

use domain_spec::app::mount::is_within;

use super::classify::{NAMED, Purpose};
use super::parse::{Mount, Source};
use super::places::{Group, Use};
use super::projects;
use crate::compose::context::Context;
use crate::compose::facts::mounts::{
    FOLDER, KEPT, Other, REPLACED, UNSET, VOLUME, overlapping, parents,
};
use crate::compose::grouping::STACK_VOLUME;
use crate::report::Severity;

const CURE: &str =
    "To share them, give both apps one folder of the member or one share in `mounts`.";

pub(super) fn of_folders(group: &Group<'_>, context: &mut Context<'_>) {
    // Two mounts of each sort stand for all at their place, which keeps the time linear.
    let sort = |one: &Use<'_>| {
        (
            std::mem::discriminant(&*one.purpose),
            one.mount.is_read_only,
        )
    };
    let mut samples = HashMap::<&str, Vec<&Use<'_>>>::new();
    for one in &group.uses {
        let known = samples.entry(&one.place).or_default();
        let alike = Vec::from_iter(known.iter().filter(|other| sort(other) == sort(one)));
        if alike.len() < 2 && alike.iter().all(|other| other.service != one.service) {
            known.push(one);
        }
    }
    let mut foreign = HashMap::new();
    for one in &group.uses {
        projects::publish(one, context);
        of_unset_variable(one, context);
        let own = parents(&one.place)
            .chain([one.place.as_str()])
            .filter_map(|place| samples.get(place))
            .flatten()
            .find(|other| are_split(one, other))
            .map(|other| describe(other, context) + ".");
        let foreign = foreign
            .entry((&one.place, sort(one)))
            .or_insert_with(|| in_other_project(one, context));
        for other in own.iter().chain(&*foreign) {
            let message = format!(
                "The service {} no longer shares files with {other} {CURE}",
                describe(one, context)
            );
            context
                .report
                .add_urgent(Severity::Warning, &one.mount.location, message);
        }
    }
}

/// Warns of a volume whose path another project writes with the same unset variable. Their values may be equal.
fn of_unset_variable(one: &Use<'_>, context: &mut Context<'_>) {
    if one.source.known().is_some() {
        return;
    }
    let place = one
        .place
        .replace(&format!("${{{}", context.qualify("")), "${");
    context.output.exports.publish(UNSET, &place, one.service);
    let other = overlapping(
        &context.neighbours.all,
        UNSET,
        &place,
        &context.project.name,
    )
    .next();
    if let (Some(other), Purpose::Volume { .. }) = (other, &*one.purpose) {
        let message = format!(
            "The service {} no longer shares files with {other}, if the variable has the same value there. To keep them shared, set it and convert again.",
            describe(one, context)
        );
        context
            .report
            .add_urgent(Severity::Warning, &one.mount.location, message);
    }
}

/// Whether a mount of another project is in the volume of `mount`. `prefix` makes a key of its place.
fn has_same_volume(mount: &Mount, prefix: &str, other: &Other<'_>, context: &Context<'_>) -> bool {
    mount.shared.as_ref().is_some_and(|own| {
        let (key, project) = (format!("{prefix}{}", other.place), &other.user.project);
        if !other.user.is_earlier {
            return context.neighbours.grouping.volume(project, &key) == Some(own);
        }
        let users = context.neighbours.all.users(
            STACK_VOLUME,
            &format!("{}/{}", context.stack_name(), own.name),
        );
        own.exists
            && is_within(&key, &own.root)
            && users.iter().any(|user| user.project == *project)
    })
}

/// Names a mount of another project, and says why it has other storage than the source with this key.
fn explain(other: &Other<'_>, key: &str, context: &Context<'_>) -> String {
    match context
        .neighbours
        .grouping
        .obstacle(&context.project.name, key)
    {
        obstacle if obstacle.is_empty() && other.user.is_earlier => format!(
            "{other}. An earlier run has converted that project. Convert both in one run if you have not applied it yet."
        ),
        obstacle => format!("{other}.{obstacle}"),
    }
}

/// Whether one of two overlapping mounts misses what the other one writes.
fn are_split(one: &Use<'_>, other: &Use<'_>) -> bool {
    if one.mount.is_read_only && other.mount.is_read_only {
        return false;
    }
    match (&*one.purpose, &*other.purpose) {
        (Purpose::Volume { key, .. }, Purpose::Volume { key: second, .. }) => key != second,
        (first, second) if first.is_copy() || second.is_copy() => one.service != other.service,
        (first, second) => !first.is_on_member() || !second.is_on_member(),
    }
}

fn in_other_project(one: &Use<'_>, context: &Context<'_>) -> Option<String> {
    let (all, failed) = (&context.neighbours.all, &context.neighbours.failed);
    let apart: &[_] = if one.purpose.is_on_member() {
        &[(all, REPLACED)]
    } else {
        &[
            (all, REPLACED),
            (all, KEPT),
            (failed, REPLACED),
            (failed, KEPT),
        ]
    };
    apart
        .iter()
        .flat_map(|(index, kind)| overlapping(index, kind, &one.place, &context.project.name))
        // A viewer has a warning of its own.
        .filter(|other| other.user.is_earlier || !is_viewed(one, other, context))
        .filter(|other| !has_same_volume(one.mount, FOLDER, other, context))
        .find(|other| !(one.purpose.is_copy() && one.mount.is_read_only && other.is_read_only()))
        .map(|other| explain(&other, &format!("{FOLDER}{}", one.place), context))
}

/// Whether one of the mounts is in an own folder, and the other one is that of a viewer.
fn is_viewed(one: &Use<'_>, other: &Other<'_>, context: &Context<'_>) -> bool {
    let viewers = &context.neighbours.grouping.viewers;
    viewers.own_root(&one.place) != viewers.own_root(other.place)
}

fn describe(one: &Use<'_>, context: &Context<'_>) -> String {
    format!(
        "{} ({})",
        one.service,
        context.variables.describe_unknown(one.source)
    )
}

/// Warns of a named volume that another project has too, or that Docker got from elsewhere.
pub(super) fn of_volume(service: &str, mount: &Mount, context: &mut Context<'_>) {
    let Some(volume) = &mount.volume else {
        return;
    };
    let name = &volume.name;
    context.output.exports.publish(VOLUME, name, service);
    if !matches!(mount.source, Source::Named(_)) {
        return;
    }
    let other = [&context.neighbours.all, &context.neighbours.failed]
        .into_iter()
        .flat_map(|index| overlapping(index, VOLUME, name, &context.project.name))
        .find(|other| !has_same_volume(mount, NAMED, other, context))
        .map(|other| explain(&other, &format!("{NAMED}{name}"), context));
    let message = match other {
        Some(other) => {
            format!("The service {service} ({name}) no longer shares files with {other} {CURE}")
        }
        None if volume.is_external && mount.shared.as_ref().is_none_or(|shared| !shared.exists) => {
            let empty = context.options.running().map_or(", empty", |_| "");
            format!(
                "The external volume {name} becomes a new{empty} volume. If it is on a NAS, or other programs use it, replace it with an entry of `mounts`."
            )
        }
        None => return,
    };
    context
        .report
        .add_urgent(Severity::Warning, &mount.location, message);
}
