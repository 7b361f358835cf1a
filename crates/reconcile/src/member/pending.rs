//! The agent's task for a member with `wait = false`, whose join the apply has left to the agent. It waits for the
//! machine, joins it, and records the progress.

use core::time::Duration;

use domain_automation::agent::tasks::PendingJoin;
use domain_fleet::member::MemberSpec;
use domain_fleet::store::history::{EventKind, of_member};
use domain_fleet::store::join::{JoinRecord, WAITING_FOR_HOST};
use domain_machines::member::decision::{Decision, Refusal, Waiting};
use tokio::time::{Instant, sleep};

use super::Attempts;
use super::Changes;
use super::Publication;
use super::pass::{self, PassOutcome};
use super::search;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::store::{history, note};
use crate::{clock, joiner};

/// The pause between two connections to a machine that doesn't answer.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after a refusal, and while a machine needs an update. Also the interval between full passes for an
/// unreachable machine.
const SLOW_INTERVAL: Duration = Duration::from_secs(30);
const SEARCH_INTERVAL: Duration = Duration::from_secs(60);

struct Job<'a> {
    context: Context,
    join: &'a PendingJoin,
    spec: MemberSpec,
    /// The stored record.
    record: Option<JoinRecord>,
    searched_at: Option<Instant>,
}

/// Runs until the machine has joined or the task is cancelled. Errors are written to the join record, and retried.
#[tracing::instrument(name = "member", level = "error", skip_all, fields(name = %join.member))]
pub(crate) async fn run(
    context: &Context,
    changes: &Changes,
    join: &PendingJoin,
) -> Result<(), Error> {
    let (Ok(Some(identity)), Some(spec)) = (
        joiner::identity(&join.settings),
        join.entry.pending_spec(&join.member),
    ) else {
        tracing::warn!("this agent can't read the member's declaration or the joiner key");
        return Ok(());
    };
    let context = context.with_cluster(context.cluster.with_identity(identity));
    let mut job = Job {
        context,
        join,
        spec,
        record: join.record.clone(),
        searched_at: None,
    };
    let stop = job.context.deadline.stop.clone();
    stop.run_until_cancelled(job.until_joined(changes))
        .await
        .unwrap_or(Ok(()))
}

impl Job<'_> {
    async fn until_joined(&mut self, changes: &Changes) -> Result<(), Error> {
        let mut publication = Publication::published(&self.spec, &self.join.entry);
        let mut attempts = Attempts::announcing();
        loop {
            let spec = self.spec.clone().found_at(self.record.as_ref());

            let outcome = Box::pin(pass::pass(
                &self.context,
                &spec,
                &mut publication,
                changes,
                &mut attempts,
            ))
            .await;
            match outcome {
                Ok(PassOutcome::Settled { .. }) => return self.finish(&publication, &spec).await,
                Ok(PassOutcome::Next(step)) => {
                    self.show(
                        Decision::Do(step.clone()).keyword(),
                        format!("the next step is to {step}"),
                    )
                    .await?
                }
                Ok(PassOutcome::Waiting(waiting)) => {
                    self.show(waiting.keyword(), waiting.to_string()).await?;
                    match waiting {
                        Waiting::Host(_) => self.wait_for_host(&spec).await?,
                        Waiting::Version { .. }
                        | Waiting::VersionRefused(_)
                        | Waiting::Blocked { .. } => sleep(SLOW_INTERVAL).await,
                        _ => sleep(pass::PAUSE).await,
                    }
                }
                Ok(PassOutcome::Refused(refusal)) => {
                    self.show(
                        Decision::Refuse(refusal.clone()).keyword(),
                        refusal.to_string(),
                    )
                    .await?;
                    if matches!(refusal, Refusal::TooManyFailedJoins { .. }) {
                        // End the task, so that its backoff delays the next attempts.
                        return Ok(());
                    }
                    sleep(SLOW_INTERVAL).await;
                }
                Err(error) => {
                    if !error.is_overtaken() {
                        self.show("disturbed", error.describe()).await?;
                    }
                    return Err(error);
                }
            }
        }
    }

    /// Returns when the machine may have appeared, or after [`SLOW_INTERVAL`].
    async fn wait_for_host(&mut self, spec: &MemberSpec) -> Result<(), Error> {
        let began = Instant::now();
        while began.elapsed() < SLOW_INTERVAL {
            sleep(PROBE_INTERVAL).await;
            if search::listens(&spec.address).await {
                return Ok(());
            }
        }
        let is_rested = self
            .searched_at
            .is_none_or(|at| at.elapsed() >= SEARCH_INTERVAL);
        let may_search = |record: &JoinRecord| {
            self.join.settings.discover && is_rested && record.is_search_due(clock::now())
        };
        let Some(record) = self.record.clone().filter(may_search) else {
            return Ok(());
        };
        let found = search::find(&self.context.cluster, &self.spec).await?;
        self.searched_at = Some(Instant::now());
        // Keep an earlier result, because a machine that has begun to join is not found again.
        let found = found.or(record.found);
        self.store(JoinRecord { found, ..record }).await
    }

    async fn show(&mut self, state: &str, why: String) -> Result<(), Error> {
        let before = self.record.as_ref();
        let same = before.filter(|record| record.state == state);
        // Don't rewrite the record, because the error for an unreachable machine alternates between a timeout and a
        // missing route.
        if same.is_some() && state == WAITING_FOR_HOST {
            return Ok(());
        }
        let record = JoinRecord {
            state: state.to_owned(),
            why,
            since: same.map_or_else(clock::now, |record| record.since),
            declared: self.spec.address.to_string(),
            found: before.and_then(|record| record.found),
            unknown: before
                .map(|record| record.unknown.clone())
                .unwrap_or_default(),
        };
        if same.is_none() && record.is_refusal() {
            let event = self.context.author().event(
                EventKind::Failure,
                format!("the join of {}", self.spec.name),
                format!("is {state}"),
            );
            history::add(&self.context.cluster, event.because(&record.why)).await;
        }
        self.store(record).await
    }

    async fn store(&mut self, record: JoinRecord) -> Result<(), Error> {
        if self.record.as_ref() != Some(&record) {
            tracing::info!("{}: {}", record.state, record.why);
            Fence::new(&self.context).check_role().await?;
            note::write(&self.context.cluster, self.spec.name.as_str(), &record).await?;
            self.record = Some(record);
        }
        Ok(())
    }

    async fn finish(&mut self, publication: &Publication, spec: &MemberSpec) -> Result<(), Error> {
        let text = format!("has joined at {}", spec.address);
        if self
            .record
            .as_ref()
            .is_none_or(|record| record.state != "joined")
        {
            history::add(
                &self.context.cluster,
                self.context
                    .author()
                    .event(EventKind::Join, of_member(&spec.name), &text),
            )
            .await;
        }
        self.show("joined", format!("the machine {text}")).await?;
        let declaration = self
            .join
            .entry
            .resume_info
            .as_ref()
            .map(|info| info.declaration.parse());
        publication.finish(&self.context.cluster, declaration).await
    }
}
