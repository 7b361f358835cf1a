//! What a device's agent remembers between passes: failed attempts and the health of containers. It decides which
//! retries are due, and builds the status reports. All times count from the start of the process, because a device
//! without a clock battery doesn't know the time at boot.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_spec::app::Health;
use domain_spec::value::moment::Moment;

use super::desired::Desired;
use super::pass::Observed;
use super::retry::Retry;
use super::spec::AppSpec;
use super::status::{Condition, Report};
use super::trial::Trial;

/// The pause between two passes while a container is on trial.
pub const TRIAL_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct Progress {
    /// By app.
    failures: BTreeMap<String, Retry>,
    /// By app and container ID.
    trials: BTreeMap<(String, String), Trial>,
}

impl Progress {
    /// Handles a new document. Every app is retried at once, because a change to another app may have resolved its
    /// conflict.
    pub fn advance(&mut self, before: &Desired, desired: &Desired) {
        if before.revision != desired.revision {
            let is_unchanged = |app: &str| before.apps.get(app) == desired.apps.get(app);
            self.failures.retain(|app, _| is_unchanged(app));
            // A change to an app may fix a container without replacing it, for example by fixing its database. So reset
            // the app's trials that haven't passed.
            self.trials
                .retain(|(app, _), trial| is_unchanged(app) || trial.has_passed());
            self.failures
                .values_mut()
                .for_each(|retry| retry.next_at = Moment(0));
        }
    }

    pub fn is_due(&self, app: &str, now: Moment) -> bool {
        self.failures
            .get(app)
            .is_none_or(|retry| retry.next_at <= now)
    }

    pub fn record_attempt(&mut self, app: &str, result: Result<(), String>, now: Moment) {
        let earlier = self.failures.remove(app);
        self.failures.extend(
            result
                .err()
                .map(|error| (app.to_owned(), Retry::after(earlier, &error, now))),
        );
    }

    /// Forgets the apps that are gone, and the containers that are gone or about to be removed.
    pub fn retain(&mut self, desired: &Desired, observed: &[Observed]) {
        self.trials.retain(|(app, id), _| {
            !desired.must_remove(app) && observed.iter().any(|one| one.id == *id)
        });
        let is_leftover =
            |app: &str| desired.must_remove(app) && observed.iter().any(|one| one.belongs_to(app));
        self.failures
            .retain(|app, _| desired.spec(app).is_some() || is_leftover(app));
    }

    /// Records the state of a container. Returns whether the device must start it again.
    pub fn observe(
        &mut self,
        container: &Observed,
        health: &Health,
        check: Result<(), String>,
        now: Moment,
    ) -> bool {
        let trial = self.trials.entry(trial_key(container)).or_default();
        trial.observe(container, health, check, now);
        trial.take_start(now)
    }

    /// Records that Podman has refused the start that [`Progress::observe`] has asked for.
    pub fn record_failed_start(&mut self, container: &Observed, error: &str, now: Moment) {
        let trial = self.trials.entry(trial_key(container)).or_default();
        trial.record_failed_start(error, now);
    }

    /// Returns the pause until the next pass, which is `idle` if nothing is pending.
    pub fn pause(&self, idle: Duration, now: Moment) -> Duration {
        let attempts = self.failures.values().map(|retry| retry.next_at);
        let starts = self.trials.values().filter_map(Trial::next_start);
        let trial = self
            .trials
            .values()
            .any(Trial::is_undecided)
            .then_some(TRIAL_INTERVAL);
        attempts
            .chain(starts)
            .map(|at| at.since(now))
            .chain(trial)
            .fold(idle, Duration::min)
    }

    /// Returns a report for each app that is declared or has a container.
    pub fn reports(&self, desired: &Desired, observed: &[Observed]) -> BTreeMap<String, Report> {
        let apps = desired
            .apps
            .keys()
            .chain(observed.iter().filter_map(|one| one.app.as_ref()));
        let report = |name: &String| {
            let app = desired.apps.get(name);
            let condition = match (app.map(|app| &app.spec), self.failures.get(name)) {
                (Some(Err(error)), _) => {
                    let error = format!(
                        "the device can't read the app: {error}. Upgrade its agent, or apply again"
                    );
                    Condition::failed(&error, true)
                }
                (_, Some(retry)) => retry.into(),
                (Some(Ok(spec)), None) => self.worst(name, spec, observed),
                (None, None) => Condition::UNDECLARED,
            };
            (
                name.clone(),
                Report {
                    revision: app.map_or(0, |app| app.revision),
                    condition,
                },
            )
        };
        apps.map(report).collect()
    }

    fn worst(&self, app: &str, spec: &AppSpec, observed: &[Observed]) -> Condition {
        let conditions = spec.containers.keys().map(|name| {
            let is_current = |one: &&Observed| {
                one.name == *name && one.belongs_to(app) && one.declaration(spec).is_some()
            };
            let trial = observed
                .iter()
                .find(is_current)
                .and_then(|one| self.trials.get(&trial_key(one)));
            trial.map_or(Condition::STARTING, |trial| trial.condition(name))
        });
        conditions.max().unwrap_or(Condition::STARTING)
    }
}

fn trial_key(container: &Observed) -> (String, String) {
    (
        container.app.clone().unwrap_or_default(),
        container.id.clone(),
    )
}
