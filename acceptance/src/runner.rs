//! Runs scenarios side by side, runs each failed one again alone, and reports the results.
#![allow(clippy::print_stdout, reason = "the results go to stdout")]

pub mod attempt;
pub mod budget;
pub mod selection;
pub mod shard;
mod tally;

use std::fmt::Write as _;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::thread;

use anyhow::{Result, anyhow};

use crate::scenario::{Need, Scenario};
use attempt::{Launcher, Outcome};
use budget::Budget;
pub use tally::Tally;

/// Runs a scenario once, and stops it if the budget runs out.
type Attempt = dyn Fn(&Scenario, Option<Budget>) -> Result<Outcome> + Sync;

pub struct Runner {
    attempt: Box<Attempt>,
    /// How many scenarios run at the same time.
    pub at_a_time: usize,
    /// The prerequisites whose absence may skip a scenario even in strict mode.
    pub allowed_skips: Vec<Need>,
    pub tally: Tally,
    /// The failed scenarios, and the folders with their logs. `tally` doesn't count them yet.
    failures: Vec<(Scenario, PathBuf)>,
    /// The lines that the report prints before the failures.
    notes: String,
}

impl Runner {
    /// Runs 1.5 scenarios per core. With more, the long ones slow Incus down until the agents discard their reads.
    pub fn new(launcher: Launcher) -> Result<Runner> {
        let at_a_time = thread::available_parallelism()?.get() * 3 / 2;
        let attempt = move |scenario: &Scenario, budget| launcher.run(scenario, budget);
        Ok(Runner::with(Box::new(attempt), at_a_time))
    }

    fn with(attempt: Box<Attempt>, at_a_time: usize) -> Runner {
        Runner {
            attempt,
            at_a_time,
            allowed_skips: Vec::new(),
            tally: Tally::default(),
            failures: Vec::new(),
            notes: String::new(),
        }
    }

    /// Runs each scenario once. If the machine lacks a prerequisite, the scenario counts as skipped.
    pub fn run(&mut self, scenarios: &[Scenario]) -> Result<()> {
        let mut runnable = Vec::new();
        for scenario in scenarios {
            let Some(need) = scenario.unmet_need() else {
                runnable.push(*scenario);
                continue;
            };
            self.tally.skipped += 1;
            self.tally.refused_skips += u64::from(!self.allowed_skips.contains(&need));
            let (name, tag) = (scenario.name, need.tag());
            writeln!(self.notes, "SKIPPED {name}: this machine has no {tag}")?;
        }
        self.run_side_by_side(&runnable, None)
    }

    /// Runs those scenarios for which the budget has room. After a failure it starts no more, to leave time for the retry.
    pub fn run_extras(&mut self, scenarios: &[Scenario], budget: Budget) -> Result<()> {
        self.run_side_by_side(scenarios, Some(budget))
    }

    fn run_side_by_side(&mut self, scenarios: &[Scenario], budget: Option<Budget>) -> Result<()> {
        let (waiting, outcomes) = (Mutex::new(scenarios.iter()), Mutex::new(Vec::new()));
        let lock_outcomes = || outcomes.lock().unwrap_or_else(PoisonError::into_inner);
        let may_start = |scenario: &&Scenario| {
            let has_passed = |(_, outcome): &(_, Outcome)| *outcome == Outcome::Passed;
            budget.is_none_or(|budget| {
                budget.has_room_for(scenario) && lock_outcomes().iter().all(has_passed)
            })
        };
        let next = || {
            let mut waiting = waiting.lock().unwrap_or_else(PoisonError::into_inner);
            waiting.find(may_start)
        };
        let work = || {
            while let Some(scenario) = next() {
                let outcome = (self.attempt)(scenario, budget)?;
                lock_outcomes().push((*scenario, outcome));
            }
            anyhow::Ok(())
        };
        thread::scope(|scope| {
            let workers = Vec::from_iter((0..self.at_a_time).map(|_| scope.spawn(work)));
            workers
                .into_iter()
                .try_for_each(|worker| worker.join().map_err(|_| anyhow!("the runner panicked"))?)
        })?;
        for (scenario, outcome) in lock_outcomes().drain(..) {
            match outcome {
                Outcome::Passed => self.tally.passed += 1,
                Outcome::Failed(logs) => self.failures.push((scenario, logs)),
                Outcome::Stopped(logs) => {
                    self.tally.skipped += 1;
                    let (name, logs) = (scenario.name, logs.display());
                    writeln!(self.notes, "SKIPPED {name}: the time ran out. Logs: {logs}")?;
                }
            }
        }
        Ok(())
    }

    /// Runs each failed scenario again, alone. One that passes now counts as passed, and the report names it as flaky.
    pub fn retry(&mut self, budget: Option<Budget>) -> Result<()> {
        for (scenario, logs) in std::mem::take(&mut self.failures) {
            let name = scenario.name;
            if !budget.is_some_and(Budget::is_spent) {
                println!("Running {name} again, alone.");
                if (self.attempt)(&scenario, budget)? == Outcome::Passed {
                    self.tally.passed += 1;
                    let logs = logs.display();
                    writeln!(self.notes, "FLAKY {name}: it passed alone. Logs: {logs}")?;
                    continue;
                }
            }
            self.failures.push((scenario, logs));
        }
        Ok(())
    }

    pub fn has_failures(&self) -> bool {
        self.total().failed > 0
    }

    fn total(&self) -> Tally {
        Tally {
            failed: self.tally.failed + self.failures.len() as u64,
            ..self.tally
        }
    }

    fn report(&self) -> String {
        let mut report = self.notes.clone();
        for (scenario, logs) in &self.failures {
            let _ = writeln!(report, "FAILED {}. Logs: {}", scenario.name, logs.display());
        }
        report + &self.total().to_string()
    }

    /// Prints the report, whose last line counts all results. Returns the exit code.
    pub fn finish(self, strict: bool) -> u8 {
        println!("{}", self.report());
        self.total().exit_code(strict)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::budget::tests::{at_minute, scenario};
    use super::*;

    /// Returns a runner, and the names that it has started. A scenario's name says how it ends.
    fn runner() -> (Runner, impl Fn() -> String) {
        let started = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&started);
        let attempt = move |scenario: &Scenario, budget: Option<Budget>| {
            let mut log = log.lock().expect("the log");
            let is_retry = log.contains(&scenario.name);
            log.push(scenario.name);
            let logs = PathBuf::from(format!("/{}", log.len()));
            Ok(match scenario.name {
                "broken" => Outcome::Failed(logs),
                "flaky" if !is_retry => Outcome::Failed(logs),
                "endless" if budget.is_some() => Outcome::Stopped(logs),
                _ => Outcome::Passed,
            })
        };
        let started = move || started.lock().expect("the log").join(" ");
        (Runner::with(Box::new(attempt), 1), started)
    }

    fn named<const N: usize>(names: [&'static str; N]) -> [Scenario; N] {
        names.map(|name| scenario(name, 10))
    }

    #[test]
    fn a_failed_scenario_runs_once_more_and_is_flaky_if_it_then_passes() {
        let (mut runner, started) = runner();
        runner
            .run(&named(["flaky", "broken", "good"]))
            .expect("run");
        runner.retry(None).expect("retried");
        assert_eq!(started(), "flaky broken good flaky broken");
        assert_eq!(
            runner.report(),
            "FLAKY flaky: it passed alone. Logs: /1\nFAILED broken. Logs: /2\n2 passed, 1 failed, 0 skipped"
        );
        assert_eq!(runner.finish(true), 1);
    }

    #[test]
    fn a_failure_stays_if_no_time_is_left_for_the_retry() {
        let (mut runner, started) = runner();
        runner.run(&named(["flaky"])).expect("run");
        runner.retry(Some(at_minute(83))).expect("retried");
        assert_eq!(started(), "flaky");
        assert!(runner.has_failures());
    }

    #[test]
    fn extras_leave_out_what_is_too_long_and_end_after_a_failure() {
        let (mut runner, started) = runner();
        let extras = [
            &[scenario("long", 600)][..],
            &named(["good", "flaky", "later"]),
        ];
        runner
            .run_extras(&extras.concat(), at_minute(60))
            .expect("run");
        assert_eq!(started(), "good flaky");
    }

    #[test]
    fn an_extra_that_is_stopped_counts_as_skipped() {
        let (mut runner, _) = runner();
        runner
            .run_extras(&named(["endless"]), at_minute(60))
            .expect("run");
        assert_eq!(
            runner.report(),
            "SKIPPED endless: the time ran out. Logs: /1\n0 passed, 0 failed, 1 skipped"
        );
        assert_eq!(runner.finish(true), 0);
    }
}
