//! Prepares, cancels and ends a shutdown of the site, in which all apps stop until the next boot. A mark is the
//! autostart setting that brings a stopped workload back at that boot. `domain_automation::shutdown` makes the
//! decisions.

use core::time::Duration;

use domain_automation::shutdown;
use domain_automation::shutdown::{Plan, Stop, UnitStops};
use domain_fleet::store::history::EventKind;
use domain_fleet::store::record::Record as _;
use domain_fleet::store::shutdown::{ShutdownRecord, start_order};
use domain_fleet::unit::Unit;
use domain_protection::autostart::Change;
use domain_workloads::rollout::step::StepOutput;
use futures_util::future::join_all;
use incus::os;
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::{autostart, freeze};
use crate::sequencer::Sequencer;
use crate::snapshot::{Snapshot, read_basic};
use crate::store::{history, note};
use crate::workload::{start, stop};
use crate::{job, needs};

/// The maximum number of stop rounds. A rollout that the shutdown interrupts may start a workload again.
const ROUNDS: usize = 3;

/// How long a stop waits for a running snapshot.
const SNAPSHOT_TIME: Duration = Duration::from_secs(30);

/// The timeout for a request to a member. If the member is off, the request would hang until Incus lists it as offline.
const ANSWER_TIME: Duration = Duration::from_secs(10);

/// Stops all apps until the next boot. Returns a sentence for each workload that didn't stop cleanly.
pub async fn prepare(context: &Context) -> Result<Vec<String>, Error> {
    let (cluster, mut faults) = (&context.cluster, Vec::new());
    let mut plan = read_plan(context).await?;
    for _ in 0..ROUNDS {
        let record = &plan.record;
        retry_transient(|| note::write(cluster, &(), record)).await?;
        for result in join_all(plan.jobs.iter().map(|name| job::stop(context, name))).await {
            // A job that runs as a command in an app can't be stopped. It ends when its app stops.
            if let Err(error) = result {
                tracing::debug!("{error}");
            }
        }
        let sequencer = Sequencer::new(&plan.order);
        let units = plan
            .stops
            .iter()
            .map(|(unit, stops)| stop_unit(context, &sequencer, unit, stops));
        faults.extend(join_all(units).await.concat());
        if let Err(error) = mark(context, record).await {
            faults.push(format!(
                "An app may need the agent to start after the boot: {}.",
                error.describe()
            ));
        }
        plan = read_plan(context).await?;
        if plan.stops.is_empty() || context.deadline.is_expired() {
            break;
        }
    }
    let left = plan
        .stops
        .values()
        .flat_map(|unit| unit.apps.values().flatten());
    faults.extend(left.map(|one| format!("Workload {} still runs.", one.workload)));
    log(context, "is prepared for a shutdown").await;
    Ok(faults)
}

async fn read_plan(context: &Context) -> Result<Plan, Error> {
    let snapshot = retry_transient(|| read_basic(&context.cluster)).await?;
    Ok(Plan::new(
        &snapshot.view(&context.cluster.project),
        &context.author(),
    ))
}

/// Stops each app of a unit in its turn. Takes the unit's freeze lock once, because its apps would wait for each other's.
async fn stop_unit(
    context: &Context,
    sequencer: &Sequencer<'_>,
    unit: &Unit,
    stops: &UnitStops,
) -> Vec<String> {
    let apps = join_all(stops.apps.iter().map(|(app, stops)| {
        sequencer.run(
            app,
            join_all(stops.iter().map(|one| stop_workload(context, one))),
        )
    }));
    let faults = if stops.is_freezable {
        freeze::prevent(context, unit, SNAPSHOT_TIME, apps).await
    } else {
        apps.await
    };
    faults.into_iter().flatten().flatten().collect()
}

/// Returns a sentence if the workload didn't stop cleanly.
async fn stop_workload(context: &Context, planned: &Stop) -> Option<String> {
    if context.deadline.is_expired() {
        return None;
    }
    let (fence, workload) = (Fence::new(context), &planned.workload);
    match Box::pin(retry_transient(|| stop(&fence, workload, planned.grace))).await {
        Ok(output) => {
            // Write the mark now, because the battery may run out before the slowest app stops. A failed write is
            // retried at the end of the round.
            let _ = autostart::set(context, core::slice::from_ref(&planned.mark)).await;
            (output == StepOutput::Killed).then(|| {
                format!("Workload {workload} didn't stop within its grace period, and was killed.")
            })
        }
        Err(error) => Some(format!(
            "Workload {workload} didn't stop: {}.",
            error.describe()
        )),
    }
}

async fn mark(context: &Context, record: &ShutdownRecord) -> Result<(), Error> {
    let snapshot = retry_transient(|| read_basic(&context.cluster)).await?;
    let marks = shutdown::marks(record, &snapshot.view(&context.cluster.project));
    retry_transient(|| autostart::set(context, &marks)).await
}

/// Starts the workloads that the shutdown has stopped, and lets the agent work again. Returns whether there was a shutdown.
pub async fn cancel(context: &Context) -> Result<bool, Error> {
    let snapshot = retry_transient(|| read_basic(&context.cluster)).await?;
    let Some(record) = &snapshot.fleet.shutdown else {
        let mut unreadable = snapshot.fleet.unreadable.iter();
        return match unreadable.find(|one| one.profile == ShutdownRecord::PROFILE) {
            Some(record) => Err(Error::refused(record.refusal())),
            None => Ok(false),
        };
    };
    let (view, fence) = (snapshot.view(&context.cluster.project), Fence::new(context));
    // Write the marks first, so that the agent retries a workload that fails to start here.
    let marked = autostart::set(context, &shutdown::marks(record, &view)).await;
    let (order, stopped) = (start_order(&view), record.stopped(&view));
    let sequencer = Sequencer::new(&order);
    let starts = order.items().map(|app| {
        sequencer.run(app, async {
            let mut result = Ok(());
            let workloads = view.apps[app.as_str()].workloads.iter();
            for workload in workloads.filter(|one| stopped.contains(one)) {
                needs::until_ready(context, &view.fleet.apps[app.as_str()], &[]).await;
                result = result.and(retry_transient(|| start(&fence, &workload.name)).await);
            }
            result
        })
    });
    let result = join_all(starts).await.into_iter().fold(marked, Result::and);
    retry_transient(|| note::delete::<ShutdownRecord>(&context.cluster, &())).await?;
    log(context, "stays on, because its shutdown was cancelled").await;
    result.map(|()| true)
}

/// Ends the shutdown as the agent, after the boot. `marks` are those that an interrupted CLI command didn't write.
pub(crate) async fn end(context: &Context, marks: &[Change]) -> Result<(), Error> {
    autostart::set(context, marks).await?;
    Fence::new(context).check_role().await?;
    note::delete::<ShutdownRecord>(&context.cluster, &()).await?;
    log(context, "has booted after its shutdown").await;
    Ok(())
}

async fn log(context: &Context, text: &str) {
    let event = context.author().event(EventKind::Stop, "the site", text);
    history::add(&context.cluster, event).await;
}

/// Returns the members that answer, and run IncusOS.
pub async fn incusos_members(cluster: &Cluster, snapshot: &Snapshot) -> Vec<String> {
    let asked = snapshot
        .listing
        .machine_names()
        .into_iter()
        .map(|member| async move {
            let request = cluster
                .client
                .send(snapshot.aim(os::environment(), &member));
            matches!(timeout(ANSWER_TIME, request).await, Ok(Ok(Some(_)))).then_some(member)
        });
    join_all(asked).await.into_iter().flatten().collect()
}

/// Asks IncusOS to power `members` off. Returns a sentence for each member whose request failed.
pub async fn power_off(cluster: &Cluster, members: &[String]) -> Result<Vec<String>, Error> {
    let server = cluster.client.send(incus::server::get()).await?;
    let own = &server.environment.server_name;
    let ask = async |member: &String, request| {
        let error = Error::from(cluster.client.send::<()>(request).await.err()?);
        Some(format!(
            "Member {member} may still be on: {}.",
            error.describe()
        ))
    };
    // The member that we are connected to needs a quorum to forward a request. So power off all others at once, and
    // that member last.
    let others = members.iter().filter(|member| *member != own);
    let mut faults =
        join_all(others.map(|member| ask(member, os::power_off().target(member)))).await;
    if members.contains(own) {
        faults.push(ask(own, os::power_off()).await);
    }
    Ok(faults.into_iter().flatten().collect())
}
