//! Gives the mounts of a group the same kind of storage, so that they keep sharing their files.
//!
//! A volume belongs to one stack, and an app mounts all of it. So nested folders, and those of several projects, can
//! only be shared as folders of the member.

use std::collections::HashMap;

use super::classify::{Purpose, is_absolute, is_media};
use super::content::Content;
use super::places::{Group, Use};
use super::projects::{KEPT, REPLACED, overlapping};
use crate::compose::context::Context;
use crate::compose::settings::clean_path;

pub(super) fn keep(group: &mut Group<'_>, context: &mut Context<'_>) {
    let reason = with_other_project(group, context).or_else(|| within_project(group, context));
    if let Some(reason) = &reason {
        for one in &mut group.uses {
            keep_on_member(one, reason, context);
        }
    }
    join_volumes(group, reason.is_some());
}

/// Says which other project needs the group on the member.
fn with_other_project(group: &Group<'_>, context: &Context<'_>) -> Option<String> {
    let (all, failed) = (&context.neighbours.all, &context.neighbours.failed);
    let others = |index, kind| overlapping(index, kind, &group.root, &context.project);
    // A project with errors may follow later. But one that mounts a parent is often a tool for Docker, which never will.
    let later = others(failed, KEPT)
        .chain(others(failed, REPLACED))
        .filter(|other| other.place.len() >= group.root.len());
    let other = others(all, KEPT)
        .chain(others(all, REPLACED).filter(|other| !other.user.is_earlier))
        .chain(later)
        .next()?;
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

/// Leaves a relative path alone, because only the user knows where that folder is on the member.
fn keep_on_member(one: &mut Use<'_>, reason: &str, context: &mut Context<'_>) {
    if one.purpose.is_folder()
        && is_absolute(one.source)
        && !context.variables.has_secret(one.source)
    {
        *one.purpose = Purpose::HostFolder {
            source: clean_path(one.source),
            is_system: false,
        };
        let guess = format!("{reason} Snapshots and backups leave out a folder of the member.");
        context.report.guess(&one.mount.location, guess);
    }
}

/// Gives the volume that replaces a folder to the read-only mounts of that folder.
fn join_volumes(group: &mut Group<'_>, needs_member: bool) {
    let mut volumes = HashMap::new();
    for one in &group.uses {
        // Config files are mounted on top of a volume, so another app would find them empty.
        if let Purpose::Volume {
            key,
            name,
            content: Content::Unknown | Content::LeftBehind,
        } = &*one.purpose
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
