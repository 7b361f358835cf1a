//! Proves, before an automatic failover, that the old member's network lease has ended, so that the member no longer
//! passes the unit's packets.

use core::time::Duration;

use domain_fleet::data::point::Point;
use domain_fleet::site::Site;
use domain_fleet::store::Fleet;
use domain_fleet::store::network_lease::HolderRecord;
use domain_fleet::unit::Unit;
use domain_protection::network_lease::{fence, outlook};
use tokio::sync::{mpsc, oneshot};

use crate::context::Context;
use crate::error::Error;
use crate::{clock, store};

/// Asks the agent to poll the voters of `record` on the LAN. Voters are the agents that renew the lease.
#[derive(Debug)]
pub struct PollRequest {
    pub record: HolderRecord,
    pub fence: Option<u64>,
    /// Receives the shortest silence, which is the time since a voter last granted a renewal. The agent drops this
    /// sender if the poll proves nothing.
    pub silence: oneshot::Sender<Duration>,
}

pub type Polls = mpsc::Sender<PollRequest>;

/// Fails unless the voters have stopped renewing the lease, and the failover to `copy` loses no more than `max_loss`.
pub(crate) async fn poll(
    context: &Context,
    (fleet, unit): (&Fleet, &Unit),
    (record, fence): (&HolderRecord, Option<u64>),
    copy: &Point,
) -> Result<(), Error> {
    let standby = fleet
        .standby(unit)
        .filter(|_| fleet.has_auto_failover(unit));
    let (Some(agent), Some(standby)) = (context.agent(), standby) else {
        return Err(Error::refused(format!("the failover of {unit} is manual")));
    };
    let (sender, silence) = oneshot::channel();
    let request = PollRequest {
        record: record.clone(),
        fence,
        silence: sender,
    };
    let _ = agent.polls.send(request).await;
    let silence = silence.await.ok();
    agent
        .outcomes
        .send_modify(|all| all.fence_probes.count(silence.is_some()));
    let age = clock::now().since(copy.at);
    fence::check_proof(&record.member, silence, age, standby.max_loss())
        .map(drop)
        .map_err(Error::refused)
}

/// Ends the lease of `member` permanently. `site` must have been read after the entries were locked, so that it lists
/// every workload that can still start.
pub(crate) async fn end_lease(
    context: &Context,
    (site, unit): (&Site, &Unit),
    member: &str,
    copy: &Point,
) -> Result<(), Error> {
    let (epoch, record) = site.fleet.holders.get(unit).cloned().unzip();
    let workloads = site
        .apps
        .iter()
        .flat_map(|(_, observation)| &observation.workloads);
    let names = workloads
        .filter(|one| one.member.as_deref() == Some(member))
        .map(|one| one.name.as_str())
        .chain(site.fleet.started_jobs(unit, member));
    let record = outlook::check_armed(record.as_ref(), member, names).map_err(Error::refused)?;
    // Write a new record even if the current one is already fenced, because a new record makes any late write by the
    // lease holder fail.
    let (epoch, record) = (epoch.unwrap_or_default() + 1, record.to_fence());
    store::holder::write(&context.cluster, unit, epoch, &record).await?;
    poll(context, (&site.fleet, unit), (&record, Some(epoch)), copy).await
}
