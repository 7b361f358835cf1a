//! The phases of a move that unlock the entries, and roll the apps out on the member that has the live data.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_fleet::moves::MoveRecord;
use domain_fleet::moves::lock::Starter;
use domain_fleet::observation::Status;
use domain_fleet::site::Site;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::unit::Unit;
use domain_workloads::rollout::PROBE_INTERVAL;
use domain_workloads::rollout::policy::Scope;
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use tokio::time::sleep;
use tracing::Instrument as _;

use super::mover::Mover;
use crate::context::retry::retry_transient;
use crate::error::{Error, StoreError};
use crate::observe::facts;
use crate::protection::moves::RolloutError;
use crate::rollout::resume::resume_with_known_facts;
use crate::sequencer::Sequencer;
use crate::{needs, observe, store};

/// The maximum age of the cached pools, networks and profiles that the rollouts of a move use.
const MAX_FACTS_AGE: Duration = Duration::from_secs(10);

/// How many times an apply or the CLI tries to roll out an app while another process is writing the app's records.
const ATTEMPTS: usize = 10;

impl Mover<'_> {
    /// Starts the apps. Pauses the move if they have lost their volumes, before or during the start.
    pub(super) async fn start(&self, checked: Option<Site>) -> Result<(), Error> {
        let site = self.with_data(self.site_unless(checked).await?)?;
        let started = self.start_apps(&site).await;
        self.site_with_data().await?;
        started.and_then(|()| {
            self.record
                .check_home(&site.members)
                .map_err(Error::refused)
        })
    }

    /// Reads the unit's state, and fails if only the old volumes still have the data.
    pub(super) async fn site_with_data(&self) -> Result<Site, Error> {
        self.with_data(self.site().await?)
    }

    fn with_data(&self, site: Site) -> Result<Site, Error> {
        self.record
            .check_not_stranded(&site)
            .map_err(RolloutError::MoveStranded)?;
        Ok(site)
    }

    /// Starts each app once the apps that it needs are healthy.
    async fn start_apps(&self, site: &Site) -> Result<(), Error> {
        let (cluster, fleet) = (&self.context.cluster, &site.fleet);
        let starter = self.record.starter(site);
        if let Unit::Stack(name) = &self.record.unit
            && let Some(entry) = fleet.stack(name).filter(|entry| entry.is_locked())
        {
            self.fence().check_now().await?;
            store::publish(cluster, name, &entry.settled_on(self.record.home())).await?;
        }
        // The units of one failover share these facts. After an error, each rollout reads them again.
        facts::refresh(cluster, MAX_FACTS_AGE).await;
        let order = &fleet.start_order([&self.record.unit]);
        let (sequencer, apps) = (
            &Sequencer::new(order),
            &Vec::from_iter(order.items().cloned()),
        );
        let start = |index: usize| {
            let app = &apps[index];
            sequencer.run(app, async move {
                // A need in another unit may be failing over at the same time.
                if self.record.abandons() && starter != Starter::Agent {
                    needs::until_ready(&self.context, &fleet.app(app), apps).await;
                }
                let mut rollout = Box::pin(self.take_over_app(app, starter));
                tokio::select! {
                    biased;
                    result = &mut rollout => result,
                    () = self.until_healthy(app), if order.is_awaited(app) => {
                        sequencer.end(app, true);
                        rollout.await
                    }
                }
            })
        };
        join_all((0..apps.len()).map(start))
            .await
            .into_iter()
            .collect()
    }

    /// Starts an app, with retries. If the user has taken over the move, the previous process may still be rolling the
    /// app out, and may write a rollout record first. That process stops at the first write that it loses, so the new
    /// owner retries.
    async fn take_over_app(&self, app: &str, starter: Starter) -> Result<(), Error> {
        for _ in 1..ATTEMPTS {
            match Box::pin(self.start_app(app, starter)).await {
                Err(Error::Store(StoreError::RecordTaken { .. }))
                    if self.context.agent().is_none() =>
                {
                    self.fence().check_now().await?;
                }
                result => return result,
            }
        }
        Box::pin(self.start_app(app, starter)).await
    }

    async fn start_app(&self, app: &str, starter: Starter) -> Result<(), Error> {
        let cluster = &self.context.cluster;
        let mut record = retry_transient(|| store::read_fleet(cluster))
            .await?
            .app(app);
        if let Some(entry) = record.entry.as_mut().filter(|entry| entry.is_locked()) {
            *entry = self.record.unlocked(app, entry, starter);
            self.fence().check_now().await?;
            store::publish(cluster, app, entry).await?;
        } else if !MoveRecord::must_roll_out(&record) {
            return Ok(());
        }
        if starter == Starter::Agent {
            return Ok(());
        }
        resume_with_known_facts(&self.context, app, &record, Scope::Declared)
            .instrument(tracing::error_span!("app", name = %app))
            .boxed()
            .await?;
        // The agent skips a workload on a member that doesn't answer, and reports no error.
        if MoveRecord::must_roll_out(
            &retry_transient(|| store::read_fleet(cluster))
                .await?
                .app(app),
        ) {
            return Err(RolloutError::MoveWaits {
                app: app.to_owned(),
                member: self.record.home().to_owned(),
            }
            .into());
        }
        Ok(())
    }

    /// Waits until a workload of `app` on the member with the live data has passed a health check, or keeps exiting. A
    /// workload that keeps exiting may depend on an app that starts after it.
    async fn until_healthy(&self, app: &str) {
        let mut starts = BTreeSet::new();
        let mut pause = PROBE_INTERVAL;
        // An old workload and the first start account for two start times. A third means that the workload has
        // restarted.
        while starts.len() <= 2 {
            sleep(pause).await;
            pause = PROBE_INTERVAL;
            let Ok(listing) = observe::list(&self.context.cluster).await else {
                continue;
            };
            let mut workloads = listing.of_app(app, &RolloutRecord::default()).workloads;
            workloads.retain(|one| {
                one.ever_started && one.member.as_deref() == Some(self.record.home())
            });
            if workloads
                .iter()
                .any(|one| one.status == Status::Running && one.healthy_since.is_some())
            {
                return;
            }
            // Poll faster once it runs, because the next app is waiting and the health check has its own interval already.
            pause = needs::poll_interval(listing.latency);
            if workloads.iter().all(|one| one.status != Status::Running) {
                pause = pause.max(PROBE_INTERVAL);
            }
            starts.extend(workloads.into_iter().map(|one| one.started_at));
        }
    }
}
