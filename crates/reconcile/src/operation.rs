//! Makes an apply or a destroy wait for, or take over, other operations on the same unit, such as a move.
//! `domain_fleet::operation` has the rules.

use core::time::Duration;
use std::sync::Arc;

use domain_fleet::operation::{self, Admission, Kind, Target};
use domain_fleet::unit::Unit;
use tokio::time::sleep;

use crate::clock;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::{Error, StoreError};
use crate::protection::moves;
use crate::store::{self, Fleet, run};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

fn admit(fleet: &Fleet, kind: Kind, unit: &Unit) -> Admission {
    match operation::admit(
        fleet,
        kind,
        &[Target::Unit(unit), Target::AllMembers],
        clock::now(),
    ) {
        // Publishing the next revision implicitly takes over a rollout or an update.
        Admission::TakeOver(other) if !other.is_move() => Admission::Start,
        admission => admission,
    }
}

/// Fails with [`StoreError::Busy`] unless the next revision of `unit`, or of one of its apps, may be published now.
pub(crate) fn check(fleet: &Fleet, kind: Kind, unit: &Unit) -> Result<(), Error> {
    match admit(fleet, kind, unit) {
        Admission::Start => Ok(()),
        Admission::Wait(other) | Admission::TakeOver(other) => Err(StoreError::Busy(other).into()),
    }
}

/// Ends the operations that an apply of `unit` takes over, and waits for the others. Returns the fleet after that.
pub(crate) async fn before_apply(context: &Context, unit: &Unit) -> Result<Arc<Fleet>, Error> {
    let (cluster, mut announced) = (&context.cluster, None);
    loop {
        let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
        match admit(&fleet, Kind::Apply, unit) {
            Admission::Start => return Ok(fleet),
            Admission::Wait(other) | Admission::TakeOver(other)
                if other.needs_person() || context.deadline.is_expired() =>
            {
                return Err(StoreError::Busy(other).into());
            }
            Admission::TakeOver(_) => {
                run::with_heartbeat(cluster, Box::pin(moves::settle(context, unit, &moves::log)))
                    .await?;
                // Check again, because a stranded move (one that has lost its new volumes) can keep its lock.
                let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
                if let Admission::TakeOver(other) = admit(&fleet, Kind::Apply, unit) {
                    return Err(StoreError::Busy(other).into());
                }
            }
            Admission::Wait(other) => {
                if announced.as_ref() != Some(&other) {
                    tracing::info!("{unit} waits for {other}");
                }
                announced = Some(other);
                sleep(POLL_INTERVAL).await;
            }
        }
    }
}
