//! The garbage collector for retired volumes: old volumes and copies that nothing needs any more.
//! `domain_protection::collector` decides when they are due for deletion.

use domain_fleet::retired::{self, RetiredSet};
use domain_fleet::store::Fleet;
use domain_fleet::store::history::EventKind;
use domain_fleet::volume_copy::StoredVolume;
use domain_protection::collector::{self, Due, Verdict};
use domain_spec::value::moment::Moment;
use incus::storage::copy;

use super::disposal::keep_as_rescue;
use crate::cluster::{self, Cluster};
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::observe::stored;
use crate::protection::moves;
use crate::store::history;
use crate::volume::copies;
use crate::{clock, store};

/// Deletes the volumes that are due at `now`. After a failure, goes on with the other sets, and returns the first error.
pub async fn run(context: &Context, now: Moment) -> Result<(), Error> {
    let cluster = &context.cluster;
    // The agent uses the cache, which it fills for its report anyway at a rate that doesn't slow Incus down.
    let volumes = match context.agent() {
        Some(_) => stored::recent(cluster, stored::MAX_AGE).await?,
        None => stored::retired(cluster).await?,
    };
    let sets = retired::sets(&volumes);
    if sets.is_empty() {
        return Ok(());
    }
    let fleet = store::read_fleet(cluster).await?;
    let mut result = Ok(());
    for set in &sets {
        let mut due = Vec::new();
        for (volume, retirement) in &set.volumes {
            match collector::due(&fleet, (set, &sets), retirement, now) {
                Some(Due::IfSpaceIsNeeded) if !needs_space(cluster, volume).await => {}
                Some(_) => due.push(volume.name.as_str()),
                None => {}
            }
        }
        if !due.is_empty() {
            result = result.and(Box::pin(collect(context, &fleet, set, &due)).await);
        }
    }
    result
}

/// Like [`run`], at the end of an apply or a destroy, which must not fail because of it.
pub(crate) async fn run_or_log(context: &Context, now: Moment) {
    if let Err(error) = Box::pin(run(context, now)).await {
        tracing::warn!("could not delete the retired volumes: {}", error.describe());
    }
}

/// Runs the collector at the end of a destroy, unless the fleet has an agent to do that. Of several parallel destroys,
/// the last one finds the fleet empty.
pub(crate) async fn run_after_destroy(context: &Context) {
    let fleet = store::read_fleet(&context.cluster).await;
    if let Some(now) = fleet
        .ok()
        .and_then(|fleet| collector::after_destroy(&fleet, clock::now()))
    {
        run_or_log(context, now).await;
    }
}

async fn needs_space(cluster: &Cluster, volume: &StoredVolume) -> bool {
    let request = cluster::on(copy::pool_space(&volume.pool), &volume.member);
    let space = cluster.client.send(request).await;
    space.is_ok_and(|space| {
        collector::needs_space(space.used.unsigned_abs(), space.total.unsigned_abs())
    })
}

/// Reads the set and its unit again, and deletes its volumes with the names `due`.
async fn collect(
    context: &Context,
    fleet: &Fleet,
    known: &RetiredSet,
    due: &[&str],
) -> Result<(), Error> {
    let (cluster, fence) = (&context.cluster, &Fence::new(context));
    let unit = collector::unit_of(fleet, known);
    let site = moves::site_with(cluster, &unit, moves::Further::Of(&known.point)).await?;
    let mut sets = retired::sets(&site.volumes).into_iter();
    let Some(set) = sets.find(|set| set.unit == known.unit && set.point == known.point) else {
        return Ok(());
    };
    match collector::decide(&site, &set) {
        Verdict::Wait => {}
        Verdict::Rescue(point, renames) => {
            keep_as_rescue(context, &set.unit, &point).await?;
            for rename in &renames {
                copies::rename(fence, rename).await?;
            }
            let text = format!("keeps its retired volumes as {point}");
            let event = context
                .author()
                .event(EventKind::Restore, unit.to_string(), text);
            let reason = "they may have writes that no other volume has";
            history::add(cluster, event.because(reason)).await;
        }
        Verdict::Delete => {
            for (volume, _) in
                (set.volumes.iter()).filter(|(one, _)| due.contains(&one.name.as_str()))
            {
                #[expect(clippy::disallowed_methods, reason = "this is the collector")]
                copies::delete(fence, volume).await?;
                tracing::info!("deleted the retired volume {} of {unit}", volume.name);
            }
        }
    }
    Ok(())
}

/// Takes the `reason` why `member` lacks space, and appends advice on how to delete its retired volumes.
pub(crate) async fn with_advice(cluster: &Cluster, member: &str, reason: &str) -> String {
    let retired = stored::retired(cluster).await.unwrap_or_default();
    match collector::advice(&retired, member) {
        Some(advice) => format!("{}. {advice}", reason.trim_end_matches('.')),
        None => reason.to_owned(),
    }
}
