//! A run is the heartbeat of an apply. Each apply keeps a profile `run.<id>` and regularly increments a counter in it.
//! The agents take over the apply's rollouts only when the counter stops changing. Each agent measures that time with
//! its own clock, because the clocks of different machines may disagree.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::record::{IfUnreadable, Record, id_of};

/// How often the provider increments the counter.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);

/// If an apply doesn't increment its heartbeat counter for this long, the agents consider the apply dead.
pub const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(90);

/// The age after which the agents delete the heartbeat profile (`run.<id>`) of a dead apply.
pub const RETENTION: Duration = Duration::from_secs(24 * 60 * 60);

/// One running apply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// The heartbeat: the provider increments this number every [`HEARTBEAT_INTERVAL`].
    pub counter: u64,
    /// The user who runs the apply, for display: `anna@laptop`.
    pub by: String,
    /// The start of the apply, by the clock of its machine.
    pub since: Moment,
}

impl Record for Run {
    const PROFILE: &'static str = "run";
    const KEY: &'static str = "user.homelab-ops.run";
    /// If the heartbeat is unreadable, the agent may take the rollout over, which fences the apply.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;

    fn subject_of(profile: &str) -> Option<String> {
        id_of::<Self>(profile)
    }
}

impl Run {
    pub fn new(by: &str, now: Moment) -> Self {
        Self {
            counter: 1,
            by: by.to_owned(),
            since: now,
        }
    }

    #[must_use]
    pub fn beat(mut self) -> Self {
        self.counter = self.counter.saturating_add(1);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_round_trips_through_json() {
        let run = Run::new("anna@laptop", Moment(7)).beat();
        let text = serde_json::to_string(&run).expect("texts and numbers");
        assert_eq!(text, r#"{"counter":2,"by":"anna@laptop","since":7}"#);
        assert_eq!(serde_json::from_str::<Run>(&text).ok(), Some(run));
    }

    #[test]
    fn an_apply_can_lose_several_beats_before_the_agents_take_over() {
        assert!(HEARTBEAT_INTERVAL * 6 < HEARTBEAT_TIMEOUT);
    }

    #[test]
    fn only_the_profiles_of_runs_are_read_as_runs() {
        assert_eq!(
            Run::subject_of(&Run::profile_name("4f2a")).as_deref(),
            Some("4f2a")
        );
        for other in ["run.", "run.a.r1", "work.run.r1", "default"] {
            assert_eq!(Run::subject_of(other), None, "{other}");
        }
    }
}
