//! Turns the results of one periodic health check into a [`Condition`]. Most changes need several results in a row, so
//! that a brief failure moves no traffic and causes no write.

use core::mem::{Discriminant, discriminant};

use domain_fleet::health::{Condition, Verdict};
use domain_spec::value::moment::Moment;

/// The number of failures in a row that make a workload unhealthy, or its health unknown.
const FAILURES: u32 = 3;

/// The number of successes in a row that make it healthy again.
const SUCCESSES: u32 = 2;

/// Two thresholds for an endpoint's failures in a row. At the first, the acting agent rewrites the network forward. At
/// the second, the rewrite hasn't helped and the endpoint counts as blocked.
const MISROUTED: [u32; 2] = [2, 4];

/// The length limit of a reason, in characters. One config key holds the reasons of all workloads of a member.
const LONGEST_REASON: usize = 240;

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    Failed(String),
    /// The agent could not reach the workload because of a fault on its own side.
    Unknown(String),
    /// The workload accepts a connection, but its endpoint doesn't.
    NotForwarded(String),
}

#[derive(Debug)]
pub struct Tally {
    run: String,
    /// Until this time, a workload that has not passed yet is starting.
    starts_until: Option<Moment>,
    streak: Option<Streak>,
    condition: Option<Condition>,
}

/// The latest run of consecutive results of the same kind.
#[derive(Debug)]
struct Streak {
    kind: Discriminant<Outcome>,
    since: Moment,
    length: u32,
}

impl Tally {
    /// Creates a tally. `condition` is the last known condition, for example from before a restart of the agent.
    pub fn new(run: String, starts_until: Option<Moment>, condition: Option<Condition>) -> Self {
        Self {
            run,
            starts_until,
            streak: None,
            condition,
        }
    }

    pub fn condition(&self) -> Option<&Condition> {
        self.condition.as_ref()
    }

    /// Records the result of the check that began at `at`. Returns whether the verdict has changed.
    pub fn record(&mut self, outcome: Outcome, at: Moment) -> bool {
        let kind = discriminant(&outcome);
        self.streak.take_if(|streak| streak.kind != kind);
        let streak = self.streak.get_or_insert(Streak {
            kind,
            since: at,
            length: 0,
        });
        streak.length = streak.length.saturating_add(1);
        let (since, length) = (streak.since, streak.length);
        let before = self.condition.as_ref().map(|condition| condition.verdict);
        let is_starting =
            self.starts_until.is_some_and(|until| at < until) && before != Some(Verdict::Unhealthy);
        let (verdict, reason) = match outcome {
            Outcome::Passed => {
                self.starts_until = None;
                let has_recovered = length >= SUCCESSES || before < Some(Verdict::Blocked);
                return has_recovered && self.condition.take().is_some();
            }
            Outcome::Failed(why) if is_starting => (Verdict::Starting, why),
            Outcome::Failed(why) if length >= FAILURES => (Verdict::Unhealthy, why),
            Outcome::Unknown(why) if length >= FAILURES => (Verdict::Unknown, why),
            Outcome::NotForwarded(why) if length >= MISROUTED[1] => (Verdict::Blocked, why),
            Outcome::NotForwarded(why)
                if length >= MISROUTED[0] && before != Some(Verdict::Blocked) =>
            {
                (Verdict::Misrouted, why)
            }
            Outcome::Failed(_) | Outcome::Unknown(_) | Outcome::NotForwarded(_) => return false,
        };
        if before == Some(verdict) {
            return false;
        }
        self.condition = Some(Condition {
            verdict,
            since,
            reason: reason.chars().take(LONGEST_REASON).collect(),
            run: self.run.clone(),
        });
        true
    }
}
