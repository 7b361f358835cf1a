//! Updates the `DataRecord` of a unit, which tracks its snapshots, copies and backups in the fleet project.

use domain_fleet::data::{Activity, DataRecord};
use domain_fleet::moves::MoveRecord;
use domain_fleet::site::Site;
use domain_fleet::store::entry::Kind;
use domain_fleet::store::history::EventKind;
use domain_fleet::unit::Unit;
use domain_protection::duty;
use futures_util::future::BoxFuture;

use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::{Error, StoreError};
use crate::store::{history, series};
use crate::{clock, store};

/// The maximum number of write attempts. Copies, backups, applies and the CLI all write the record, but each write is
/// brief.
const ATTEMPTS: usize = 10;

/// Applies `change` to the latest record, and stores the result. `change` runs again if another process was faster.
pub(crate) async fn update<T>(
    context: &Context,
    unit: &Unit,
    change: impl Fn(&mut DataRecord) -> T,
) -> Result<T, Error> {
    let known = retry_transient(|| store::known_fleet(&context.cluster)).await?;
    let mut attempts = 1;
    loop {
        let fleet = retry_transient(|| store::read_data(&context.cluster, unit)).await?;
        if let Some(unreadable) = fleet.unreadable_of(unit).or(known.unreadable_of(unit)) {
            return Err(Error::refused(unreadable.refusal()));
        }
        let before = fleet.data_of(unit).cloned().unwrap_or_default();
        let mut record = before.clone();
        let result = change(&mut record);
        let mut latest = series::latest(&fleet, Kind::Data, &unit.key());
        let written = if record == before {
            Ok(())
        } else if record == DataRecord::default() {
            series::clear(&context.cluster, &latest).await
        } else {
            series::write(context, &mut latest, &record).await
        };
        match written {
            Err(error) if error.is_overtaken() && attempts < ATTEMPTS => attempts += 1,
            written => return written.map(|()| result),
        }
    }
}

/// Records what `moving` leaves on its old member. Rollouts then don't wait for that member.
pub(super) async fn note_leftovers(
    context: &Context,
    moving: &MoveRecord,
    site: &Site,
) -> Result<(), Error> {
    let Some(stale) = moving.leftovers(site) else {
        return Ok(());
    };
    update(context, &moving.unit, |data| data.add_stale(stale.clone())).await
}

/// Runs `work`, and records whether it has failed. Adds a history event for the first of consecutive failures, and for
/// the recovery.
///
/// A copy or a backup that another operation has interrupted returns [`StoreError::Disturbed`], and stays due.
pub(super) async fn attempt(
    context: &Context,
    unit: &Unit,
    activity: Activity,
    work: BoxFuture<'_, Result<(), Error>>,
) -> Result<(), Error> {
    let fleet = retry_transient(|| store::read_fleet(&context.cluster)).await?;
    let has_failed = fleet
        .data_of(unit)
        .is_some_and(|record| record.failures.contains_key(&activity));
    let mut result = work.await;
    if result
        .as_ref()
        .is_err_and(|error| !matches!(error, Error::Stopped { .. }))
    {
        let after = retry_transient(|| store::read_fleet(&context.cluster)).await?;
        if let Some(cause) = duty::disturbance(&fleet, &after, unit, activity, clock::now()) {
            result = Err(StoreError::Disturbed(cause).into());
        }
    }
    let event = |kind, text| {
        context.author().event(
            kind,
            unit.to_string(),
            format!("the {} {text}", activity.as_str()),
        )
    };
    let event = match &result {
        Err(Error::Stopped { .. }) => None,
        Err(Error::Store(StoreError::Disturbed(_))) => {
            update(context, unit, |record| record.abandon(activity)).await?;
            None
        }
        Err(error) => {
            let text = error.describe();
            update(context, unit, |record| {
                record.record_failure(activity, &text, fleet.revision_of(unit), clock::now())
            })
            .await?;
            (!has_failed).then(|| event(EventKind::Failure, "has failed").because(&text))
        }
        Ok(()) if has_failed => {
            update(context, unit, |record| record.failures.remove(&activity)).await?;
            Some(event(EventKind::Backup, "works again"))
        }
        Ok(()) => None,
    };
    // A failover writes its own events.
    if let Some(event) = event.filter(|_| activity != Activity::Failover) {
        history::add(&context.cluster, event).await;
    }
    result
}
