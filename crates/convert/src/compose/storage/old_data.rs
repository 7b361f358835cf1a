//! Says what a new volume lacks, and which commands bring the data from the Docker host.

use super::content::Content;
use super::parse::{Mount, Source};
use super::places::place;
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::report::Location;

/// `volume` is its name in Incus.
pub(super) fn report(
    app: &App<'_>,
    content: &Content,
    volume: &str,
    mount: &Mount,
    context: &mut Context<'_>,
) {
    // The caller copies the data of containers.
    if context.options.running().is_some() {
        return;
    }
    // An earlier run has reported the volume, or another project does, or the mount of the outer folder.
    let is_reported = mount.shared.as_ref().is_some_and(|shared| {
        shared.exists
            || shared
                .filled_by
                .as_ref()
                .is_some_and(|project| *project != context.project.name)
            || mount.subpath.is_some() && matches!(mount.source, Source::Path(_))
    });
    let (location, target) = (&mount.location, &mount.target);
    match content {
        Content::LeftBehind if !is_reported => context.report.warn(location, format!("The app starts without your files in {target}, so it may run with its default settings and without a login. Copy them into the volume {volume} before its first start.")),
        Content::Unknown if !is_reported => {}
        _ => return,
    }
    let command = source(mount, context)
        .filter(|_| !app.is_job() && !mount.is_read_only)
        .map(|source| {
            let target = shell_word(&format!("{}:{target}", app.name));
            format!(" As root, run `homelabctl cp --replace --yes {source} {target}`.")
        });
    context.report.todo(
        location,
        format!(
            "Copy the existing data into the volume {volume}.{}",
            command.unwrap_or_default()
        ),
    );
}

/// Says how the apps wait for their data.
pub(in crate::compose) fn report_first_start(apps: &[App<'_>], context: &mut Context<'_>) {
    if context.options.running().is_some() {
        return;
    }
    let is_new = context
        .joint_stack()
        .is_none_or(|joint| !context.neighbours.existing.stacks.contains_key(&joint.name));
    for app in apps
        .iter()
        .filter(|app| !app.is_job() && app.body.get("volumes").is_some())
    {
        let stack = app
            .body
            .get("stack")
            .filter(|_| is_new)
            .map(|_| format!("--stack {}", context.stack_name()));
        let subject = stack.as_ref().unwrap_or(&app.name);
        context.report.todo(&Location::of_file(&context.options.file), format!("If you have data to copy, run `homelabctl stop --new {subject}` before the first apply. Then apply, copy the data, run `homelabctl start {subject}`, and apply again."));
    }
}

/// Returns the folder on the Docker host as a word of a shell, if it is known.
fn source(mount: &Mount, context: &Context<'_>) -> Option<String> {
    match &mount.source {
        Source::Path(path) => path.known().map(|_| shell_word(&place(path, context))),
        Source::Named(_) => {
            let mut name = mount
                .volume
                .as_ref()
                .filter(|volume| !volume.name.contains('$'))?
                .name
                .clone();
            // The converter may have renamed the project.
            if mount.volume.as_ref()?.has_default_name {
                name.replace_range(
                    ..context.project.compose_name.len(),
                    context.project.name_variable.as_ref()?,
                );
            }
            let subpath = mount.subpath.as_deref().unwrap_or_default();
            Some(shell_word(
                format!("/var/lib/docker/volumes/{name}/_data/{subpath}").trim_end_matches('/'),
            ))
        }
        Source::Anonymous(_) | Source::Share(_) => None,
    }
}

fn shell_word(text: &str) -> String {
    shlex::try_quote(text).unwrap_or_default().into_owned()
}
