//! The phases of a move that unlock the entries, and roll the apps out on the member that has the live data.

use core::time::Duration;

use domain_fleet::moves::MoveRecord;
use domain_fleet::moves::lock::Starter;
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_workloads::rollout::policy::Scope;
use futures_util::FutureExt as _;
use futures_util::future::{join, join_all};
use tracing::Instrument as _;

use super::mover::Mover;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::context::start_gate::StartGate;
use crate::error::{Error, StoreError};
use crate::observe::facts;
use crate::protection::moves::RolloutError;
use crate::rollout::resume::resume_with_known_facts;
use crate::sequencer::Sequencer;
use crate::{needs, store};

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

    /// Creates the workloads of all apps together, and starts each one once the apps that it needs are up.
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
        let start = |index: usize| async move {
            let (app, start_gate) = (&apps[index], &StartGate::closed());
            let context = &Context {
                start_gate: start_gate.clone(),
                ..self.context.clone()
            };
            let ordering = sequencer.run(app, async {
                // A need in another unit may be failing over at the same time.
                if self.record.abandons() && starter != Starter::Agent {
                    needs::until_ready(context, &fleet.app(app), apps).await;
                }
                start_gate.open();
                start_gate.until_up().await;
            });
            let rollout = async {
                let result = Box::pin(self.take_over_app(context, app, starter)).await;
                start_gate.report_up();
                result
            };
            join(ordering, rollout).await.1
        };
        join_all((0..apps.len()).map(start))
            .await
            .into_iter()
            .collect()
    }

    /// Starts an app, with retries. If the user has taken over the move, the previous process may still be rolling the
    /// app out, and may write a rollout record first. That process stops at the first write that it loses, so the new
    /// owner retries.
    async fn take_over_app(
        &self,
        context: &Context,
        app: &str,
        starter: Starter,
    ) -> Result<(), Error> {
        for _ in 1..ATTEMPTS {
            match Box::pin(self.start_app(context, app, starter)).await {
                Err(Error::Store(StoreError::RecordTaken { .. }))
                    if self.context.agent().is_none() =>
                {
                    self.fence().check_now().await?;
                }
                result => return result,
            }
        }
        Box::pin(self.start_app(context, app, starter)).await
    }

    async fn start_app(&self, context: &Context, app: &str, starter: Starter) -> Result<(), Error> {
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
        resume_with_known_facts(context, app, &record, Scope::Declared)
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
}
