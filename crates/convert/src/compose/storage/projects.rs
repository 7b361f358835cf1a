//! Tells the other projects which files and folders this one mounts.

use super::places::Use;
use crate::compose::context::Context;
use crate::compose::facts::mounts::{KEPT, READ_ONLY, REPLACED};

pub(super) fn publish(one: &Use<'_>, context: &mut Context<'_>) {
    // A project's own config files would be most of the facts, and other projects rarely write to them.
    if one.purpose.is_copy() && one.source.as_str().starts_with("./") {
        return;
    }
    // The paths of a Docker host don't move with a clone of the output folder.
    if one.source.as_str().starts_with('.') && context.options.running().is_none() {
        context
            .output
            .exports
            .relative_places
            .insert(one.place.clone());
    }
    let kind = if one.purpose.is_on_member() {
        KEPT
    } else {
        REPLACED
    };
    let mode = if one.mount.is_read_only {
        READ_ONLY
    } else {
        ""
    };
    context
        .output
        .exports
        .publish(kind, &one.place, &format!("{}{mode}", one.service));
}
