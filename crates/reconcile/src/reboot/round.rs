//! The loop of a rolling reboot. Each iteration reads the stored record, so another process can take over at any time.

use core::time::Duration;

use domain_automation::reboot;
use domain_automation::reboot::{Next, Sighting, obstacles};
use domain_fleet::store::entry::{Kind, RevisionName};
use domain_fleet::store::history::{Author, EventKind, of_member};
use domain_fleet::store::reboot::{Claim, Phase, RebootRecord};
use domain_protection::moves::Request;
use incus::os;
use tokio::time::{Instant, sleep, timeout};

use super::{RebootError, read_os};
use crate::clock;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::protection::moves::{self, Activity, OnProgress};
use crate::snapshot::{self, Snapshot};
use crate::store::{history, series};
use crate::workload::unguarded;

const PAUSE: Duration = Duration::from_secs(2);
/// The timeout for a request to the rebooting member. Without it, the request would hang until Incus lists the member
/// as offline.
const ANSWER_TIME: Duration = Duration::from_secs(5);

pub(super) struct Round<'a> {
    context: &'a Context,
    on_progress: OnProgress<'a>,
    /// The record that this process last read or wrote, and its name.
    stored: Option<(RevisionName, RebootRecord)>,
    seen: Sighting,
    healthy_since: Option<Instant>,
    last_message: String,
}

impl<'a> Round<'a> {
    pub(super) fn new(context: &'a Context, on_progress: OnProgress<'a>) -> Self {
        Self {
            context,
            on_progress,
            stored: None,
            seen: Sighting::default(),
            healthy_since: None,
            last_message: String::new(),
        }
    }

    /// Runs the loop. `first` is the record with which this process began the round, so that Ctrl-C can end the round
    /// even before the first iteration.
    pub(super) async fn run(
        mut self,
        first: Option<(RevisionName, RebootRecord)>,
    ) -> Result<(), RebootError> {
        let mut read_at = Instant::now();
        while !self.context.deadline.is_expired() {
            match Box::pin(self.turn()).await {
                Ok(Some(result)) => return result,
                Ok(None) => read_at = Instant::now(),
                Err(error) if error.is_overtaken() && self.context.agent().is_some() => {
                    return Ok(());
                }
                // The member to which this process is connected may be the one that reboots.
                Err(error)
                    if (error.is_overtaken() || error.is_transient() || self.seen.is_requested)
                        && read_at.elapsed() < domain_fleet::store::reboot::PHASE_TIMEOUT =>
                {
                    self.seen.was_down |= self.seen.is_requested && !error.is_overtaken();
                    self.healthy_since = None;
                    sleep(PAUSE).await;
                }
                Err(error) => return Err(error.into()),
            }
        }
        if let (None, Some((mut name, record))) = (self.context.agent(), self.stored.or(first)) {
            match record
                .cancelled(clock::now())
                .filter(|_| self.seen.is_requested)
            {
                Some(rest) => series::write(self.context, &mut name, &rest).await?,
                None => series::end(self.context, &name).await?,
            }
        }
        Err(RebootError::Cancelled)
    }

    /// Runs one iteration. Returns the result of the round once this process has nothing more to do.
    async fn turn(&mut self) -> Result<Option<Result<(), RebootError>>, Error> {
        let cluster = &self.context.cluster;
        let snapshot = snapshot::read(cluster).await?;
        let Some((_, record)) = snapshot.fleet.reboot.clone() else {
            return Ok(Some(self.ended_elsewhere(&snapshot)));
        };
        let run = self
            .context
            .agent()
            .is_none()
            .then(|| cluster.run_id.clone());
        let before = self.stored.replace((
            series::latest(&snapshot.fleet, Kind::Reboot, RebootRecord::NAME),
            record.clone(),
        ));
        if before
            .as_ref()
            .is_some_and(|(_, before)| before.since != record.since)
        {
            (self.seen, self.healthy_since) = (Sighting::default(), None);
        }
        match record.claim(run.clone(), before.is_some(), snapshot.at) {
            Claim::Own => {}
            Claim::Take(next) => return self.store(&next).await.map(|()| None),
            Claim::Yield => return Ok(Some(Ok(()))),
        }
        self.look(&snapshot, &record).await;
        match reboot::next(&record, &snapshot.view(&cluster.project), &self.seen) {
            Next::Wait(awaited) => {
                self.say(awaited);
                sleep(PAUSE).await;
            }
            Next::Reboot(member) => match self.reboot(&snapshot, &member).await {
                Err(error) if !error.is_transient() && !error.is_overtaken() => {
                    let failed = Phase::Failed(format!(
                        "{member} has refused the reboot: {}",
                        error.describe()
                    ));
                    return self
                        .advance(&record, record.in_phase(failed, clock::now()))
                        .await;
                }
                result => result?,
            },
            Next::Move(request) => {
                let phase = self.move_unit(&request).await?;
                return self
                    .advance(&record, record.in_phase(phase, clock::now()))
                    .await;
            }
            Next::Store(next) => return self.advance(&record, next).await,
            Next::End => {
                if let Some((name, _)) = &self.stored {
                    series::end(self.context, name).await?;
                }
                return Ok(Some(match record.phase {
                    Phase::Failed(error) if run.is_some() => Err(RebootError::Failed(error)),
                    _ => Ok(()),
                }));
            }
        }
        Ok(None)
    }

    /// Returns the result of a round whose record is gone. The agent may have ended it while this process was
    /// disconnected.
    fn ended_elsewhere(&self, snapshot: &Snapshot) -> Result<(), RebootError> {
        let (Some((_, last)), None) = (&self.stored, self.context.agent()) else {
            return Ok(());
        };
        match (&last.phase, last.unconfirmed(&snapshot.fleet)) {
            (Phase::Failed(error), _) => Err(RebootError::Failed(error.clone())),
            (_, left) if left.is_empty() => Ok(()),
            (_, left) => Err(RebootError::Failed(format!(
                "another process has ended it. `homelabctl history` shows no reboot of {}",
                left.join(", ")
            ))),
        }
    }

    /// Moves a unit to its standby. Returns the round's next phase.
    async fn move_unit(&mut self, request: &Request) -> Result<Phase, Error> {
        let Request { unit, to, .. } = request;
        self.say(format!("Moving {unit} to its standby {to}"));
        match Box::pin(moves::run(self.context, request, self.on_progress)).await {
            Err(error) if error.is_transient() || error.is_overtaken() => Err(error),
            Err(error) if !self.context.deadline.is_expired() => Ok(Phase::Failed(format!(
                "{unit} could not move to {to}: {}",
                error.describe()
            ))),
            _ => Ok(Phase::Checking),
        }
    }

    async fn look(&mut self, snapshot: &Snapshot, record: &RebootRecord) {
        let cluster = &self.context.cluster;
        let is_healthy = obstacles(&snapshot.view(&cluster.project)).is_empty();
        self.healthy_since = is_healthy.then(|| self.healthy_since.unwrap_or_else(Instant::now));
        self.seen.healthy_for = self
            .healthy_since
            .map(|since| since.elapsed())
            .unwrap_or_default();
        if let (Phase::Rebooting, Some(member)) = (&record.phase, record.members.first()) {
            let ask = async {
                cluster
                    .client
                    .send(snapshot.aim(incus::server::get(), member))
                    .await?;
                read_os(cluster, snapshot, member).await
            };
            let is_offline = snapshot.listing.outages.contains_key(member);
            let answer = timeout(ANSWER_TIME, ask)
                .await
                .ok()
                .and_then(Result::ok)
                .filter(|_| !is_offline);
            self.seen.answers = answer.is_some();
            self.seen.was_down |= answer.is_none();
            let (environment, update) = answer.flatten().unwrap_or_default();
            self.seen.uptime = environment.uptime.map(Duration::from_secs);
            self.seen.update = update;
        }
    }

    async fn reboot(&mut self, snapshot: &Snapshot, member: &str) -> Result<(), Error> {
        let (cluster, Some((name, _))) = (&self.context.cluster, self.stored.clone()) else {
            return Ok(());
        };
        self.say(format!("Moving the addresses of apps off {member}"));
        crate::service::hand_over(
            cluster,
            snapshot.listing.standalone.is_none().then_some(member),
            None,
        )
        .await;
        let fence = Fence::new(self.context).with_series(&name);
        Box::pin(unguarded::restart_all(&fence, member)).await?;
        if cluster
            .client
            .send(snapshot.aim(os::environment(), member))
            .await?
            .is_some()
        {
            self.say(format!("Rebooting {member}"));
            fence.send(snapshot.aim(os::reboot(), member)).await?;
        } else {
            self.say(format!("Member {member} doesn't run IncusOS. Reboot it now, for example with `systemctl reboot`"));
        }
        self.seen.is_requested = true;
        Ok(())
    }

    /// Stores the next record, and adds what has happened to the history.
    async fn advance(
        &mut self,
        before: &RebootRecord,
        next: RebootRecord,
    ) -> Result<Option<Result<(), RebootError>>, Error> {
        self.store(&next).await?;
        (self.seen, self.healthy_since) = (Sighting::default(), None);
        let author = Author {
            name: next.by.clone(),
            at: clock::now(),
        };
        if let Some(member) = next
            .previous
            .as_ref()
            .filter(|_| next.previous != before.previous)
        {
            let reason = if next.is_scheduled {
                "IncusOS has installed an update"
            } else {
                "`homelabctl reboot`"
            };
            history::add(
                &self.context.cluster,
                author
                    .event(EventKind::Reboot, of_member(member), "has rebooted")
                    .because(reason),
            )
            .await;
        }
        let Phase::Failed(error) = &next.phase else {
            return Ok(None);
        };
        history::add(
            &self.context.cluster,
            author
                .event(EventKind::Reboot, "the rolling reboot", "has stopped")
                .because(error),
        )
        .await;
        // The agent keeps the record, so that the status shows the failure. The CLI deletes it in its next iteration.
        Ok(self
            .context
            .agent()
            .map(|_| Err(RebootError::Failed(error.clone()))))
    }

    async fn store(&mut self, next: &RebootRecord) -> Result<(), Error> {
        if let Some((name, record)) = &mut self.stored {
            series::write(self.context, name, next).await?;
            record.clone_from(next);
        }
        Ok(())
    }

    fn say(&mut self, message: String) {
        if self.last_message != message {
            (self.on_progress)(Activity::new(&message));
            self.last_message = message;
        }
    }
}
