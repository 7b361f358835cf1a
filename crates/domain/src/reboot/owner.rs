//! Decides which process works on a rolling reboot.

use super::{PHASE_TIMEOUT, Phase, RebootRecord};
use crate::store::Fleet;
use crate::value::moment::Moment;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Claim {
    /// The round belongs to the caller.
    Own,
    /// Store this record, which gives the round to the caller.
    Take(Box<RebootRecord>),
    /// Leave the round to the other process.
    Yield,
}

impl RebootRecord {
    /// Decides for the process `run`, or with `None` for the agent. `has_worked` says whether it has had the round before.
    pub fn claim(&self, run: Option<String>, has_worked: bool, now: Moment) -> Claim {
        if self.run == run {
            Claim::Own
        } else if run.is_none() && has_worked {
            // A person's process has taken its round back, for example after its endpoint has rebooted.
            Claim::Yield
        } else {
            // With a start in the future, the phase would never time out.
            Claim::Take(Box::new(Self {
                run,
                since: self.since.min(now),
                ..self.clone()
            }))
        }
    }

    /// Whether a process will bring the round to its end. Without an agent, only the next command continues the round of a
    /// process that was killed.
    pub(crate) fn is_attended(&self, fleet: &Fleet, now: Moment) -> bool {
        let is_alive = self
            .run
            .as_ref()
            .is_some_and(|run| fleet.runs.contains_key(run));
        !matches!(self.phase, Phase::Failed(_))
            && (fleet.agent().is_some() || is_alive && self.is_recent(now))
    }

    /// Whether the phase is within its time limit. A record that no process ends blocks nothing after that.
    pub(crate) fn is_recent(&self, now: Moment) -> bool {
        now.since(self.since) < PHASE_TIMEOUT
    }
}
