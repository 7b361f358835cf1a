//! `homelabctl restore --all`: gives a new cluster the data of the backups. A second run does only what is left.

use domain_fleet::data::point::Point;
use domain_fleet::unit::Unit;
use domain_protection::moves::RestoreOptions;
use reconcile::context::Context;
use reconcile::protection::{catalog, restore};

use super::{Restore, execute};
use crate::fleet::data::add_backups;
use crate::fleet::data::all::{self, Failures};
use crate::fleet::{Result, text};

pub(super) async fn run(args: &Restore) -> Result<String> {
    let (context, units) = all::units(&args.connection).await?;
    let options = RestoreOptions {
        keeps_images: args.keep_image,
        skips_space_check: args.skip_space_check,
        ..RestoreOptions::default()
    };
    let (mut failures, mut planned) = (Failures::default(), Vec::new());
    for unit in &units {
        let point = Box::pin(plan(&context, unit, &options)).await;
        let point = failures.note(&context, unit, point)?.flatten();
        planned.extend(point.map(|point| (unit, point)));
    }
    if planned.is_empty() {
        return failures.finish("There is nothing to restore.");
    }
    if args.dry_run {
        return failures.finish("This was a dry run. Nothing was changed.");
    }
    text::confirm(all::NAME, args.yes)?;
    for (unit, point) in planned {
        let restored = Box::pin(execute(&context, unit, &point, &options)).await;
        if failures.note(&context, unit, restored)?.is_some() {
            text::print([format!("The {unit} has the data of {point}.")])?;
        }
    }
    failures.finish(
        "Check the data, and then delete the rescue volumes that `homelabctl status` lists. If the old cluster is gone \
         for good, run `homelabctl backup --all --take-over`, so that its backups expire.",
    )
}

/// Prints what happens to the unit. Returns the backup that it gets.
async fn plan(context: &Context, unit: &Unit, options: &RestoreOptions) -> Result<Option<Point>> {
    let mut catalog = catalog::read(&context.cluster, unit, None).await?;
    add_backups(context, &mut catalog).await?;
    if catalog.has_backup_of_current_data() {
        let reason = match catalog.foreign_backups().next() {
            Some(_) => "the repository has backups of its present data",
            None => "no other fleet has a backup of it",
        };
        text::print([format!("The {unit} stays as it is: {reason}.")])?;
        return Ok(None);
    }
    let point = catalog.choose_backup(None)?;
    let (site, plan) = restore::plan(context, unit, point, options)
        .await
        .map_err(|error| error.describe())?;
    let mut steps = plan.describe_restore(&site);
    steps.extend(plan.describe_survivors(&site));
    text::print(steps)?;
    Ok(Some(point.clone()))
}
