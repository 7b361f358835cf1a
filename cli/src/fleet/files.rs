//! `homelabctl files`: lists or fetches the files of a backup, a snapshot, a copy or a rescue volume.

mod backup;
mod destination;
pub(super) mod entry;
mod volume;

use std::io::{self, IsTerminal as _, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use bytes::Bytes;
use clap::Args;
use domain_fleet::data::point::{Point, PointKind};
use domain_protection::catalog::Catalog;
use domain_protection::files::{Mount, locate, mounts};
use reconcile::clock;
use reconcile::protection::files;
use serde_json::json;
use tokio::sync::mpsc::Sender;

use super::connection::Connection;
use super::data::{Origin, Subject};
use super::{Result, text};
use crate::output;
use destination::Destination;
use entry::{Entry, FileType};

#[derive(Args)]
#[command(allow_missing_positional = true)]
pub(crate) struct Files {
    #[command(flatten)]
    subject: Subject,
    /// An id from `homelabctl snapshots`. By default the one that `homelabctl restore` would use
    id: Option<String>,
    /// A path as the app sees it, or VOLUME/PATH. The path / lists the volumes
    path: String,
    #[command(flatten)]
    origin: Origin,
    /// Save the file or the folder under this new name
    #[arg(long, short, value_name = "NAME", conflicts_with_all = ["tar", "json"])]
    output: Option<PathBuf>,
    /// Print the content of a folder as a tar archive, with its owners and modes
    #[arg(long, conflicts_with = "json")]
    tar: bool,
    /// Print the list as JSON, also for a single file
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

/// The files of one volume. Paths are absolute within it.
trait Tree {
    /// Returns the entry at `path`, and the entries in it. `None` if it doesn't exist.
    async fn list(&self, path: &str) -> Result<Option<(Entry, Vec<Entry>)>>;
    async fn send_file(&self, path: &str, output: Sender<Bytes>) -> Result<()>;
    /// Sends the content of a folder as a tar archive.
    async fn send_folder(&self, path: &str, output: Sender<Bytes>) -> Result<()>;
}

pub(super) async fn run(args: Files) -> Result<ExitCode> {
    if args.tar && io::stdout().is_terminal() {
        return Err(
            "--tar doesn't print to a terminal. Redirect the output, or use --output".into(),
        );
    }
    let destination = Destination::new(args.output.as_deref())?;
    let needs_backups = |catalog: &Catalog| catalog.needs_backups(args.id.as_deref());
    let listing = (args.subject).catalog(&args.connection, &args.origin, needs_backups);
    let (context, catalog) = listing.await?;
    let unit = &catalog.unit;
    if args.id.is_none()
        && catalog
            .choose(Some(&args.path))
            .is_ok_and(|point| !point.is_left_behind())
    {
        return Err(format!("{} is an id. Add a path after it, such as /", args.path).into());
    }
    let (site, point) = (&catalog.site, catalog.choose(args.id.as_deref())?);
    if args.id.is_none() && !point.is_left_behind() {
        writeln!(
            io::stderr(),
            "Reading {point} of {}.",
            clock::rfc3339(point.at)
        )?;
    }
    let mounts = mounts(site, point);
    match locate(
        point,
        &mounts,
        args.subject.app().unwrap_or_default(),
        &args.path,
    )? {
        None => args.list_volumes(point, &mounts)?,
        Some((source, path)) if point.kind == PointKind::Backup => {
            files::with_restic(&context, site, unit, async |restic| {
                args.show(
                    &backup::Backup::new(restic, point, source),
                    point,
                    &path,
                    destination,
                )
                .await
            })
            .await?
        }
        Some((source, path)) => {
            files::with_volume(&context, (site, unit), point, source, async |stream| {
                let volume = volume::Volume::open(stream).await?;
                args.show(&volume, point, &path, destination).await?;
                volume.check_complete()
            })
            .await?
        }
    }
    Ok(ExitCode::SUCCESS)
}

impl Files {
    fn fetches_folders(&self) -> bool {
        self.tar || self.output.is_some()
    }

    async fn show(
        &self,
        tree: &impl Tree,
        point: &Point,
        path: &str,
        destination: Destination,
    ) -> Result<()> {
        let asked = &self.path;
        let (own, entries) = tree
            .list(path)
            .await?
            .ok_or_else(|| format!("{point} has no file {asked:?}"))?;
        match own.r#type {
            FileType::Folder if self.fetches_folders() => {
                destination
                    .receive(&own, |output| tree.send_folder(path, output))
                    .await
            }
            FileType::Folder => entry::print(entries, self.json),
            _ if self.json => entry::print(vec![own], true),
            FileType::File if self.tar => {
                Err(format!("{asked:?} is a file. Leave --tar out, or name its folder").into())
            }
            FileType::File => {
                destination
                    .receive(&own, |output| tree.send_file(path, output))
                    .await
            }
            FileType::Link | FileType::Other => Err(format!(
                "{asked:?} is a link or a special file. Fetch its folder instead"
            )
            .into()),
        }
    }

    fn list_volumes(&self, point: &Point, mounts: &[Mount<'_>]) -> Result<()> {
        if self.fetches_folders() {
            return Err(format!("{:?} is above the volumes. Fetch one volume at a time; the path / without a flag lists them", self.path).into());
        }
        let unmounted = point
            .volumes
            .iter()
            .filter(|volume| mounts.iter().all(|mount| mount.volume != *volume));
        let rows = mounts
            .iter()
            .map(|mount| [mount.source(), mount.app.to_owned(), mount.path.to_owned()])
            .chain(unmounted.map(|volume| [&volume.name, "", ""].map(str::to_owned)));
        let text = if self.json {
            output::json(&Vec::from_iter(rows.map(
                |[volume, app, path]| json!({ "volume": volume, "app": app, "path": path }),
            )))?
        } else {
            text::table(
                [["VOLUME", "APP", "PATH"].map(str::to_owned)]
                    .into_iter()
                    .chain(rows)
                    .collect(),
            )
        };
        Ok(writeln!(io::stdout(), "{text}")?)
    }
}
