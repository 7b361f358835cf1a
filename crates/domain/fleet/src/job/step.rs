//! Decides the next step for a process that monitors a job's run, which need not be the process that started it. Also
//! finds the containers that earlier runs have left behind.

use core::time::Duration;

use domain_spec::app::oci::exit::{self, ExitCode};

use super::exec::Progress;
use super::record::{Outcome, Run, Stage, Trigger};
use crate::observation::{MemberStatus, Observation, Status, Workload};
use crate::store::fence;
use crate::store::rollout_record::truncate_error;
use crate::unit::Unit;
use crate::view::{self, FleetView};

/// How long a request to start a run may be in flight.
const START_TIME: Duration = Duration::from_secs(60);

/// How long the list of instances may lag behind the record.
const LIST_LAG: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Wait,
    /// Store this outcome.
    End(Outcome),
    /// Stop the run, save its output, delete its container, and store [`RunRecord::finished`](super::RunRecord::finished).
    CleanUp,
}

/// What the process that monitors a run knows besides the fleet.
#[derive(Debug, Clone, Default)]
pub struct Follower {
    /// How long the process has monitored the run.
    pub elapsed: Duration,
    /// How long the status of the run's instance has been the same.
    pub unchanged_for: Duration,
    /// Whether the process is the agent. Only the agent uses its clock to compute the age of a run that another process
    /// started.
    pub is_agent: bool,
    /// What the log of a stopped container or the output of a command says.
    pub progress: Progress,
}

impl Run {
    fn observation<'a>(&self, view: &'a FleetView<'_>, job: &str) -> Option<&'a Observation> {
        match &self.exec {
            Some((app, _)) => view.apps.get(app.as_str()),
            None => view.jobs.get(job),
        }
    }

    /// Returns the run's container, or the workload of its command.
    pub fn workload<'a>(&self, view: &'a FleetView<'_>, job: &str) -> Option<&'a Workload> {
        let workload = self.observation(view, job)?.workload(&self.instance);
        workload.filter(|one| one.status.is_reachable())
    }

    /// Returns the member of the run if it is offline.
    pub fn offline_member<'a>(&'a self, view: &FleetView<'_>) -> Option<&'a str> {
        let member = self.member.as_deref();
        member.filter(|member| view::is_offline(view, member))
    }

    /// Returns the run after `homelabctl stop`, or why it can't be stopped.
    pub fn cancelled(&self, view: &FleetView<'_>) -> Result<Self, String> {
        if let Some(member) = self.offline_member(view) {
            return Err(format!(
                "its member {member} is offline. If it is off, run `homelabctl fence-confirm {member}`"
            ));
        }
        let outcome = self.outcome().cloned().unwrap_or(Outcome::Cancelled);
        Ok(Self {
            stage: Stage::Ended(outcome, self.ended_at().unwrap_or(view.now)),
            ..self.clone()
        })
    }

    pub fn next_step(&self, view: &FleetView<'_>, job: &str, follower: &Follower) -> Step {
        let is_destroyed = !view.fleet.has_job(job);
        match self.stage {
            Stage::Ended(..) => return Step::CleanUp,
            // Abandoning is safe: only the process that began the run starts it, and only after it has stored the next
            // stage.
            Stage::Preparing | Stage::Guarding => return Step::End(Outcome::Abandoned),
            Stage::Running => {}
        }
        let lost = |reason: String| Step::End(Outcome::Lost(reason));
        if let Some(member) = self.offline_member(view) {
            // An offline member may only have lost its network, and still be running the job.
            return if is_destroyed || self.is_cut_off(view, member) {
                lost(format!("member {member} has failed"))
            } else {
                Step::Wait
            };
        }
        let Some(workload) = self.workload(view, job) else {
            return if follower.unchanged_for < LIST_LAG || self.is_silent(view, job) {
                Step::Wait
            } else {
                lost(format!("{} is gone", self.instance))
            };
        };
        // Ignore the log of a container that has never started: it belongs to an earlier container of the same name.
        if self.exec.is_some() || workload.ever_started {
            match &follower.progress {
                Progress::Exited(code) => return Step::End(Outcome::Exited(*code)),
                Progress::NotStarted(reason) => {
                    return Step::End(Outcome::NotStarted(reason.clone()));
                }
                Progress::Unknown | Progress::Begun => {}
            }
        }
        let is_off = matches!(workload.status, Status::Stopped | Status::Evacuated);
        let (has_started, is_interrupted) = match &self.exec {
            Some((_, start)) => (
                follower.progress != Progress::Unknown,
                is_off || workload.started_at != *start,
            ),
            None => (workload.ever_started, is_off),
        };
        let age = self.started_at.filter(|_| follower.is_agent);
        let age = age.map_or(Duration::ZERO, |at| view.now.since(at));
        match (has_started, is_interrupted) {
            (false, _) if follower.elapsed < START_TIME => Step::Wait,
            // The command may still have run, because its output may have been deleted.
            (false, _) if self.exec.is_some() => lost("its start was interrupted".to_owned()),
            (false, _) => Step::End(Outcome::Abandoned),
            // Incus lists a container as stopped while it starts.
            (true, true) if self.exec.is_none() && follower.unchanged_for < START_TIME => {
                Step::Wait
            }
            (true, true) => lost(format!("{} was interrupted", self.instance)),
            (true, false) if age.max(follower.elapsed) > self.timeout() => {
                Step::End(Outcome::TimedOut(self.timeout_seconds))
            }
            // Don't cancel a run that an apply started, because a migration must not stop half-way. OpenTofu also
            // destroys a job just to retry its interrupted create.
            (true, false) if is_destroyed && self.trigger != Trigger::Apply => {
                Step::End(Outcome::Cancelled)
            }
            (true, false) => Step::Wait,
        }
    }

    /// Whether a run on an offline member can no longer affect anything: the member is confirmed to be off, or the
    /// run's unit has failed over.
    fn is_cut_off(&self, view: &FleetView<'_>, member: &str) -> bool {
        let has_failed_over = |unit: &Unit| {
            let data = view.fleet.data_of(unit);
            data.is_some_and(|data| data.stale.iter().any(|stale| stale.member == member))
        };
        fence::is_confirmed(view, member) || self.unit.as_ref().is_some_and(has_failed_over)
    }

    /// Whether Incus on the run's member doesn't answer, so that the instance list says nothing about the instance.
    fn is_silent(&self, view: &FleetView<'_>, job: &str) -> bool {
        let observation = self.observation(view, job);
        let mut members = view.members.iter();
        members
            .any(|one| Some(&one.name) == self.member.as_ref() && one.status == MemberStatus::Other)
            || observation.is_some_and(|observation| {
                observation.unclear.contains(&self.instance)
                    || observation.workload(&self.instance).is_some()
            })
    }
}

impl Outcome {
    /// Returns the outcome of a start that Incus reported as failed. Returns `None` if the program ran and exited at
    /// once, which Incus also reports as a failed start.
    pub fn of_failed_start(error: &str, log: &str) -> Option<Self> {
        let reason = match Progress::from_log(log) {
            Progress::Exited(_) => return None,
            Progress::NotStarted(reason) => reason,
            Progress::Unknown | Progress::Begun => start_failure(error, log),
        };
        Some(Self::NotStarted(reason))
    }
}

impl Progress {
    /// Reads the log of a stopped container.
    pub fn from_log(log: &str) -> Self {
        if exit::has_failed_to_start(log) || exit::exec_error(log).is_some() {
            return Self::NotStarted(start_failure("LXC has failed to start its container", log));
        }
        ExitCode::from_log(log).map_or(Self::Unknown, Self::Exited)
    }
}

fn start_failure(error: &str, log: &str) -> String {
    exit::exec_error(log)
        .unwrap_or_else(|| truncate_error(format!("{error}\n{}", exit::start_errors(log)).trim()))
}

/// Returns the leftover containers of finished runs of `job`. They remain if their member was offline when the run
/// ended.
pub fn leftovers<'a>(view: &'a FleetView<'_>, job: &str) -> Vec<&'a str> {
    let Some((record, observation)) = view.fleet.jobs.get(job).zip(view.jobs.get(job)) else {
        return Vec::new();
    };
    let current = record.runs.current.as_ref().map(|run| run.number);
    // The instance list may be newer than the record, and so include the container of a later run.
    let ended = observation.workloads.iter().filter(|one| {
        one.status.is_reachable()
            && one.generation <= record.runs.count
            && Some(one.generation) != current
    });
    ended.map(|one| one.name.as_str()).collect()
}
