//! Runs a rolling reboot, also called a round: reboots members one at a time. `domain_automation::reboot` makes the
//! decisions.

mod round;

use domain_automation::reboot::{OsUpdate, blocker, due_members, obstacles};
use domain_fleet::operation::{self, Operation};
use domain_fleet::store::entry::{Kind, RevisionName};
use domain_fleet::store::reboot::{Phase, RebootRecord};
use incus::os;
use round::Round;

use crate::clock;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::error::Error;
use crate::protection::moves::OnProgress;
use crate::snapshot::{self, Snapshot};
use crate::store::{run, series};

#[derive(Debug, thiserror::Error)]
pub enum RebootError {
    #[error("no member was rebooted, because not everything is healthy. {}. `homelabctl status` has the details", .0.join(". "))]
    Unhealthy(Vec<String>),
    #[error("no member was rebooted, because {}", .0.refusal())]
    Blocked(Operation),
    #[error("the rolling reboot has stopped, because {0}")]
    Failed(String),
    #[error(
        "the rolling reboot was cancelled. No further member reboots. If one was about to, moves wait until it is back, or for two minutes if it stays up. Without an agent, they wait up to 20 minutes"
    )]
    Cancelled,
    #[error("{}", .0.describe())]
    Cluster(#[from] Error),
}

/// Checks that a round may begin now.
pub fn check(cluster: &Cluster, snapshot: &Snapshot) -> Result<(), RebootError> {
    let view = snapshot.view(&cluster.project);
    if let Some(other) = blocker(&view, operation::Kind::RollingReboot) {
        return Err(RebootError::Blocked(other));
    }
    let obstacles = obstacles(&view);
    if obstacles.is_empty() {
        Ok(())
    } else {
        Err(RebootError::Unhealthy(obstacles))
    }
}

/// Reboots `members` in this order, for the CLI. If the process is killed, the agent continues.
pub async fn run(
    context: &Context,
    members: Vec<String>,
    on_progress: OnProgress<'_>,
) -> Result<(), RebootError> {
    let cluster = &context.cluster;
    let snapshot = snapshot::read(cluster).await?;
    check(cluster, &snapshot)?;
    let rebooting = async {
        let first = begin(context, &snapshot, members).await?;
        Box::pin(Round::new(context, on_progress).run(Some(first))).await
    };
    run::with_heartbeat(cluster, rebooting).await
}

/// Stores the record of a round for the members whose IncusOS has installed an update.
pub(crate) async fn begin_where_needed(context: &Context) -> Result<(), Error> {
    let snapshot = snapshot::read_basic(&context.cluster).await?;
    let mut updates = Vec::new();
    for member in snapshot.listing.machine_names() {
        let os = read_os(&context.cluster, &snapshot, &member).await?;
        updates.extend(os.map(|(_, update)| (member, update)));
    }
    let members = due_members(&updates);
    if members.is_empty() || snapshot.fleet.reboot.is_some() {
        return Ok(());
    }
    begin(context, &snapshot, members).await.map(drop)
}

/// Continues the round as the agent.
pub(crate) async fn take_over(context: &Context) -> Result<(), RebootError> {
    match Round::new(context, &crate::protection::moves::log)
        .run(None)
        .await
    {
        Err(RebootError::Cancelled) => Ok(()),
        result => result,
    }
}

/// Stores the first record of a round, and returns it with its name.
async fn begin(
    context: &Context,
    snapshot: &Snapshot,
    members: Vec<String>,
) -> Result<(RevisionName, RebootRecord), Error> {
    let is_scheduled = context.agent().is_some();
    let record = RebootRecord {
        members,
        phase: Phase::Checking,
        since: clock::now(),
        previous: None,
        agent_start: None,
        is_scheduled,
        by: context.author().name,
        run: (!is_scheduled).then(|| context.cluster.run_id.clone()),
        project: context.cluster.project.clone(),
        cancelled_at: None,
        unknown: Default::default(),
    };
    let mut name = series::latest(&snapshot.fleet, Kind::Reboot, RebootRecord::NAME);
    series::write(context, &mut name, &record).await?;
    Ok((name, record))
}

/// Reads a member's IncusOS environment and update state. Returns `None` if the member doesn't run IncusOS.
pub(crate) async fn read_os(
    cluster: &Cluster,
    snapshot: &Snapshot,
    member: &str,
) -> Result<Option<(os::Environment, OsUpdate)>, Error> {
    let Some(environment) = cluster
        .client
        .send(snapshot.aim(os::environment(), member))
        .await?
    else {
        return Ok(None);
    };
    let update = cluster
        .client
        .send(snapshot.aim(os::system("update"), member))
        .await?;
    let update = OsUpdate {
        running: environment.os_version.clone(),
        newest: environment.os_version_next.clone(),
        needs_reboot: update.is_some_and(|update| update["state"]["needs_reboot"] == true),
    };
    Ok(Some((environment, update)))
}
