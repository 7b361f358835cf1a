//! The state machine of a move of data. Each iteration stores the move's record, does the work of the current phase,
//! and lets `domain` choose the next phase.

use core::time::Duration;

use domain_fleet::data::standby::loan::StandbyLoan;
use domain_fleet::moves::{MoveRecord, Next, Outcome, Phase};
use domain_fleet::site::Site;
use domain_fleet::store::entry::{Kind, RevisionName};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::{Activity, OnProgress, observe};
use crate::clock;
use crate::context::Context;
use crate::context::deadline::Deadline;
use crate::context::fence::Fence;
use crate::error::{Error, RolloutError};
use crate::store::{Fleet, history, series};

/// The timeout of a phase that restarts stopped apps. Neither Ctrl-C nor the caller's deadline interrupts such a phase.
const START_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// A phase reuses the previous phase's last read of the cluster, unless that is older than this.
const MAX_SITE_AGE: Duration = Duration::from_secs(2);

pub(super) struct Mover<'a> {
    pub(super) context: Context,
    pub(super) record: MoveRecord,
    /// The standby's copies, if the move has borrowed them: it then refreshes those instead of copies of its own.
    pub(super) loan: Option<StandbyLoan>,
    /// The cluster state that the previous phase has validated at its end.
    pub(super) checked: Option<Site>,
    latest: RevisionName,
    is_stopped: bool,
    pub(super) on_progress: OnProgress<'a>,
}

impl<'a> Mover<'a> {
    /// Creates a mover that stores `record` as the successor of the unit's latest record in `fleet`.
    pub(super) fn new(
        context: &Context,
        record: MoveRecord,
        fleet: &Fleet,
        on_progress: OnProgress<'a>,
    ) -> Self {
        let latest = series::latest(fleet, Kind::Move, &record.unit.key());
        Self {
            context: context.clone(),
            is_stopped: record
                .unit
                .apps(fleet)
                .iter()
                .all(|app| fleet.apps[app].must_stay_off()),
            record,
            loan: None,
            checked: None,
            latest,
            on_progress,
        }
    }

    #[tracing::instrument(name = "move", level = "error", skip_all, fields(of = %self.record.unit))]
    pub(super) async fn run(&mut self) -> Result<(), Error> {
        let deadline = self.context.deadline.clone();
        loop {
            self.store().await?;
            (self.on_progress)(Activity {
                text: &self.activity(),
                phase: Some(self.record.phase),
            });
            let began = Instant::now();
            self.context.deadline = match self.record.phase {
                Phase::Copying | Phase::Switching if self.record.error.is_none() => {
                    deadline.clone()
                }
                _ => Deadline::new(Default::default(), START_TIMEOUT),
            };
            let outcome = match self.work().await {
                Ok(()) => Outcome::Done(began.elapsed()),
                Err(error) => {
                    // Stop here if another process has taken over the move.
                    self.fence().check_now().await?;
                    self.with_advice_on_space(outcome_of(&error)).await
                }
            };
            let phase = self.record.phase;
            let next = self.record.advance(outcome, clock::unique());
            if phase != Phase::CleaningUp && self.record.phase == Phase::CleaningUp {
                if self.record.abandons() {
                    self.context.count_recovery(self.record.error.is_none());
                }
                history::add(
                    &self.context.cluster,
                    self.record.event(clock::now(), clock::rfc3339),
                )
                .await;
            }
            match next {
                Next::Continue => continue,
                Next::Pause => {
                    if self.record.abandons() && self.record.phase != Phase::CleaningUp {
                        self.context.count_recovery(false);
                    }
                    self.store().await?;
                }
                Next::End => series::end(&self.context, &self.latest).await?,
            }
            return self.result();
        }
    }

    /// Incus doesn't know the size of each volume, so a pool can fill up although the plan has found room.
    async fn with_advice_on_space(&self, mut outcome: Outcome) -> Outcome {
        if let Outcome::Failed(text) | Outcome::Blocked(text) = &mut outcome
            && text.to_lowercase().contains("no space left")
        {
            let (cluster, member) = (&self.context.cluster, &self.record.copy.to);
            *text = crate::protection::collector::with_advice(cluster, member, text).await;
        }
        outcome
    }

    fn activity(&self) -> String {
        match self.record.phase {
            Phase::Starting if self.is_stopped => {
                format!("Preparing {} for its next start", self.record.unit)
            }
            _ => self.record.activity(),
        }
    }

    /// Not `async`: a debug build would keep the futures of all phases on the stack during a rollout, and overflow it.
    fn work(&mut self) -> BoxFuture<'_, Result<(), Error>> {
        let deadline = self.context.deadline.clone();
        let name = self.record.unit.name().to_owned();
        let is_fresh = |site: &Site| clock::now().since(site.now) < MAX_SITE_AGE;
        let checked = self.checked.take().filter(is_fresh);
        let (doing, work) = match self.record.phase {
            Phase::Copying => ("being copied", self.copy().boxed()),
            Phase::Switching => ("being copied", self.switch().boxed()),
            Phase::Committed => return self.activate(checked).boxed(),
            Phase::Starting | Phase::RollingBack => return self.start(checked).boxed(),
            Phase::CleaningUp => ("being cleaned up", self.clean_up().boxed()),
        };
        async move { deadline.wait_for(&name, doing, work).await? }.boxed()
    }

    pub(super) async fn store(&mut self) -> Result<(), Error> {
        series::write(&self.context, &mut self.latest, &self.record).await
    }

    /// Continues with `record`, but only once it is stored.
    pub(super) async fn replace_record(&mut self, record: MoveRecord) -> Result<(), Error> {
        series::write(&self.context, &mut self.latest, &record).await?;
        self.record = record;
        Ok(())
    }

    fn result(&self) -> Result<(), Error> {
        let MoveRecord {
            unit,
            error,
            obstacle,
            ..
        } = &self.record;
        let unit = unit.to_string();
        match (error, obstacle) {
            (_, Some(obstacle)) if self.record.owns_apps() => Err(RolloutError::MovePaused {
                noun: self.record.noun(),
                unit,
                obstacle: obstacle.clone(),
            }
            .into()),
            (Some(error), _) if self.record.restore.is_some() => Err(RolloutError::RestoreFailed {
                noun: self.record.noun(),
                unit,
                error: error.clone(),
            }
            .into()),
            (Some(error), _) => Err(RolloutError::MoveFailed {
                unit,
                error: error.clone(),
            }
            .into()),
            (None, _) => Ok(()),
        }
    }

    /// Whether this process has stored a record since `fleet` was read.
    pub(super) fn has_claimed(&self, fleet: &Fleet) -> bool {
        self.latest != series::latest(fleet, Kind::Move, &self.latest.name)
    }

    pub(super) fn fence(&self) -> Fence<'_> {
        Fence::new(&self.context).with_series(&self.latest)
    }

    pub(super) async fn site_unless(&self, known: Option<Site>) -> Result<Site, Error> {
        match known {
            Some(site) => Ok(site),
            None => self.site().await,
        }
    }

    pub(super) async fn site(&self) -> Result<Site, Error> {
        observe::site(&self.context.cluster, &self.record.unit).await
    }
}

fn outcome_of(error: &Error) -> Outcome {
    match error {
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) => {
            Outcome::Failed(format!("{}: {}", failure.candidate, failure.record.error))
        }
        Error::Stopped { .. } => Outcome::Failed("it was stopped".to_owned()),
        Error::Rollout(RolloutError::MoveLost(reason)) => Outcome::Lost(reason.clone()),
        Error::Rollout(
            RolloutError::NoMember { .. }
            | RolloutError::MoveWaits { .. }
            | RolloutError::MoveStranded(_)
            | RolloutError::Irreplaceable { .. },
        )
        | Error::TimedOut { .. } => Outcome::Blocked(error.describe()),
        _ if error.is_transient() || error.is_overtaken() => Outcome::Blocked(error.describe()),
        _ => Outcome::Failed(error.describe()),
    }
}
