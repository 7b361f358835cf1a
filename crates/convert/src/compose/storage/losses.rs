//! Warns of mounts that share files under Docker, and no longer do. Each warning names both sides.

use std::collections::HashMap;

use super::classify::Purpose;
use super::content::Content;
use super::parse::{Mount, Source};
use super::places::{Group, Use, parents};
use super::projects::{self, KEPT, REPLACED, VOLUME, overlapping};
use crate::compose::context::Context;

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
        of_config_files(one, &samples[one.place.as_str()], context);
        let own = parents(&one.place)
            .chain([one.place.as_str()])
            .filter_map(|place| samples.get(place))
            .flatten()
            .find(|other| are_split(one, other))
            .map(|other| describe(other, context));
        let foreign = foreign
            .entry((&one.place, sort(one)))
            .or_insert_with(|| in_other_project(one, context));
        for other in own.iter().chain(&*foreign) {
            let message = format!(
                "The service {} no longer shares files with {other}. {CURE}",
                describe(one, context)
            );
            context.report.warn(&one.mount.location, message);
        }
    }
}

/// Warns that the config files on top of a shared volume belong to one app. `equals` have the same place.
fn of_config_files(one: &Use<'_>, equals: &[&Use<'_>], context: &mut Context<'_>) {
    let has_volume = |other: &&&Use<'_>| {
        other.service != one.service && matches!(other.purpose, Purpose::Volume { .. })
    };
    if let Purpose::Volume {
        content: Content::Config(_),
        ..
    } = one.purpose
        && let Some(other) = equals.iter().find(has_volume)
    {
        let [own, other] = [one, other].map(|side| describe(side, context));
        context.report.warn(&one.mount.location, format!("The service {own} shares only new files with {other}. To share your files too, remove them from `files` and copy them into the volume."));
    }
}

/// Whether one of two overlapping mounts misses what the other one writes.
fn are_split(one: &Use<'_>, other: &Use<'_>) -> bool {
    if one.mount.is_read_only && other.mount.is_read_only {
        return false;
    }
    match (&*one.purpose, &*other.purpose) {
        (Purpose::Volume { .. }, Purpose::Volume { .. }) => one.place != other.place,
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
        .flat_map(|(index, kind)| overlapping(index, kind, &one.place, &context.project))
        .find(|other| !(one.purpose.is_copy() && one.mount.is_read_only && other.is_read_only()))
        .map(|other| other.to_string())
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
    context.shared.publish(VOLUME, name, service);
    if !matches!(mount.source, Source::Named(_)) {
        return;
    }
    let other = [&context.neighbours.all, &context.neighbours.failed]
        .into_iter()
        .find_map(|index| overlapping(index, VOLUME, name, &context.project).next());
    let message = match other {
        Some(other) => format!(
            "The service {service} ({name}) no longer shares files with {other}, because a volume belongs to one stack. {CURE}"
        ),
        None if volume.is_external => format!(
            "The external volume {name} becomes a new, empty volume that no other project sees. If it is on a NAS, or other programs use it, replace it with an entry of `mounts`."
        ),
        None => return,
    };
    context.report.warn(&mount.location, message);
}
