//! Defines the step of a reload, and evaluates its trial from the health checks. A reload changes files in a running
//! workload without a restart. `domain_spec::app::reload` describes the files.

use core::fmt;
use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::observation::{Probe, Status, Workload};
use domain_spec::app::oci::ExecOptions;
use domain_spec::app::place::Place;
use domain_spec::app::reload::ChangedFile;
use domain_spec::value::duration;
use domain_spec::value::moment::Moment;

use super::Inputs;
use super::slot::{Slot, Trial};

/// How long the health check may keep failing after a reload. Unlike a candidate, the workload is serving clients
/// during that time.
const FAILURE_LIMIT: Duration = Duration::from_secs(30);

/// One of the steps that change files in place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReloadStep {
    pub place: Place,
    pub generation: u64,
    pub name: String,
    /// The instance's description. Incus clears the description if a PATCH request omits it.
    pub description: String,
    pub files: Vec<ChangedFile>,
    pub exec: ExecOptions,
    pub action: Action,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Save the current files, write the declared content and run the reload commands.
    Write {
        /// The time of the workload's last start.
        started_at: String,
    },
    /// Delete the saved files.
    Keep { hashes: String },
    /// Write the saved content back, and delete the saved files.
    Revert {
        /// Whether the workload is running, so that its program must reread the files.
        is_running: bool,
        /// The hashes of the files' content after the revert.
        hashes: String,
    },
}

impl fmt::Display for ReloadStep {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, end) = match self.action {
            Action::Write { .. } => ("reload", ", without a restart"),
            Action::Keep { .. } => ("keep the new", ""),
            Action::Revert { .. } => ("restore the previous", ""),
        };
        let paths = Vec::from_iter(self.files.iter().map(|file| file.path.as_str())).join(", ");
        let (place, generation) = (&self.place, self.generation);
        write!(
            formatter,
            "{place}: {verb} {paths} in generation {generation}{end}"
        )
    }
}

/// The reloads that this process has begun, by instance name.
#[derive(Debug, Clone, Default)]
pub struct Attempts(BTreeMap<String, Attempt>);

#[derive(Debug, Clone, Default)]
struct Attempt {
    started_at: String,
    error: Option<String>,
    first_checked_at: Option<Moment>,
    healthy_since: Option<Moment>,
    failing_since: Option<Moment>,
}

impl Attempts {
    /// Records a step that has succeeded, or a write that has failed with `error`.
    pub(super) fn record(&mut self, step: &ReloadStep, error: Option<String>) {
        if let Action::Write { started_at } = &step.action {
            let attempt = Attempt {
                started_at: started_at.clone(),
                error,
                ..Attempt::default()
            };
            self.0.insert(step.name.clone(), attempt);
        } else if error.is_none() {
            self.0.remove(&step.name);
        }
    }

    /// Records the health check results of one pass.
    pub fn record_probes(&mut self, probes: &BTreeMap<String, Probe>, now: Moment) {
        for (name, attempt) in &mut self.0 {
            attempt.first_checked_at.get_or_insert(now);
            match probes.get(name) {
                Some(Probe::Healthy) => {
                    attempt.healthy_since.get_or_insert(now);
                    attempt.failing_since = None;
                }
                Some(_) => {
                    attempt.failing_since.get_or_insert(now);
                    attempt.healthy_since = None;
                }
                None => {}
            }
        }
    }
}

impl<'a> Inputs<'a> {
    /// Returns the slot of a place at which a workload has an unfinished reload.
    pub(super) fn reloading(&self, here: &[&'a Workload]) -> Option<Slot<'a>> {
        here.iter().copied().find_map(|workload| {
            let files = self.observation.files.get(&workload.name)?;
            if files.unfinished.is_empty() || self.rollout_record.is_pending_delete(workload) {
                return None;
            }
            let attempt = self.memory.steps.reloads.0.get(&workload.name);
            Some(match workload.status {
                Status::Running | Status::Stopped | Status::Evacuated => Slot::Reloading {
                    workload,
                    trial: attempt.map(|attempt| self.reload_trial(workload, attempt)),
                },
                _ => Slot::Pending,
            })
        })
    }

    fn reload_trial(&self, workload: &Workload, attempt: &Attempt) -> Trial {
        if let Some(error) = &attempt.error {
            return Trial::Failed(error.clone());
        }
        if workload.status != Status::Running || workload.started_at != attempt.started_at {
            return Trial::Failed("the program ended after the reload".to_owned());
        }
        let (health, now) = (&self.spec.health, self.checked_at());
        let probe = self.probe(workload);
        let is_sustained = |since| now.since(since) >= self.reload_trial_time();
        if probe == Some(&Probe::Healthy) && attempt.healthy_since.is_some_and(is_sustained) {
            return Trial::Passed;
        }
        let began_at = attempt.first_checked_at.unwrap_or(now);
        let healthy_by = began_at.plus(health.healthy_deadline);
        let reason = if attempt
            .failing_since
            .is_some_and(|since| now.since(since) >= FAILURE_LIMIT)
        {
            format!("its check failed for {}", duration::format(FAILURE_LIMIT))
        } else if now < healthy_by {
            return Trial::Running { healthy_by };
        } else {
            format!(
                "it was not healthy for {} within {}",
                duration::format(self.reload_trial_time()),
                duration::format(health.healthy_deadline),
            )
        };
        let seen = match probe {
            Some(Probe::Unhealthy(why) | Probe::Unfit(why)) => {
                format!("; the last check said: {why}")
            }
            _ => String::new(),
        };
        Trial::Failed(format!("{reason} after the reload{seen}"))
    }
}
