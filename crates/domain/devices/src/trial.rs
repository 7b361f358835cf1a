//! Tracks the health of one container on a device: derives its phase from the observations, and decides when to restart
//! it. A trial is the time for which a started container must stay healthy before it counts as serving.

use domain_spec::app::Health;
use domain_spec::value::moment::Moment;

use super::pass::{Observed, State};
use super::retry::Retry;
use super::status::Condition;

/// The failed checks in a row that make a serving container unhealthy.
const MISSES: u32 = 3;

/// The start time and the restart count of a container, with its health check. If one of them changes, a new trial begins.
type Run = (i64, u32, Health);

#[derive(Debug, Clone, Default)]
pub(crate) struct Trial {
    /// The observed run, and when the device first saw it.
    run: Option<(Run, Moment)>,
    healthy_since: Option<Moment>,
    has_passed: bool,
    misses: u32,
    /// The error of a health check that has failed for too long.
    unhealthy: Option<String>,
    /// The exits since the container last passed its trial.
    exits: Option<Retry>,
    /// Whether the container is down, and the device has not tried to start it since.
    is_down: bool,
}

impl Trial {
    /// Records an observation. For a running container, `check` is the result of its health check. For any other, its
    /// error holds the last output.
    pub(crate) fn observe(
        &mut self,
        container: &Observed,
        health: &Health,
        check: Result<(), String>,
        now: Moment,
    ) {
        let run = (container.started_at, container.restarts, health.clone());
        if self.run.as_ref().is_none_or(|(known, _)| *known != run)
            || container.state != State::Running
        {
            *self = Self {
                run: Some((run, now)),
                exits: self.exits.take(),
                is_down: self.is_down,
                ..Self::default()
            };
        }
        if let State::Exited { code } = container.state {
            if !core::mem::replace(&mut self.is_down, true) {
                let (restarts, details) = (container.restarts, check.err().unwrap_or_default());
                let error = format!(
                    "has exited with code {code} (restarts by Podman: {restarts}){details}"
                );
                self.exits = Some(Retry::after(self.exits.take(), &error, now));
            }
            return;
        }
        self.is_down = false;
        match check {
            Ok(())
                if now.since(*self.healthy_since.get_or_insert(now)) >= health.min_healthy_time =>
            {
                *self = Self {
                    run: self.run.take(),
                    healthy_since: self.healthy_since,
                    has_passed: true,
                    ..Self::default()
                };
            }
            Ok(()) => self.misses = 0,
            Err(why) => {
                self.misses += 1;
                let is_late = self
                    .run
                    .as_ref()
                    .is_some_and(|(_, since)| now.since(*since) >= health.healthy_deadline);
                if (self.has_passed && self.misses >= MISSES) || (!self.has_passed && is_late) {
                    self.unhealthy = Some(format!("is not healthy: {why}"));
                    self.has_passed = false;
                }
                if !self.has_passed {
                    self.healthy_since = None;
                }
            }
        }
    }

    /// Whether the device must start the container now. The next observation counts as a new exit if it is still down.
    pub(crate) fn take_start(&mut self, now: Moment) -> bool {
        let is_due = self.next_start().is_some_and(|at| at <= now);
        self.is_down &= !is_due;
        is_due
    }

    /// Records why the container is still down. The next observation then doesn't count it as a new exit.
    pub(crate) fn record_failed_start(&mut self, error: &str, now: Moment) {
        self.is_down = true;
        self.exits = Some(Retry::after(
            self.exits.take(),
            &format!("is down: {error}"),
            now,
        ));
    }

    pub(crate) fn has_passed(&self) -> bool {
        self.has_passed
    }

    pub(crate) fn next_start(&self) -> Option<Moment> {
        Some(self.exits.as_ref().filter(|_| self.is_down)?.next_at)
    }

    /// Whether the phase may change soon, so that the device should poll more often.
    pub(crate) fn is_undecided(&self) -> bool {
        !self.has_passed
            && !self.is_down
            && (self.unhealthy.is_none() || self.healthy_since.is_some())
    }

    pub(crate) fn condition(&self, name: &str) -> Condition {
        let failed = |error: &str, is_persistent| {
            Condition::failed(&format!("container {name} {error}"), is_persistent)
        };
        match (&self.unhealthy, &self.exits) {
            (Some(error), _) => failed(error, true),
            (_, Some(exits)) if self.is_down || exits.is_persistent() => {
                failed(&exits.error, exits.is_persistent())
            }
            _ if self.has_passed => Condition::SERVING,
            _ => Condition::STARTING,
        }
    }
}
