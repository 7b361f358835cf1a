//! Converts `volumes`, `secrets` and `configs` to volumes, mounts and files.

mod classify;
mod content;
mod folders;
mod losses;
mod member;
mod parse;
mod places;
mod projects;
mod shares;
mod sharing;

use std::collections::HashMap;

use domain_spec::app::volume_name;
use domain_spec::stack;

use super::app::{App, host_label};
use super::context::{Context, last_wins};
use super::files::{self, Declarations};
use super::secrets::KnownSecrets;
use super::variables::VariableKind;
use super::{Result, devices};
use crate::hcl::{Expr, Names, Object};
use crate::report::Location;
use crate::yaml::Fields;
use classify::{Purpose, classify};
use content::Content;
use parse::Mount;
pub(super) use shares::Shares;

/// The volumes of a project.
#[derive(Default)]
struct Volumes<'a> {
    project: &'a str,
    /// How many mounts each source has.
    users: HashMap<String, usize>,
    /// The attribute `volumes` of the stack, and the name that each source has there.
    shared: Object,
    shared_names: HashMap<String, String>,
    names: Names,
}

/// Returns the volumes of the stack. `top` has the top-level keys.
pub(super) fn convert(
    apps: &mut [App<'_>],
    project: &str,
    top: &mut Fields<'_>,
    shares: &Shares,
    known: &KnownSecrets,
    context: &mut Context<'_>,
) -> Object {
    let declared = parse::declarations(top.take("volumes"), shares, context);
    let mut volumes = Volumes {
        project,
        ..Volumes::default()
    };
    let mut all = Vec::new();
    for app in apps.iter_mut() {
        let mut mounts = Vec::new();
        if let Some(list) = app.fields.take("volumes") {
            context.each(list, |node, context| {
                parse::mount(app, node, &declared, context).map(|mount| mounts.extend(mount))
            });
        }
        let mounts = last_wins(mounts, |mount| mount.target.clone());
        let mut mounts = Vec::from_iter(
            mounts
                .into_iter()
                .map(|mount| (classify(&mount, context), mount)),
        );
        folders::trim(&mut mounts);
        folders::set_large_files_aside(&mut mounts, context);
        all.push(mounts);
    }
    let services = apps.iter().map(|app| app.service).zip(&mut all);
    for mut group in places::groups(services, context) {
        sharing::keep(&mut group, context);
        losses::of_folders(&group, context);
    }
    for (purpose, _) in all.iter().flatten() {
        if let Purpose::Volume { key, .. } = purpose {
            *volumes.users.entry(key.clone()).or_default() += 1;
        }
    }
    let declarations = Declarations::read(top, context);
    for (app, mounts) in apps.iter_mut().zip(all) {
        for (purpose, mount) in mounts {
            losses::of_volume(app.service, &mount, context);
            let result = add(app, purpose, &mount, &mut volumes, known, context);
            context.report.ok(result);
        }
        declarations.convert(app, known, context);
    }
    volumes.shared
}

fn add(
    app: &mut App<'_>,
    purpose: Purpose,
    mount: &Mount,
    volumes: &mut Volumes<'_>,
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
            let is_proxy = app
                .raw_image()
                .split(['/', ':'])
                .any(|name| matches!(name, "traefik" | "caddy-docker-proxy"));
            let alternative = if is_proxy {
                "The module `proxy` takes over its routes. Remove the service"
            } else {
                "Remove the line if the app works without Docker"
            };
            return Err(app.refuse(
                location,
                "mounts the Docker socket, and Incus has no Docker engine",
                alternative,
            ));
        }
        Purpose::DataFile(source) => {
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
            let guess = "It is a config file. The next upgrade discards what the app writes to it.";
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
        Purpose::ConfigFolder(found) => {
            let guess = &format!(
                "{target} seems to hold config files. If the app writes to it, use a volume instead."
            );
            folders::add(app, &found, guess, mount, known, context)?;
        }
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
                let guess = &format!(
                    "{target} seems to hold config files. A volume keeps what the app adds to them."
                );
                folders::add(app, found, guess, mount, known, context)?;
            }
            report_content(&content, &volume, mount, context);
        }
    }
    Ok(())
}

impl Volumes<'_> {
    /// Adds a volume of the app. It belongs to the stack if it has several mounts, a read-only one, or one of a job.
    /// Returns its name in Incus.
    fn add(
        &mut self,
        app: &mut App<'_>,
        key: &str,
        wanted: &str,
        content: &Content,
        mount: &Mount,
        context: &mut Context<'_>,
    ) -> String {
        let wanted = host_label(wanted, "data");
        let name = app.device_names.claim(&wanted, '-');
        let mut volume = Object::default().with("path", mount.target.as_str());
        let mut in_incus = volume_name(&app.name, None, &name);
        let is_shared = mount.is_read_only || self.users.get(key) > Some(&1);
        if is_shared || app.is_job() {
            let shared = self
                .shared_names
                .entry(key.to_owned())
                .or_insert_with(|| self.names.claim(&wanted, '-'));
            self.shared.set(shared, Object::default());
            in_incus = stack::volume_name(self.project, shared);
            volume.set("from_stack", shared.as_str());
        }
        if is_shared {
            context.report.todo(&mount.location, "If apps with different users write to this shared volume, set its `owner` and `mode` in the stack.");
        }
        if mount.is_read_only {
            volume.set("read_only", true);
        }
        let attribute = app
            .body
            .child("volumes")
            .set(&name, volume)
            .origin(&mount.location);
        if key.starts_with(classify::FOLDER)
            && matches!(content, Content::Unknown | Content::LeftBehind)
        {
            let guess = format!(
                "{} seems to hold the app's own data, so it becomes a volume. If people or other programs fill it, use `mounts`.",
                mount.target
            );
            attribute.comment(&guess);
            context.report.guess(&mount.location, guess);
        }
        in_incus
    }
}

/// Says what a new volume lacks.
fn report_content(content: &Content, volume: &str, mount: &Mount, context: &mut Context<'_>) {
    let (report, location, target) = (&mut context.report, &mount.location, &mount.target);
    match content {
        Content::OfOtherMount => return,
        Content::Unknown => report.todo(location, format!("Copy the existing data into the volume {volume}.")),
        Content::Config(_) => report.warn(location, format!("Each upgrade resets your config files in {target}, and the app can't rename them. If the app edits them, remove them from `files` and copy them into the volume {volume}.")),
        Content::LeftBehind => report.warn(location, format!("The app starts without your files in {target}, so it may run with its default settings and without a login. Copy them into the volume {volume} before you open its ports.")),
    }
    let guide = "The guide \"Convert Compose files\" has the commands that copy existing data.";
    report.todo(&Location::of_file(&context.options.file), guide);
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
        let kind = VariableKind::Optional(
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
