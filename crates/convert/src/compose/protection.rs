//! Keeps data through upgrades: adds a volume for each VOLUME of an image, and a snapshot where that is cheap.

use domain_spec::app::mount::is_within;
use domain_spec::app::volume_name;

use super::app::App;
use super::context::Context;
use super::converted::ConvertedVolume;
use super::label::host_label;
use crate::hcl::{Expr, Object};

/// Adds the volumes that Docker would create without a name. A job starts empty in each run, so it gets none.
pub(super) fn add_image_volumes(app: &mut App<'_>, context: &mut Context<'_>) {
    let Some(node) = app.node.get("image").filter(|_| !app.is_job()) else {
        return;
    };
    let image = context.value(node).ok();
    let known = &context.options.destination.images;
    let config = image.as_ref().and_then(|image| known.get(image));
    context.output.images.extend(image);
    // The anonymous volumes of a container are known without its image.
    if config.is_none() && context.options.running().is_some() {
        return;
    }
    let Some(config) = config else {
        return context.report.todo(&node.location, "Compose also keeps the data in each VOLUME of an image, but the converter has not read this one. The apply refuses each VOLUME without a volume. `tofu plan` prints the line to add.");
    };
    let mut mounted = mount_points(&app.body);
    for written in &config.volumes {
        let names = Vec::from_iter(written.split('/').filter(|name| !matches!(*name, "" | ".")));
        let path = format!("/{}", names.join("/"));
        let Some(last) = names
            .last()
            .filter(|_| !mounted.iter().any(|point| is_within(&path, point)))
        else {
            continue;
        };
        let name = app.device_names.claim(&host_label(last, "data"), '-');
        let guess = format!(
            "{path} is a VOLUME of the image, so it gets a volume. Docker has its data in a volume without a name."
        );
        let volume = Object::default().with("path", path.as_str());
        app.body
            .child("volumes")
            .set(&name, volume)
            .origin(&node.location)
            .comment(&guess);
        context.report.guess(&node.location, guess);
        app.volumes.push(ConvertedVolume {
            target: path.clone(),
            name: volume_name(&app.name, None, &name),
            subpath: None,
        });
        mounted.push(path);
    }
}

/// Returns the attributes for snapshots and backups of the app, or of the stack of these apps.
pub(super) fn attributes(apps: &[App<'_>], context: &mut Context<'_>) -> Vec<(&'static str, Expr)> {
    if apps.iter().all(|app| app.body.get("volumes").is_none()) {
        return Vec::new();
    }
    // Each change then gets a snapshot, and not only a new image.
    let snapshots = (context.options.destination.has_cheap_snapshots == Some(true))
        .then_some(("snapshot_before_upgrade", Expr::Bool(true)));
    let backup = context
        .neighbours
        .existing
        .has_backup_local
        .then(|| ("backup", Expr::code("local.backup")));
    snapshots.into_iter().chain(backup).collect()
}

fn mount_points(app: &Object) -> Vec<String> {
    let of_workload = |key| app.get_object("workload")?.get_object(key);
    let with_paths = [
        app.get_object("volumes"),
        app.get_object("mounts"),
        of_workload("devices"),
    ];
    let entries = with_paths.into_iter().flatten().flat_map(Object::iter);
    let paths = entries.filter_map(|entry| match &entry.value {
        Expr::Object(entry) => Some(&entry.get("path")?.value),
        _ => None,
    });
    let by_path = [of_workload("tmpfs"), app.get_object("files")];
    let keys = by_path
        .into_iter()
        .flatten()
        .flat_map(Object::iter)
        .map(|entry| &entry.key);
    let text = |path: &Expr| match path {
        Expr::String(path) => Some(path.clone()),
        _ => None,
    };
    paths.chain(keys).filter_map(text).collect()
}
