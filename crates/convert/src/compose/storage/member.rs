//! Mounts the files and folders that stay on the member.

use super::classify::{is_on_every_linux, on_member};
use super::last_name;
use super::parse::Mount;
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::label::host_label;
use crate::compose::settings::clean_path;
use crate::compose::text::Text;
use crate::compose::variables::VariableKind;
use crate::hcl::{Expr, Object};
use crate::report::Result;

pub(super) fn folder(
    app: &mut App<'_>,
    source: &Text,
    is_system: bool,
    mount: &Mount,
    context: &mut Context<'_>,
) -> Result<()> {
    let Mount {
        target,
        is_read_only,
        location,
        ..
    } = mount;
    let mut folder = Object::default()
        .with("source", context.public(&clean_path(source), location)?)
        .with("path", target.as_str());
    if *is_read_only {
        folder.set("read_only", true);
    }
    // Docker shows the owners of the host. The provider's default does that only for a writable folder.
    folder.set("shift", !is_system);
    let guess = "The folder stays a folder of the member, which must have it. For a folder of a NAS, replace `source` and `shift` with `nfs` or `smb`, and set `owner`. On FUSE, it needs `shift = false`. IncusOS has only shares and volumes.";
    if app.body.get("mounts").is_none() {
        app.body.set("mounts", Object::default()).comment(
            "Each `source` stays a folder of the member. Snapshots and backups leave it out.",
        );
    }
    let name = app
        .device_names
        .claim(&host_label(last_name(target), "host"), '-');
    app.body.child("mounts").set(&name, folder).origin(location);
    bind(app, source, mount);
    context.report.guess(location, guess);
    Ok(())
}

/// Adds a file of the member's operating system.
pub(super) fn system_file(
    app: &mut App<'_>,
    source: &Text,
    mount: &Mount,
    context: &mut Context<'_>,
) -> Result<()> {
    let device = disk(context.public(source, &mount.location)?, mount);
    attach(app, device, source, mount);
    context.report.guess(&mount.location, FILE_NOTE);
    Ok(())
}

/// Adds a file that suits neither `files` nor a volume. `why` continues "It …".
pub(super) fn user_file(
    app: &mut App<'_>,
    source: &Text,
    why: &str,
    mount: &Mount,
    context: &mut Context<'_>,
) -> Result<()> {
    let (shown, location) = (context.variables.describe_unknown(source), &mount.location);
    let path = if let Some(path) = on_member(source, context) {
        context.public(&path, location)?
    } else {
        let name = format!("{} path", shown.trim_start_matches(['.', '/']));
        let description = format!("It is the absolute path of {shown} on the member.");
        context
            .variables
            .ask(&name, VariableKind::Required(description), location)
    };
    attach(app, disk(path, mount).with("shift", "true"), source, mount);
    let step = context
        .options
        .running()
        .map_or(", so copy it there", |_| "");
    context.report.warn(
        location,
        format!("The app mounts {shown} from the member{step}. It {why}."),
    );
    Ok(())
}

const FILE_NOTE: &str = "The file comes from the member, which must have it.";

fn disk(source: Expr, mount: &Mount) -> Object {
    Object::default()
        .with("type", "disk")
        .with("source", source)
        .with("path", mount.target.as_str())
        .with("readonly", mount.is_read_only.to_string())
}

fn attach(app: &mut App<'_>, device: Object, source: &Text, mount: &Mount) {
    app.device(last_name(&mount.target), device)
        .comment(FILE_NOTE);
    bind(app, source, mount);
}

fn bind(app: &mut App<'_>, source: &Text, mount: &Mount) {
    app.bind_to_member(&mount.location);
    if !is_on_every_linux(source.as_str()) {
        app.member_paths.push(mount.target.clone());
    }
}
