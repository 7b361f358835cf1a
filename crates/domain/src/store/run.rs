//! Runs: an apply shows the agents that it is still at work.
//!
//! While an apply is running, the provider keeps one profile `run.<id>` and increments its counter, however many apps it works
//! on. The agents finish what an apply has begun only when the counter stands still. They compare the counter by their own
//! clock, because the clocks of two machines differ.

use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value::moment::Moment;

/// The key of the profile that has the run as JSON.
pub const KEY: &str = "user.homelab-ops.run";

/// How often the provider increments the counter.
pub const BEAT: Duration = Duration::from_secs(10);

/// A process whose counter stands still for so long has ended.
pub const PATIENCE: Duration = Duration::from_secs(90);

/// The agents delete a run that began before this time and no longer counts.
pub const FORGOTTEN: Duration = Duration::from_secs(24 * 60 * 60);

/// One running apply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// The provider increments it every [`BEAT`].
    pub counter: u64,
    /// Who runs the apply, as a person should read it: `anna@laptop`.
    pub by: String,
    /// When it began, by the clock of its machine.
    pub since: Moment,
}

impl Run {
    /// A run that begins now.
    pub fn new(by: &str, now: Moment) -> Self {
        Self {
            counter: 1,
            by: by.to_owned(),
            since: now,
        }
    }

    /// The same run, one beat later.
    #[must_use]
    pub fn beat(mut self) -> Self {
        self.counter = self.counter.saturating_add(1);
        self
    }
}

/// The name of the profile of a run.
pub fn profile_name(id: &str) -> String {
    format!("run.{id}")
}

/// The id in the name of a profile, if the profile is a run.
pub fn id(profile: &str) -> Option<&str> {
    let id = profile.strip_prefix("run.")?;
    (!id.is_empty() && !id.contains('.')).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_stored_with_its_counter_and_opens_again() {
        let run = Run::new("anna@laptop", Moment(7)).beat();
        let text = serde_json::to_string(&run).expect("texts and numbers");
        assert_eq!(text, r#"{"counter":2,"by":"anna@laptop","since":7}"#);
        assert_eq!(serde_json::from_str::<Run>(&text).ok(), Some(run));
    }

    #[test]
    fn an_apply_can_lose_several_beats_before_the_agents_take_over() {
        assert!(BEAT * 6 < PATIENCE);
    }

    #[test]
    fn only_the_profiles_of_runs_are_read_as_runs() {
        assert_eq!(id(&profile_name("4f2a")), Some("4f2a"));
        for other in ["run.", "run.a.r1", "work.run.r1", "default"] {
            assert_eq!(id(other), None, "{other}");
        }
    }
}
