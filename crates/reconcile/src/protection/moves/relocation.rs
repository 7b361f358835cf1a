//! Moves workloads that have no local data, by rolling out a new revision that places them on the target member.

use domain_fleet::moves::method::Method;
use domain_fleet::store::entry::Entry;
use domain_fleet::store::entry::relocation::Relocation;
use domain_protection::moves::{Plan, Request};

use super::site;
use crate::context::Context;
use crate::error::{Error, RolloutError};
use crate::store::{self, AppRecord, Fleet};

pub(super) async fn run(context: &Context, plan: &Plan, fleet: &Fleet) -> Result<(), Error> {
    let Request {
        unit, to, reason, ..
    } = &plan.request;
    let (app, run) = (unit.name(), &context.cluster.run_id);
    let record = fleet.app(app);
    if record.stopped().is_some() && plan.method != Method::Live {
        return Err(Error::refused(format!(
            "{unit} is stopped, and has no local data to move. Run `homelabctl start {app}` first"
        )));
    }
    let Some(before) = &record.entry else {
        return Ok(());
    };
    let relocations = Relocation::of_all(&plan.workloads, to, reason);
    let entry = before.relocating(to, Some(run.clone()), relocations);
    let failure = match roll_out(context, app, fleet, entry).await {
        // Another process continues the rollout.
        Err(error) if error.is_overtaken() || context.deadline.is_expired() => return Err(error),
        result => result.err(),
    };
    let after = site(&context.cluster, unit).await?;
    let cause = match (failure, plan.check_arrival(&after)) {
        (failure, Ok(())) => return failure.map_or(Ok(()), Err),
        (Some(error), Err(_)) if after.is_reachable(to) => error.describe(),
        (_, Err(fault)) => fault,
    };
    let error = plan.with_leftover(cause, &after);
    if let Some(entry) = plan.withdrawal(before, &after, run)
        && roll_out(context, app, &after.fleet, entry).await.is_ok()
    {
        let unit = unit.to_string();
        return Err(RolloutError::MoveFailed { unit, error }.into());
    }
    Err(Error::refused(format!(
        "{unit} has not moved to {to}: {error}. `homelabctl status {app}` shows where it runs"
    )))
}

async fn roll_out(context: &Context, app: &str, fleet: &Fleet, entry: Entry) -> Result<(), Error> {
    store::publish(&context.cluster, app, &entry).await?;
    let record = AppRecord {
        entry: Some(entry),
        ..fleet.app(app)
    };
    crate::rollout::resume::resume(context, app, &record).await
}
