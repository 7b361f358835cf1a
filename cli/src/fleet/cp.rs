//! `homelabctl cp`: copies files and folders between this computer and an app.

mod empty;
mod filesystem;
mod hard_links;
mod local;
mod mounts;
mod remote;
mod replace;
mod subfolder;
mod transfer;

use std::path::Path;

use clap::Args;
use domain_spec::app::AppSpec;
use domain_spec::app::device::split_source;
use incus::instance;
use reconcile::cluster::Cluster;
use reconcile::snapshot::{self, Snapshot};

use super::connection::Connection;
use super::exec::parse_user;
use super::replica::Selection;
use super::{Result, text};
pub(super) use empty::has_files;
pub(super) use filesystem::Filesystem;
pub(super) use hard_links::Inode;
use local::Local;
use mounts::{MountAccess, Mounts};
pub(super) use remote::Remote;
pub(super) use subfolder::create as create_subfolder;
pub(super) use transfer::{Pass, Transfer};

#[derive(Args)]
pub(crate) struct Cp {
    /// A local path, or APP:/PATH
    source: String,
    /// APP:/PATH, or a local path
    destination: String,
    /// Accepted for the habit of `cp -r`. Folders need no flag
    #[arg(short = 'r', hide = true)]
    _recursive: bool,
    /// Give all copies this numeric owner. GID defaults to UID
    #[arg(long, value_name = "UID[:GID]", value_parser = parse_user)]
    chown: Option<(u32, u32)>,
    /// Replace all data of the volume at APP:/PATH with the content of a local folder. The app stops only for the
    /// switch, and its old files stay as a rescue volume. A mount with `subpath` must have no files yet
    #[arg(long)]
    replace: bool,
    /// Don't ask for the name before --replace
    #[arg(short, long, requires = "replace")]
    yes: bool,
    /// The replica, if the app has several: its number, counted from 0, or the name of its member for a per-node app
    #[arg(long, value_name = "REPLICA", conflicts_with = "replace")]
    replica: Option<String>,
    #[command(flatten)]
    connection: Connection,
}

/// Splits `APP:PATH`. On Windows, a single letter is a drive.
fn in_app(argument: &str) -> Option<(&str, &str)> {
    argument.split_once(':').filter(|(app, _)| {
        app.len() > usize::from(cfg!(windows)) && !app.contains(['/', '\\', '.'])
    })
}

pub(super) async fn run(args: Cp) -> Result<String> {
    let ((app, path), is_upload) = match (in_app(&args.source), in_app(&args.destination)) {
        (None, Some(remote)) => (remote, true),
        (Some(remote), None) if !args.replace => (remote, false),
        _ if args.replace => return Err("--replace copies a local folder into an app: `homelabctl cp --replace FOLDER APP:/PATH`".into()),
        _ => return Err("exactly one of the two paths must be APP:/PATH, so copy between two apps in two steps. Begin a local name that has a colon with ./".into()),
    };
    if !path.starts_with('/') || path.split('/').any(|part| part == "..") {
        return Err(format!(
            "the path {path:?} must begin with a slash and have no \"..\", such as {app}:/data"
        )
        .into());
    }
    if args.source == "-" || args.destination == "-" {
        return Err(format!(
            "cp takes no pipes. Use `homelabctl exec {app} -- cat {path}`, or `tee`"
        )
        .into());
    }
    let cluster = args.connection.clone().cluster()?;
    let snapshot = read(&cluster, app).await?;
    let selection = Selection {
        app: app.to_owned(),
        replica: args.replica.clone(),
    };
    // A stopped app may have no workload, and still mount shared volumes.
    let workloads = if snapshot.fleet.app(app).must_stay_off() {
        selection.check(&cluster, &snapshot)?;
        selection.workloads(&snapshot)
    } else {
        selection.existing(&cluster, &snapshot)?
    };
    if is_upload && workloads.len() > 1 {
        let advice = if args.replace {
            "--replace needs an app with one"
        } else {
            "Choose one with --replica"
        };
        return Err(format!("app {app} has {} replicas. {advice}", workloads.len()).into());
    }
    let mounts = Mounts::read(&cluster, &snapshot, app, workloads.first()).await?;
    if !is_upload {
        let (remote, inner) = mounts.connect(path, MountAccess::Read).await?;
        let transfer = Transfer::scan(&remote, &inner, args.chown).await?;
        let target = transfer.target(path, &Local, &args.destination).await?;
        let is_new = !Path::new(&target).is_dir();
        let mut lines = transfer.run(&Local, &target).await?;
        lines.extend(
            transfer
                .top()
                .lost_owner(target.as_ref())
                .filter(|_| is_new),
        );
        return Ok(text::wrap(lines));
    }
    let mut transfer = Transfer::scan(&Local, &args.source, args.chown).await?;
    let (remote, target) = if args.replace {
        let disk = mounts.volume_at(path)?;
        if !transfer.is_folder() {
            return Err(
                format!("--replace needs a folder, and {:?} is a file", args.source).into(),
            );
        }
        transfer.replaces_top = true;
        if disk.subpath.is_empty() {
            let unit = snapshot.fleet.unit_of(app);
            return replace::run(&cluster, &snapshot, &unit, disk.volume, &transfer, &args).await;
        }
        let (remote, inner) = mounts.connect(path, MountAccess::Fill).await?;
        subfolder::check_empty(&remote, &inner, &args).await?;
        (remote, inner)
    } else {
        let (remote, inner) = mounts.connect(path, MountAccess::Write).await?;
        let target = transfer.target(&args.source, &remote, &inner).await?;
        (remote, target)
    };
    let copied = transfer.run(&remote, &target).await;
    // A move or a restore also explains a transfer that has failed.
    let after = read(&cluster, app).await;
    if let Ok(after) = &after {
        mounts.check_unchanged(after)?;
    }
    let mut lines = copied?;
    after?;
    let keeps_disk = snapshot
        .fleet
        .app(app)
        .spec()
        .is_some_and(AppSpec::keeps_root_disk);
    lines.extend(
        (!keeps_disk && !mounts.persists(path) && !mounts.persists(&target)).then(|| {
            format!("{path} is in no volume, so the next instance of the app won't have the copy.")
        }),
    );
    Ok(text::wrap(lines))
}

/// Reads the fleet, with the volumes that `app` mounts. The list of all volumes is slow in a large fleet, so only an app
/// that mounts another volume than those of its unit needs it.
async fn read(cluster: &Cluster, app: &str) -> Result<Snapshot> {
    let snapshot = snapshot::read_basic(cluster).await?;
    let unit = snapshot.fleet.unit_of(app);
    let snapshot = Box::pin(snapshot.with_volumes_of(cluster, &unit)).await?;
    let is_known = |name: &str| snapshot.stored_volumes.iter().any(|one| one.name == name);
    for workload in snapshot.app(app).workloads {
        // `Mounts` explains a workload that is out of reach.
        let request = instance::get(&cluster.project, &workload.name);
        let instance = cluster.client.send(request).await.ok();
        let devices = instance
            .and_then(|one| one.expanded_devices)
            .unwrap_or_default();
        let disks = devices
            .values()
            .filter(|device| device.contains_key("pool"));
        let mut sources = disks.filter_map(|disk| disk.get("source"));
        if sources.any(|source| !is_known(split_source(source).0)) {
            return Ok(Box::pin(snapshot.with_volumes(cluster)).await?);
        }
    }
    Ok(snapshot)
}
