//! Moves units back to their home: the member that they had before a failover, an evacuation or a reboot.
//! `domain_protection::moves::home` says which units are away.

use domain_fleet::unit::Unit;
use domain_protection::moves::home::{WayHome, ways};
use futures_util::FutureExt as _;

use super::{Activity, OnProgress};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::record;
use crate::snapshot::read_basic;

/// Returns the moves that bring all displaced units home. With `only`, returns just those of that unit.
pub async fn read(cluster: &Cluster, only: Option<&Unit>) -> Result<Vec<WayHome>, Error> {
    let snapshot = retry_transient(|| read_basic(cluster)).await?;
    Ok(ways(&snapshot.view(&cluster.project), only))
}

/// Runs the moves one after the other, and returns those that have failed. A failure doesn't stop the others.
pub async fn run<'a>(
    context: &Context,
    ways: &'a [WayHome],
    on_progress: OnProgress<'_>,
) -> Vec<(&'a WayHome, Error)> {
    let mut failures = Vec::new();
    for way in ways {
        if let Err(error) = run_one(context, way, on_progress).boxed().await {
            failures.push((way, error));
        }
    }
    failures
}

async fn run_one(
    context: &Context,
    way: &WayHome,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    if context.deadline.is_expired() {
        return Err(Error::refused("the command was stopped".to_owned()));
    }
    // Another process may have moved the unit, or declared its member, since the user read the plan.
    let current = read(&context.cluster, Some(&way.request.unit)).await?;
    let Some(current) = current.into_iter().find(|one| one.request == way.request) else {
        return Err(Error::refused(
            "it was moved or changed meanwhile".to_owned(),
        ));
    };
    Error::unless_empty(way.request.unit.name(), Vec::from_iter(current.obstacle))?;
    super::run(context, &way.request, on_progress).await?;
    let text = format!("The {} is back on {}", way.subject(), way.request.to);
    on_progress(Activity::new(&text));
    Ok(())
}

/// Forgets the home of a unit, or of one `replica`, because the user has chosen its present member. Returns whether it
/// had a home.
pub async fn forget(context: &Context, unit: &Unit, replica: Option<&str>) -> Result<bool, Error> {
    Box::pin(record::update(context, unit, |record| {
        let count = record.homes.len();
        let is_other = |place: &str| replica.is_some_and(|replica| replica != place);
        record.homes.retain(|place, _| is_other(place));
        record.homes.len() < count
    }))
    .await
}
