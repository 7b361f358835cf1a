//! `homelabctl restore`: brings earlier data back, or with `--test` proves that it would.

mod all;

use clap::Args;
use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::unit::Unit;
use domain_protection::moves::RestoreOptions;
use reconcile::context::Context;
use reconcile::error::{Error, RolloutError};
use reconcile::protection::moves::OnProgress;
use reconcile::protection::{catalog, restore, restore_test};
use serde_json::json;

use super::connection::Connection;
use super::data::{Origin, Subject, add_backups, to_json};
use super::steps::Steps;
use super::{Result, text};
use crate::output;

#[derive(Args)]
pub(crate) struct Restore {
    #[command(flatten)]
    subject: Option<Subject>,
    /// On a new cluster: restore the newest backup of each app and stack, instead of NAME. Those that have their data stay as they are
    #[arg(long, conflicts_with_all = ["name", "stack", "id", "from", "into", "test", "json"])]
    all: bool,
    /// An id from `homelabctl snapshots`. By default the newest backup, or the snapshot before the last upgrade if that is newer or the upgrade has broken the app
    id: Option<String>,
    #[command(flatten)]
    origin: Origin,
    /// Replace only this volume
    #[arg(long, value_name = "VOLUME")]
    into: Option<String>,
    /// Keep today's images, instead of returning to those of that time
    #[arg(long)]
    keep_image: bool,
    /// Leave the app alone. Start an isolated copy on the newest backup, run the health checks, and delete the copy
    #[arg(long)]
    test: bool,
    /// Begin although the files are larger than the free space, for example because the pool compresses them
    #[arg(long)]
    skip_space_check: bool,
    /// Restore a copy that may be torn: that of an unfinished move, or a retired one
    #[arg(long)]
    allow_inconsistent: bool,
    /// Only print what the restore would do
    #[arg(long)]
    dry_run: bool,
    /// Print the dry run as a JSON object
    #[arg(long, requires = "dry_run")]
    json: bool,
    /// Don't ask for the name
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Restore) -> Result<String> {
    let Some(subject) = &args.subject else {
        return Box::pin(all::run(&args)).await;
    };
    let (context, unit) = subject.resolve(&args.connection).await?;
    let (id, from) = (args.id.as_deref(), args.origin.from.as_deref());
    let mut catalog = catalog::read(&context.cluster, &unit, from).await?;
    if catalog.needs_backups(id) || args.test && id.is_none() {
        add_backups(&context, &mut catalog).await?;
    }
    let point = if args.test {
        catalog.choose_backup(id)
    } else {
        catalog.choose(id)
    }?;
    let options = RestoreOptions {
        from: args.origin.from.clone(),
        into: args
            .into
            .clone()
            .or_else(|| catalog.recipient(point, subject.app()?)),
        keeps_images: args.keep_image,
        skips_space_check: args.skip_space_check,
    };
    if args.test {
        return Box::pin(args.test(&context, &unit, point, &options)).await;
    }
    let (site, plan) = restore::plan(&context, &unit, point, &options)
        .await
        .map_err(refusal)?;
    let is_foreign = catalog.foreign_backups().any(|one| one == point);
    let mut steps = plan.describe_restore(&site);
    steps.extend(plan.describe_survivors(&site));
    steps.extend(is_foreign.then(|| "Another fleet has made this backup.".to_owned()));
    if let Some(end) = args.announce(&unit, point, &plan.copy.to, steps)? {
        return Ok(end);
    }
    if plan.may_be_inconsistent(&site) && !args.allow_inconsistent {
        return Err("this data may be inconsistent. Choose another id, or add --allow-inconsistent. Nothing was changed".into());
    }
    text::confirm(unit.name(), args.yes)?;
    let steps = Steps::begin(&format!("Restoring {unit}"));
    execute(&context, &unit, point, &options, &|activity| {
        steps.show(activity)
    })
    .await?;
    drop(steps);
    let (name, after) = (
        unit.argument(),
        catalog::read(&context.cluster, &unit, None).await?,
    );
    let rescue = after.local.iter().rfind(|one| {
        one.kind == PointKind::Rescue
            && !one.is_retired
            && one.snapshot.is_none()
            && one.at >= plan.since
    });
    let verb = if site.fleet.stopped_notice(&unit).is_some() {
        "has"
    } else {
        "runs with"
    };
    let mut lines = vec![format!("The {unit} {verb} the data of {point}.")];
    lines.extend(rescue.map(|rescue| {
        format!(
            "To undo that, run `homelabctl restore {name} {0}`. When you are sure, delete the replaced data with `homelabctl delete-rescue {0}`.",
            rescue.id
        )
    }));
    lines.extend(is_foreign.then(|| format!("If this fleet replaces the other one, run `homelabctl backup {name} --take-over`, so that the old backups expire.")));
    Ok(text::wrap(lines))
}

async fn execute(
    context: &Context,
    unit: &Unit,
    point: &Point,
    options: &RestoreOptions,
    on_progress: OnProgress<'_>,
) -> Result<()> {
    restore::run(context, unit, point, options, on_progress)
    .await
    .map_err(|error| match error {
        Error::Rollout(RolloutError::RestoreFailed { .. }) => format!(
            "{}\nIf an app can't start on this data, as after a changed password, run `homelabctl stop {}`, and restore again. \
             The data then stays. Start the database alone, and give it today's password",
            error.describe(),
            unit.argument()
        ),
        _ => error.describe(),
    })?;
    Ok(())
}

impl Restore {
    async fn test(
        &self,
        context: &Context,
        unit: &Unit,
        point: &Point,
        options: &RestoreOptions,
    ) -> Result<String> {
        let (site, plan) = restore_test::plan(context, unit, point, options)
            .await
            .map_err(refusal)?;
        if let Some(end) = self.announce(unit, point, &plan.copy.to, plan.describe(site.now))? {
            return Ok(end);
        }
        let steps = Steps::begin(&format!("Testing {point}"));
        match restore_test::run(context, &site, &plan, &|activity| steps.show(activity)).await {
            Ok(()) => Ok(plan.verdict()?),
            Err(Error::Stopped { .. }) => Err("the test was stopped".into()),
            Err(error) => {
                let lines = Vec::from_iter(error.describe().lines().map(output::plain));
                Err(format!("the test of {point} has failed: {}", lines.join("\n")).into())
            }
        }
    }

    /// Prints the plan. Returns the last text of a dry run.
    fn announce(
        &self,
        unit: &Unit,
        point: &Point,
        member: &str,
        steps: Vec<String>,
    ) -> Result<Option<String>> {
        if self.json {
            let member = Some(member).filter(|member| !member.is_empty());
            let plan = json!({ "object": unit.to_string(), "point": to_json(point), "member": member, "steps": steps });
            return Ok(Some(output::json(&plan)?));
        }
        text::print(steps)?;
        Ok(self
            .dry_run
            .then(|| "This was a dry run. Nothing was changed.".to_owned()))
    }
}

fn refusal(error: Error) -> String {
    format!("{}. Nothing was changed", error.describe())
}
