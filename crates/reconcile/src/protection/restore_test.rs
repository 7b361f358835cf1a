//! Runs a restore test for the CLI or the agent, and records its result. The test restores a unit's data into temporary
//! volumes, and checks that copies of its apps become healthy on an isolated bridge.

mod apps;

use domain_fleet::data::point::Point;
use domain_fleet::site::Site;
use domain_fleet::store::record::Record as _;
use domain_fleet::store::scratch::{Purpose, Scratch};
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::Role;
use domain_protection::moves::{RestoreOptions, RestoreRequest};
use domain_protection::report::last_backup;
use domain_protection::restore_test::{Sandbox, TestPlan};
use futures_util::FutureExt as _;

use super::{fetch, scratch};
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::moves::{self, Activity, OnProgress};
use crate::service::bridge;
use crate::store::note;
use crate::{clock, store};

/// Plans a test, and changes nothing.
pub async fn plan(
    context: &Context,
    unit: &Unit,
    point: &Point,
    options: &RestoreOptions,
) -> Result<(Site, TestPlan), Error> {
    let site = moves::site_with(&context.cluster, unit, moves::Further::Of(point)).await?;
    let request = RestoreRequest {
        unit: unit.clone(),
        point: point.clone(),
        options: options.clone(),
        outage: None,
        is_failover: false,
    };
    let mut plan = TestPlan::new(&request, &site, clock::unique())
        .map_err(|reasons| Error::refused(reasons.join("; ")))?;
    let volumes = plan
        .restore
        .new_volumes(&site, unit, &plan.copy, Role::Scratch)
        .map_err(Error::refused)?;
    let command = request.command() + " --test";
    fetch::check(
        &context.cluster,
        &site,
        (options, &command),
        &mut plan.restore,
        &volumes,
    )
    .await?;
    Ok((site, plan))
}

/// Runs a test, and deletes everything that it created. Records the result if the point was the unit's newest backup.
pub async fn run(
    context: &Context,
    site: &Site,
    plan: &TestPlan,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    let (unit, point) = (&plan.unit, &plan.restore.point);
    let test = async {
        let result = execute(context, Sandbox { plan, site }, on_progress)
            .boxed()
            .await;
        on_progress(Activity::new("Deleting the copy"));
        result
    };
    let result = scratch::with(context, unit, Purpose::RestoreTest, &plan.copy.id, test).await;
    if plan.is_recorded {
        record(context, unit, point, result).await
    } else {
        result
    }
}

/// Tests the unit's last backup as the agent.
pub(super) async fn run_scheduled(context: &Context, unit: &Unit) -> Result<(), Error> {
    let fleet = retry_transient(|| store::read_fleet(&context.cluster)).await?;
    let Some(point) = last_backup(&fleet, unit) else {
        return Ok(());
    };
    match plan(context, unit, point, &RestoreOptions::default()).await {
        Ok((site, plan)) => run(context, &site, &plan, &moves::log).await,
        Err(error) => record(context, unit, point, Err(error)).await,
    }
}

async fn execute(
    context: &Context,
    sandbox: Sandbox<'_>,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    let (
        fence,
        site,
        TestPlan {
            unit,
            copy,
            restore,
            ..
        },
    ) = (&Fence::new(context), sandbox.site, sandbox.plan);
    on_progress(Activity::new(&format!(
        "Restoring {} into temporary volumes",
        restore.point
    )));
    // Create the bridge first, so that no download is wasted if that fails.
    bridge::isolated::create(
        &context.cluster,
        &Scratch::profile_name(&copy.id),
        &sandbox.bridge_config(),
        &sandbox.peers(),
        &site.members,
    )
    .await?;
    let volumes = restore
        .new_volumes(site, unit, copy, Role::Scratch)
        .map_err(Error::refused)?;
    fetch::volumes(
        fence,
        (site, unit),
        &restore.point,
        &volumes,
        &copy.to,
        (Scratch::KEY, copy.id.clone()),
    )
    .await?;
    on_progress(Activity::new(&format!(
        "Starting the copy of {unit}, and checking its health"
    )));
    apps::start_and_check(fence, &sandbox).await
}

/// Stores `result` and returns it. Doesn't store a cancellation, a transient error or a takeover by another process,
/// because these say nothing about the backup.
async fn record(
    context: &Context,
    unit: &Unit,
    point: &Point,
    result: Result<(), Error>,
) -> Result<(), Error> {
    let (cluster, error) = (&context.cluster, result.as_ref().err());
    if error.is_some_and(|error| {
        matches!(error, Error::Stopped { .. }) || error.is_transient() || error.is_overtaken()
    }) {
        return result;
    }
    let site = moves::site(cluster, unit).await?;
    if error.is_none() || TestPlan::obstacles(&site, unit).is_empty() {
        let mut record = site
            .fleet
            .restore_tests
            .get(unit)
            .cloned()
            .unwrap_or_default();
        record.set_result(point, error.map(Error::describe).as_deref(), clock::now());
        retry_transient(|| note::write(cluster, unit, &record)).await?;
    }
    result
}
