//! Converts `volumes`, `secrets` and `configs` to volumes, mounts and files.

mod claims;
mod classify;
mod content;
mod flags;
mod folders;
mod losses;
mod member;
mod old_data;
mod parse;
mod places;
mod projects;
mod shares;
mod sharing;
mod viewers;
mod volumes;

use super::app::App;
use super::conceal::KnownSecrets;
use super::context::Context;
use super::devices;
use super::files::{self, Declarations};
use super::variables::VariableKind;
use crate::hcl::Expr;
use crate::report::Result;
use crate::yaml::Fields;
use classify::{Purpose, classify};
use content::Content;
pub(super) use flags::check_flags;
pub(super) use old_data::report_first_start;
use parse::Mount;
pub(super) use shares::Shares;
use volumes::Volumes;

/// Returns the volumes of the stack. `top` has the top-level keys.
pub(super) fn convert(
    apps: &mut [App<'_>],
    top: &mut Fields<'_>,
    shares: &Shares,
    known: &KnownSecrets,
    context: &mut Context<'_>,
) -> Vec<String> {
    let declared = parse::declarations(top.take("volumes"), shares, context);
    let mut all = Vec::new();
    for app in apps.iter_mut() {
        let mounts = parse::mounts(app, &declared, context);
        let mut mounts = Vec::from_iter(
            mounts
                .into_iter()
                .map(|mount| (classify(&mount, context), mount)),
        );
        folders::trim(&mut mounts);
        folders::set_large_files_aside(&mut mounts, context);
        for (purpose, mount) in &mut mounts {
            claims::settle(app, purpose, mount, context);
        }
        all.push(mounts);
    }
    let services = apps.iter().map(|app| app.service).zip(&mut all);
    for mut group in places::groups(services, context) {
        viewers::keep(&mut group, context);
        sharing::keep(&mut group, context);
        losses::of_folders(&group, context);
    }
    let mut volumes = Volumes::new(all.iter().flatten());
    let declarations = Declarations::read(top, context);
    for (app, mounts) in apps.iter_mut().zip(all) {
        for (purpose, mount) in mounts {
            losses::of_volume(app.service, &mount, context);
            let result = add(app, purpose, &mount, &mut volumes, known, context);
            context.report.ok(result);
        }
        declarations.convert(app, known, context);
    }
    volumes.of_stack
}

fn add(
    app: &mut App<'_>,
    purpose: Purpose,
    mount: &Mount,
    volumes: &mut Volumes,
    known: &KnownSecrets,
    context: &mut Context<'_>,
) -> Result<()> {
    let Mount {
        target,
        is_read_only,
        location,
        ..
    } = mount;
    if *is_read_only && matches!(purpose, Purpose::File(_) | Purpose::ConfigFolder(_)) {
        context.report.ignore(location, "Root in the workload can change its copy of a read-only file. Your file stays as it is.");
    }
    match purpose {
        Purpose::DockerSocket => {
            return Err(app.refuse_docker(location, "mounts the Docker socket"));
        }
        Purpose::DataFile(source) => {
            context.output.unprotected.insert(app.service.to_owned());
            let why = "is a single file with data, and a volume is a folder. For snapshots, backups or IncusOS, give the app a volume for the file's folder instead";
            member::user_file(app, &source, why, mount, context)?;
        }
        Purpose::Share(share) => share.add(app, mount, context)?,
        Purpose::TimeZone => time_zone(app, mount, context),
        Purpose::Device(source) => devices::add(
            app,
            &source,
            &target.as_str().into(),
            *is_read_only,
            location,
            context,
        )?,
        Purpose::File(source) => {
            let guess = "It is a config file. An upgrade keeps the app's edits. A move or a restore loses them.";
            let file = files::from_path(
                app,
                &source,
                target,
                |text| known.are_in(text),
                location,
                context,
            )?;
            files::add(
                app,
                target,
                file,
                (!is_read_only).then_some(guess),
                location,
                context,
            );
        }
        Purpose::ConfigFolder(found) => folders::add(app, &found, None, mount, known, context)?,
        Purpose::HostFile(source) => member::system_file(app, &source, mount, context)?,
        Purpose::LargeFile(source) => {
            let why = "doesn't fit into the 1 MiB of an app's `files`. On IncusOS, put it into a volume with `homelabctl cp` instead";
            member::user_file(app, &source, why, mount, context)?;
        }
        Purpose::HostFolder { source, is_system } => {
            member::folder(app, &source, is_system, mount, context)?
        }
        Purpose::Volume { key, name, content } => {
            let volume = volumes.add(app, &key, &name, &content, mount, context);
            if let Content::Config(found) = &content {
                folders::add(app, found, Some(&volume), mount, known, context)?;
            }
            old_data::report(app, &content, &volume, mount, context);
        }
    }
    Ok(())
}

/// The provider can't mount the member's time zone into each image, and most programs read `TZ`.
fn time_zone(app: &mut App<'_>, mount: &Mount, context: &mut Context<'_>) {
    context.report.ignore(
        &mount.location,
        "The variable TZ sets the time zone instead of the files of the host.",
    );
    let environment = app.workload().child("environment");
    if environment.get("TZ").is_none() {
        let default = context.setting("TZ").unwrap_or("Etc/UTC");
        let kind = VariableKind::Unsure(
            "It replaces the time zone of the Docker host. Write it like Europe/Vienna.".to_owned(),
            Expr::from(default),
        );
        environment.set(
            "TZ",
            context.variables.ask("time_zone", kind, &mount.location),
        );
    }
}

fn last_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
