//! Moves a unit (an app or a stack) to another member. `domain_protection::moves` makes the decisions.
//!
//! Each call may be interrupted at any request. The next call, or the agent, finishes the move or rolls it back.

mod abort;
mod clean_up;
mod evacuation;
pub mod home;
mod mover;
mod observe;
mod relocation;
mod restore;
mod start;
mod switch;

use core::time::Duration;

use domain_fleet::moves::method::Method;
use domain_fleet::moves::{MoveRecord, Phase};
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_protection::moves::Request;
use futures_util::FutureExt as _;
use mover::Mover;

use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::{Error, RolloutError};
use crate::store::{self, Fleet, run};

pub use abort::{Unfinished, abort, plan_abort};
pub(crate) use evacuation::obstacles_to_leaving;
pub use evacuation::{away_from, movable};
pub(crate) use observe::{Further, dry_run_of, site_with};
pub use observe::{dry_run, site};

/// The time limit of a move that `homelabctl` or the agent makes.
pub const TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// What a move, a restore or a reboot does next.
#[derive(Debug, Clone, Copy)]
pub struct Activity<'a> {
    /// A sentence without a full stop.
    pub text: &'a str,
    /// The phase that begins now, if this is a move of data.
    pub phase: Option<Phase>,
}

impl<'a> Activity<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        Self { text, phase: None }
    }
}

/// A callback that receives the next activity.
pub type OnProgress<'a> = &'a (dyn Fn(Activity<'_>) + Sync);

pub(crate) fn log(activity: Activity<'_>) {
    tracing::info!("{}", activity.text);
}

/// Makes a move, one replica at a time if it has data. Finishes or rolls back an earlier move of the unit first.
///
/// # Errors
/// [`Error::Preflight`] if the move can't work. After `RolloutError::MoveFailed` the unit runs where it was.
pub async fn run(
    context: &Context,
    request: &Request,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    let cluster = &context.cluster;
    let moving = async {
        settle(context, &request.unit, on_progress).await?;
        loop {
            let (plan, site) = retry_transient(|| dry_run(cluster, request)).await?;
            if plan.workloads.is_empty() && plan.first_source(&site).is_none() {
                return Ok(());
            }
            Error::unless_empty(request.unit.name(), plan.issues.clone())?;
            match plan.first_record(&site, &context.author(), Some(cluster.run_id.clone())) {
                Some(record) if plan.method == Method::Copy => {
                    begin(context, record, &site.fleet, on_progress).await?;
                }
                _ => return relocation::run(context, &plan, &site.fleet).boxed().await,
            }
        }
    };
    // Erase the future's type. The compiler would otherwise exceed its recursion limit in the callers.
    run::with_heartbeat(cluster, moving.boxed()).await
}

/// Runs a planned move, restore or failover. Fails if another move record was written for the unit since `fleet` was
/// read.
pub(crate) async fn begin(
    context: &Context,
    record: MoveRecord,
    fleet: &Fleet,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    record.check_first(fleet).map_err(Error::refused)?;
    Mover::new(context, record, fleet, on_progress)
        .run()
        .boxed()
        .await
}

/// Finishes or rolls back an unfinished move of `unit`, so that the unit runs and its entries are unlocked. For an
/// apply or the CLI.
pub async fn settle(
    context: &Context,
    unit: &Unit,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    ignore_rollback(continue_move(context, unit, on_progress).await)?;
    // An abort or a restore may have left data on a fenced member. Clean it up here if there is no agent to do that.
    let fleet = store::known_fleet(&context.cluster).await?;
    if fleet.agent().is_none()
        && fleet
            .data_of(unit)
            .is_some_and(|data| !data.stale.is_empty())
    {
        crate::protection::returned::run(context, unit)
            .boxed()
            .await?;
    }
    Ok(())
}

/// Treats a move or a restore that was rolled back as a success.
fn ignore_rollback(result: Result<(), Error>) -> Result<(), Error> {
    match result {
        Err(Error::Rollout(
            RolloutError::MoveFailed { .. } | RolloutError::RestoreFailed { .. },
        )) => Ok(()),
        result => result,
    }
}

/// Continues an abandoned move as the agent.
pub(crate) async fn take_over(context: &Context, unit: &Unit) -> Result<(), Error> {
    continue_move(context, unit, &log).await
}

async fn continue_move(
    context: &Context,
    unit: &Unit,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    let cluster = &context.cluster;
    let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
    if fleet.moving_units().all(|other| other != *unit) {
        return Ok(());
    }
    loop {
        let site = site(cluster, unit).await?;
        let Some(record) = unfinished(context, unit, &site)? else {
            return Ok(());
        };
        let mut mover = Mover::new(context, record, &site.fleet, on_progress);
        match mover.run().boxed().await {
            // The move has reached its next phase since our read. An apply or the CLI retries the takeover.
            Err(error)
                if error.is_overtaken()
                    && context.agent().is_none()
                    && !mover.has_claimed(&site.fleet)
                    && !context.deadline.is_expired() => {}
            result => return result,
        }
    }
}

/// Returns the record of the unit's unfinished move, updated for a takeover by the caller.
fn unfinished(context: &Context, unit: &Unit, site: &Site) -> Result<Option<MoveRecord>, Error> {
    let run = context
        .agent()
        .is_none()
        .then(|| context.cluster.run_id.clone());
    MoveRecord::resume(unit, site, &context.author(), run).map_err(|obstacle| {
        RolloutError::MovePaused {
            noun: site
                .fleet
                .moves
                .get(unit)
                .map_or("move", |(_, record)| record.noun()),
            unit: unit.to_string(),
            obstacle,
        }
        .into()
    })
}
