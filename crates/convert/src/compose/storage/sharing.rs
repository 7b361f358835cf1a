//! Leaves overlapping folders on the member if no volume of a stack replaces them, so that they keep sharing their files.

use std::collections::HashMap;

use super::classify::{Purpose, is_absolute, is_media, on_member};
use super::content::Content;
use super::places::{Group, Use};
use crate::compose::context::Context;
use crate::compose::facts::mounts::{FOLDER, KEPT, REPLACED, overlapping};

use crate::report::Severity;

pub(super) fn keep(group: &mut Group<'_>, context: &mut Context<'_>) {
    let reason = with_other_project(group, context).or_else(|| within_project(group, context));
    if let Some(reason) = &reason {
        for one in &mut group.uses {
            keep_on_member(one, reason, context);
        }
    }
    join_volumes(group, reason.is_some(), context.options.running().is_some());
}

/// Says which other project needs the group on the member.
fn with_other_project(group: &Group<'_>, context: &Context<'_>) -> Option<String> {
    let (all, failed) = (&context.neighbours.all, &context.neighbours.failed);
    let others = |index, kind| overlapping(index, kind, &group.root, &context.project.name);
    let viewers = &context.neighbours.grouping.viewers;
    let is_own = group
        .uses
        .iter()
        .any(|one| one.place == group.root && one.mount.is_own);
    // A project with errors may follow later. But one that mounts a parent is often a tool for Docker, which never will.
    let later = others(failed, KEPT)
        .chain(others(failed, REPLACED))
        .filter(|other| other.place.len() >= group.root.len());
    let other = others(all, KEPT)
        .chain(others(all, REPLACED).filter(|other| !other.user.is_earlier))
        .chain(later)
        .find(|other| {
            viewers.own_root(other.place) == viewers.own_root(&group.root)
                && !(is_own && other.is_earlier_viewer(&group.root))
        })?;
    Some(format!(
        "The folder shares files with {other}, so both projects need the same `member`."
    ))
}

/// Says why one volume of the stack can't replace the group.
fn within_project(group: &Group<'_>, context: &Context<'_>) -> Option<String> {
    let folders = || group.uses.iter().filter(|one| one.purpose.is_folder());
    let first = folders().next()?;
    let is_nested = folders().any(|one| one.place != first.place);
    let has_media =
        folders().any(|one| one.purpose.is_on_member() && is_media(one.source, one.mount, context));
    let is_needed = |one: &Use<'_>| one.service != first.service || one.purpose.is_on_member();
    let is_shared =
        folders().nth(1).is_some() && (has_media || is_nested && folders().any(is_needed));
    is_shared.then(|| format!("Several mounts share the files in {}.", group.root))
}

/// Leaves a relative path alone, unless the Docker host is a member. Only the user knows where else that folder is.
fn keep_on_member(one: &mut Use<'_>, reason: &str, context: &mut Context<'_>) {
    let is_member = context
        .options
        .host()
        .is_some_and(|host| host.member.is_some());
    if one.purpose.is_folder()
        && one.mount.shared.is_none()
        && (is_member || is_absolute(one.source))
        && !context.variables.has_secret(one.source)
        && let Some(source) = on_member(one.source, context)
    {
        let has_data = matches!(one.purpose, Purpose::Volume { .. }) && !one.mount.is_read_only;
        *one.purpose = Purpose::HostFolder {
            source,
            is_system: false,
        };
        let obstacle = context
            .neighbours
            .grouping
            .obstacle(&context.project.name, &format!("{FOLDER}{}", one.place));
        let severity = if obstacle.is_empty() {
            Severity::Guess
        } else {
            Severity::Warning
        };
        let message =
            format!("{reason} Snapshots and backups leave out a folder of the member.{obstacle}");
        if has_data {
            context.output.unprotected.insert(one.service.to_owned());
            context
                .report
                .add_urgent(Severity::Warning, &one.mount.location, message);
        } else {
            context.report.add(severity, &one.mount.location, message);
        }
    }
}

/// Gives the volume that replaces a folder to the read-only mounts of that folder. With `is_filled`, the volume has its
/// files before the first start.
fn join_volumes(group: &mut Group<'_>, needs_member: bool, is_filled: bool) {
    let mut volumes = HashMap::new();
    for one in &group.uses {
        // A reader keeps its copy of config files, because it may start before the app that writes them into the volume.
        if let Purpose::Volume { key, name, content } = &*one.purpose
            && (is_filled || matches!(content, Content::Unknown | Content::LeftBehind))
            && one.mount.subpath.is_none()
        {
            volumes.insert(one.place.clone(), (key.clone(), name.clone()));
        }
    }
    for one in &mut group.uses {
        let can_join = match one.purpose {
            Purpose::ConfigFolder(_) => one.mount.is_read_only,
            Purpose::HostFolder { .. } => !needs_member,
            _ => false,
        };
        if can_join && let Some((key, name)) = volumes.get(&one.place).cloned() {
            *one.purpose = Purpose::Volume {
                key,
                name,
                content: Content::OfOtherMount,
            };
        }
    }
}
