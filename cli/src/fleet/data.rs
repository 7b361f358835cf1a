//! `homelabctl snapshots`, `backup` and `allow-image`, and what all commands about data share.

pub(super) mod all;
mod destroyed;

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use domain_fleet::data::point::Point;
use domain_fleet::report::in_seconds;
use domain_fleet::unit::Unit;
use domain_protection::catalog::Catalog;
use domain_protection::destroyed::exists;
use domain_spec::value::moment::Moment;
use reconcile::cluster::Cluster;
use reconcile::context::Context;
use reconcile::error::Error;
use reconcile::protection::{backup, catalog, moves, restore};
use reconcile::{clock, store};
use serde_json::json;

use super::connection::Connection;
use super::steps::Steps;
use super::{Result, check_known, interruptible, text};
use crate::output;

#[derive(Args)]
pub(super) struct Subject {
    /// The name of the app, or with --stack of the stack. An app in a stack stands for that stack
    name: String,
    /// The name is that of a stack
    #[arg(long)]
    stack: bool,
}

#[derive(Args)]
pub(super) struct Origin {
    /// Use the data of this other app, stack or volume, such as the name before a rename. Volumes that it has left behind come first
    #[arg(long, value_name = "OLD")]
    pub(super) from: Option<String>,
}

#[derive(Args)]
pub(crate) struct Snapshots {
    #[command(flatten)]
    subject: Option<Subject>,
    /// Instead of NAME, list the destroyed and renamed apps and stacks that have left volumes or backups
    #[arg(long, conflicts_with_all = ["name", "stack", "from"])]
    destroyed: bool,
    #[command(flatten)]
    origin: Origin,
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
    subject: Option<Subject>,
    /// Do it for each app and stack that has a `backup`, instead of NAME
    #[arg(long, conflicts_with_all = ["name", "stack", "start_again", "json"])]
    all: bool,
    /// Back up the current data although the repository has only backups of other data, which stay. Create a lost repository again
    #[arg(long)]
    start_again: bool,
    /// Make no backup. Take over those of a fleet that this one has replaced, so that they expire too
    #[arg(long, conflicts_with_all = ["start_again", "json"])]
    take_over: bool,
    /// Don't ask for the name before --take-over
    #[arg(short, long)]
    yes: bool,
    /// Print the new backup as a JSON object, like an entry of `snapshots --json`
    #[arg(long)]
    json: bool,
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
    /// Returns the name, unless the user has said that it is that of a stack.
    pub(super) fn app(&self) -> Option<&str> {
        (!self.stack).then_some(&self.name)
    }

    pub(super) async fn resolve(&self, connection: &Connection) -> Result<(Context, Unit)> {
        let cluster = connection.clone().cluster()?;
        let unit = find_unit(
            &cluster,
            &*store::read_fleet(&cluster).await?,
            &self.name,
            self.stack,
        )?;
        Ok((interruptible(&cluster, moves::TIMEOUT), unit))
    }

    /// Returns the points that a command may read. The name may also be that of a destroyed app or stack.
    pub(super) async fn catalog(
        &self,
        connection: &Connection,
        origin: &Origin,
        needs_backups: impl Fn(&Catalog) -> bool,
    ) -> Result<(Context, Catalog)> {
        let cluster = connection.clone().cluster()?;
        let fleet = store::read_fleet(&cluster).await?;
        let context = interruptible(&cluster, moves::TIMEOUT);
        let is_gone = [Unit::App, Unit::Stack]
            .iter()
            .all(|unit| !exists(&fleet, &unit(self.name.clone())));
        if is_gone && origin.from.is_none() {
            let catalog = destroyed::catalog(&context, &fleet, &self.name, &needs_backups).await?;
            if catalog.points().next().is_some() {
                return Ok((context, catalog));
            }
        }
        let unit = find_unit(&cluster, &fleet, &self.name, self.stack)?;
        let mut catalog = catalog::read(&cluster, &unit, origin.from.as_deref()).await?;
        if needs_backups(&catalog) {
            add_backups(&context, &mut catalog).await?;
        }
        Ok((context, catalog))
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

pub(super) async fn add_backups(context: &Context, catalog: &mut Catalog) -> Result<()> {
    let listed = catalog::add_backups(context, catalog).await;
    if let Err(reconcile::error::Error::Stopped { .. }) = listed {
        return Err("the command was stopped. Nothing was changed".into());
    }
    Ok(listed.map_err(|error| {
        format!(
            "can't list the backups: {}. `homelabctl snapshots {} --local` lists the rest",
            error.describe(),
            catalog.unit.argument()
        )
    })?)
}

pub(super) fn to_json(point: &Point) -> serde_json::Value {
    let images: BTreeMap<_, _> = point
        .images
        .iter()
        .map(|(app, image)| (app, image.reference.as_str()))
        .collect();
    let member = Some(&point.member).filter(|member| !member.is_empty());
    let expires = point.expires.map(clock::rfc3339);
    json!({ "id": point.id, "kind": point.kind_name(), "at": clock::rfc3339(point.at), "expires": expires, "member": member, "images": images, "took_ms": point.took_ms })
}

pub(super) async fn snapshots(args: Snapshots) -> Result<String> {
    let Some(subject) = &args.subject else {
        let context = interruptible(&args.connection.cluster()?, moves::TIMEOUT);
        return destroyed::list(&context, args.local, args.json).await;
    };
    let listing = subject.catalog(&args.connection, &args.origin, |_| !args.local);
    let (_, catalog) = listing.await?;
    let foreign = BTreeSet::from_iter(catalog.foreign_backups().map(|point| &point.id));
    let mut points = Vec::from_iter(catalog.points().cloned());
    points.sort_by_key(|point| core::cmp::Reverse(point.at));
    if args.json {
        let object = |point: &Point| {
            let mut object = to_json(point);
            object["other_fleet"] = foreign.contains(&point.id).into();
            object
        };
        return Ok(output::json(&Vec::from_iter(points.iter().map(object)))?);
    }
    if points.is_empty() {
        let from = args.origin.from.map(|old| format!(" from {old:?}"));
        return Ok(format!(
            "The {} has nothing to restore{}.",
            catalog.unit,
            from.unwrap_or_default()
        ));
    }
    let row = |point: &Point| {
        let images =
            Vec::from_iter(point.images.values().map(|image| image.reference.as_str())).join(", ");
        let time = clock::rfc3339(Moment(point.at.0 / 1000 * 1000));
        if point.is_left_behind() {
            return [&point.id, "unused", "", "", &point.member, "", ""].map(str::to_owned);
        }
        let expires = (point.expires).map(|at| clock::rfc3339(Moment(at.0 / 1000 * 1000)));
        [
            point.id.clone(),
            point.kind_name().to_owned(),
            time,
            in_seconds(clock::now(), point.at),
            if foreign.contains(&point.id) {
                "(other fleet)".to_owned()
            } else {
                point.member.clone()
            },
            images,
            expires.unwrap_or_default(),
        ]
    };
    let has_retired = points.iter().any(|point| point.expires.is_some());
    let expires = if has_retired { "EXPIRES" } else { "" };
    let head = ["ID", "KIND", "TIME", "AGE", "MEMBER", "IMAGES", expires].map(str::to_owned);
    Ok(text::table(
        [head].into_iter().chain(points.iter().map(row)).collect(),
    ))
}

pub(super) async fn backup(args: Backup) -> Result<String> {
    let Some(subject) = &args.subject else {
        let (context, units) = all::units(&args.connection).await?;
        return if args.take_over {
            take_over(&context, &units, all::NAME, args.yes).await
        } else {
            all::back_up(&context, &units).await
        };
    };
    let (context, unit) = subject.resolve(&args.connection).await?;
    if args.take_over {
        return take_over(
            &context,
            core::slice::from_ref(&unit),
            unit.name(),
            args.yes,
        )
        .await;
    }
    let point = request(&context, &unit, args.start_again).await?;
    if args.json {
        return Ok(output::json(&to_json(&point))?);
    }
    Ok(describe_backup(&unit, &point))
}

async fn request(context: &Context, unit: &Unit, starts_again: bool) -> Result<Point> {
    let _steps = Steps::begin(&format!("Waiting for the agent to back up {unit}"));
    let made = backup::request(context, unit, starts_again).await;
    let point = made.map_err(|error| match error {
        Error::Stopped { .. } | Error::TimedOut { .. } => format!(
            "the backup of {unit} has not finished yet. The agent continues it, and `homelabctl status` shows the result"
        ),
        error => format!("no backup of {unit} was made: {}", output::plain(&error.describe())),
    })?;
    Ok(point)
}

fn describe_backup(unit: &Unit, point: &Point) -> String {
    format!("The agent has made backup {} of {unit}.", point.id)
}

/// The user confirms with `name`.
async fn take_over(context: &Context, units: &[Unit], name: &str, has_yes: bool) -> Result<String> {
    let (mut foreign, mut lines) = (Vec::new(), Vec::new());
    for unit in units {
        let mut catalog = catalog::read(&context.cluster, unit, None).await?;
        catalog
            .site
            .fleet
            .backup(unit)
            .ok_or_else(|| format!("{unit} has no `backup`"))?;
        add_backups(context, &mut catalog).await?;
        let Some(newest) = catalog.foreign_backups().last() else {
            lines.push(format!(
                "No other fleet has a backup of {unit} in the repository."
            ));
            continue;
        };
        let ids = Vec::from_iter(catalog.foreign_backups().map(|point| point.id.clone()));
        let (count, age) = (ids.len(), in_seconds(clock::now(), newest.at));
        text::print([format!(
            "Other fleets have made {count} of the backups of {unit}, and the newest is {age} old."
        )])?;
        foreign.push((unit, ids));
    }
    if !foreign.is_empty() {
        text::print(["After this command, they expire like the backups of this fleet. Continue only if no other fleet still needs them.".to_owned()])?;
        text::confirm(name, has_yes)?;
    }
    for (unit, ids) in foreign {
        backup::take_over(&context.cluster, unit, ids).await?;
        lines.push(format!("The backups of {unit} belong to this fleet now."));
    }
    Ok(lines.join("\n"))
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
