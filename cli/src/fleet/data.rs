//! `homelabctl snapshots`, `backup`, `restore` and `allow-image`: the commands about the data of an app or a stack.

use std::collections::BTreeMap;

use clap::Args;
use domain::agent::report::in_seconds;
use domain::moves::{Site, Unit};
use domain::protection::{Point, PointKind};
use domain::value::moment::Moment;
use reconcile::cluster::Cluster;
use reconcile::context::{Context, clock};
use reconcile::error::Error;
use reconcile::protection::{backup, restore};
use reconcile::{moves, store};
use serde_json::json;

use super::connection::Connection;
use super::steps::Steps;
use super::{Result, check_known, interruptible, text};
use crate::output;

#[derive(Args)]
struct Subject {
    /// The name of the app, or with --stack of the stack. An app in a stack stands for that stack
    name: String,
    /// The name is that of a stack
    #[arg(long)]
    stack: bool,
}

#[derive(Args)]
pub(crate) struct Snapshots {
    #[command(flatten)]
    subject: Subject,
    /// Leave out the backups, and don't open the repository
    #[arg(long)]
    local: bool,
    /// Print a JSON list
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Args)]
pub(crate) struct Backup {
    #[command(flatten)]
    subject: Subject,
    /// Back up the current data although the repository has only backups of other data. Those backups stay
    #[arg(long)]
    start_again: bool,
    /// Print the new backup as a JSON object, like an entry of `snapshots --json`
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Args)]
pub(crate) struct Restore {
    #[command(flatten)]
    subject: Subject,
    /// An id from `homelabctl snapshots`. By default the newest backup, or the snapshot before the last upgrade if that is newer
    id: Option<String>,
    /// Only print what the restore would do
    #[arg(long)]
    dry_run: bool,
    /// Print the dry run as a JSON object
    #[arg(long, requires = "dry_run")]
    json: bool,
    /// Don't ask for the name
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Args)]
pub(crate) struct AllowImage {
    /// The name of the app
    app: String,
    #[command(flatten)]
    connection: Connection,
}

impl Subject {
    async fn resolve(self, connection: Connection) -> Result<(Context, Unit)> {
        let cluster = connection.cluster()?;
        let unit = find_unit(
            &cluster,
            &*store::read_fleet(&cluster).await?,
            &self.name,
            self.stack,
        )?;
        Ok((interruptible(&cluster, moves::TIMEOUT), unit))
    }
}

/// Returns the app or the stack with this name. An app in a stack stands for that stack.
pub(super) fn find_unit(
    cluster: &Cluster,
    fleet: &store::Fleet,
    name: &str,
    is_stack: bool,
) -> Result<Unit> {
    let app = fleet
        .apps
        .get(name)
        .filter(|record| !is_stack && !record.is_destroyed());
    let unit = match app.and_then(|record| record.spec()) {
        Some(spec) => Unit::of(spec),
        None if fleet.stack(name).is_some() => Unit::Stack(name.to_owned()),
        None if is_stack => {
            return Err(format!("the fleet has no stack {:?}", name).into());
        }
        None => {
            check_known(cluster, fleet, Some(name))?;
            return Err(format!(
                "app {} is being destroyed, or this version of homelabctl can't read it",
                name
            )
            .into());
        }
    };
    Ok(unit)
}

async fn backups(context: &Context, site: &Site, unit: &Unit) -> Result<Vec<Point>> {
    if site.fleet.backup(unit).is_none() {
        return Ok(Vec::new());
    }
    let listed = backup::list(context, site, unit).await;
    Ok(listed.map_err(|error| {
        format!(
            "can't list the backups: {}. `homelabctl snapshots {} --local` lists the rest",
            error.describe(),
            unit.argument()
        )
    })?)
}

fn to_json(point: &Point) -> serde_json::Value {
    let images: BTreeMap<_, _> = point
        .images
        .iter()
        .map(|(app, image)| (app, image.reference.as_str()))
        .collect();
    let member = Some(&point.member).filter(|member| !member.is_empty());
    json!({ "id": point.id, "kind": point.kind, "at": clock::rfc3339(point.at), "member": member, "images": images, "took_ms": point.took_ms })
}

pub(super) async fn snapshots(args: Snapshots) -> Result<String> {
    let (context, unit) = args.subject.resolve(args.connection).await?;
    let (site, mut points) = restore::local_points(&context.cluster, &unit).await?;
    if !args.local {
        points.extend(backups(&context, &site, &unit).await?);
    }
    points.sort_by_key(|point| core::cmp::Reverse(point.at));
    if args.json {
        return Ok(output::json(&Vec::from_iter(points.iter().map(to_json)))?);
    }
    if points.is_empty() {
        return Ok(format!("The {unit} has nothing to restore."));
    }
    let row = |point: &Point| {
        let images =
            Vec::from_iter(point.images.values().map(|image| image.reference.as_str())).join(", ");
        let time = clock::rfc3339(Moment(point.at.0 / 1000 * 1000));
        [
            point.id.clone(),
            point.kind.as_str().to_owned(),
            time,
            in_seconds(clock::now(), point.at),
            point.member.clone(),
            images,
        ]
    };
    let head = ["ID", "KIND", "TIME", "AGE", "MEMBER", "IMAGES"].map(str::to_owned);
    Ok(text::table(
        [head].into_iter().chain(points.iter().map(row)).collect(),
    ))
}

pub(super) async fn backup(args: Backup) -> Result<String> {
    let (context, unit) = args.subject.resolve(args.connection).await?;
    let _steps = Steps::begin(&format!("Waiting for the agent to back up {unit}"));
    let made = backup::request(&context, &unit, args.start_again).await;
    let point = made.map_err(|error| match error {
        Error::Stopped { .. } | Error::TimedOut { .. } => format!(
            "the backup of {unit} has not finished yet. The agent continues it, and `homelabctl status` shows the result"
        ),
        error => format!("no backup of {unit} was made: {}", output::plain(&error.describe())),
    })?;
    if args.json {
        return Ok(output::json(&to_json(&point))?);
    }
    Ok(format!("The agent has made backup {} of {unit}.", point.id))
}

pub(super) async fn restore(args: Restore) -> Result<String> {
    let (context, unit) = args.subject.resolve(args.connection).await?;
    let point = choose(&context, &unit, args.id.as_deref()).await?;
    let (_, plan) = restore::plan(&context, &unit, &point)
        .await
        .map_err(|error| format!("{}. Nothing was changed", error.describe()))?;
    if args.json {
        let member = Some(&plan.copy.to).filter(|member| !member.is_empty());
        return Ok(output::json(&json!({
            "object": unit.to_string(),
            "point": to_json(&point),
            "member": member,
            "steps": plan.describe_restore(),
        }))?);
    }
    text::print(plan.describe_restore())?;
    if args.dry_run {
        return Ok("This was a dry run. Nothing was changed.".to_owned());
    }
    text::confirm(unit.name(), args.yes)?;
    let steps = Steps::begin(&format!("Restoring {unit}"));
    restore::run(&context, &unit, &point, &|activity| steps.show(activity))
        .await
        .map_err(|error| error.describe())?;
    let (_, points) = restore::local_points(&context.cluster, &unit).await?;
    let rescue = points
        .iter()
        .rfind(|one| one.kind == PointKind::Rescue && one.at >= plan.since);
    let undo = rescue.map(|rescue| {
        format!(
            "To undo that, run `homelabctl restore {} {}`.",
            unit.argument(),
            rescue.id
        )
    });
    Ok(text::wrap(
        [format!(
            "The {unit} runs with the data of {} {}.",
            point.kind.as_str(),
            point.id
        )]
        .into_iter()
        .chain(undo),
    ))
}

/// Returns the point with this id, or the default one. Opens the repository only if that is needed.
async fn choose(context: &Context, unit: &Unit, id: Option<&str>) -> Result<Point> {
    let (site, points) = restore::local_points(&context.cluster, unit).await?;
    let has_id = |point: &&Point| {
        id.is_some_and(|id| point.id == id || point.snapshot.as_deref() == Some(id))
    };
    if let Some(point) = points.iter().find(has_id) {
        return Ok(point.clone());
    }
    let backups = backups(context, &site, unit).await?;
    let mut record = site.fleet.data_of(unit).cloned().unwrap_or_default();
    record.points = points;
    let found = match id {
        Some(_) => backups.iter().find(has_id),
        None => record.default_point(&backups, &site.data_volumes(unit)),
    };
    let missing = id.map_or(
        "no backup, and no snapshot before an upgrade".to_owned(),
        |id| format!("nothing with the id {id:?}"),
    );
    Ok(found.cloned().ok_or_else(|| {
        format!(
            "{unit} has {missing}. `homelabctl snapshots {}` lists the ids",
            unit.argument()
        )
    })?)
}

pub(super) async fn allow_image(args: AllowImage) -> Result<String> {
    let (cluster, app) = (args.connection.cluster()?, &args.app);
    check_known(&cluster, &*store::read_fleet(&cluster).await?, Some(app))?;
    let context = interruptible(&cluster, moves::TIMEOUT);
    let allowed = (
        restore::allow_image(&context, app).await?,
        reconcile::update::allow_rejected(&context, app).await?,
    );
    Ok(match allowed {
        (true, _) => format!(
            "The next apply or automatic update may upgrade app {app} to the image that the restore has left."
        ),
        (false, true) => {
            format!("The agent may try the images of app {app} again whose updates have failed.")
        }
        (false, false) => format!("No image of app {app} is refused."),
    })
}
