//! `homelabctl restore --all`: gives a new cluster the data of the backups. A second run does only what is left.

use std::cell::RefCell;
use std::collections::BTreeMap;

use domain_fleet::data::point::Point;
use domain_fleet::unit::Unit;
use domain_protection::moves::RestoreOptions;
use futures_util::future::join_all;
use reconcile::context::Context;
use reconcile::protection::moves::Activity;
use reconcile::protection::{catalog, restore};
use reconcile::sequencer::Sequencer;
use reconcile::store;
use tokio::sync::Semaphore;

use super::{Restore, execute};
use crate::fleet::data::add_backups;
use crate::fleet::data::all::{self, Failures};
use crate::fleet::steps::Steps;
use crate::fleet::{Result, text};

/// How many apps and stacks are restored at the same time. More would only compete for the disks.
const AT_A_TIME: usize = 3;

pub(super) async fn run(args: &Restore) -> Result<String> {
    let (context, units) = all::units(&args.connection).await?;
    let options = RestoreOptions {
        keeps_images: args.keep_image,
        skips_space_check: args.skip_space_check,
        ..RestoreOptions::default()
    };
    let (mut failures, mut planned) = (Failures::default(), BTreeMap::new());
    for unit in &units {
        let point = Box::pin(plan(&context, unit, &options)).await;
        let point = failures.note(&context, unit, point)?.flatten();
        planned.extend(point.map(|point| (unit.clone(), point)));
    }
    if planned.is_empty() {
        return failures.finish("There is nothing to restore.");
    }
    if args.dry_run {
        return failures.finish("This was a dry run. Nothing was changed.");
    }
    text::confirm(all::NAME, args.yes)?;
    let fleet = store::read_fleet(&context.cluster).await?;
    let order = fleet.order_of_units(planned.keys().cloned().collect());
    let (sequencer, slots) = (Sequencer::new(&order), Semaphore::new(AT_A_TIME));
    let (failures, steps) = (
        RefCell::new(failures),
        Steps::begin("Restoring the backups"),
    );
    let restores = order.items().map(async |unit| {
        let restoring = async {
            let (_slot, point) = (slots.acquire().await?, &planned[unit]);
            if context.deadline.stop.is_cancelled() {
                return Err("the restore was stopped. Run the command again".into());
            }
            // The bar can't show the phases of several restores.
            let show = |activity: Activity<'_>| {
                steps.show(Activity {
                    phase: None,
                    ..activity
                });
            };
            let restored = Box::pin(execute(&context, unit, point, &options, &show)).await;
            steps.suspend(|| {
                let restored = failures.borrow_mut().note(&context, unit, restored)?;
                text::print(restored.map(|()| format!("The {unit} has the data of {point}.")))
            })
        };
        sequencer.run(unit, restoring).await
    });
    join_all(restores)
        .await
        .into_iter()
        .collect::<Result<()>>()?;
    drop(steps);
    failures.into_inner().finish(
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
