//! The time that CI has for `make test`, and the scenarios that it runs in its spare time.

use std::time::Duration;

use jiff::Timestamp;

use crate::scenario::{Need, Scenario, Tier};

/// An extra scenario starts only if twice its declared time ends before this. Some machines are half as fast as others.
const PLANNED_END: Duration = Duration::from_mins(72);

/// At this time the runner stops extra scenarios and retries, and no more simulated tests start. CI ends a run after 90 minutes.
const HARD_END: Duration = Duration::from_mins(82);

#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// When `make test` started, before it built anything.
    pub started_at: Timestamp,
}

impl Budget {
    pub fn elapsed(self) -> Duration {
        Duration::try_from(Timestamp::now() - self.started_at).unwrap_or_default()
    }

    pub(super) fn has_room_for(self, scenario: &Scenario) -> bool {
        self.elapsed() + 2 * Duration::from_secs(scenario.seconds.into()) <= PLANNED_END
    }

    pub fn is_spent(self) -> bool {
        self.elapsed() >= HARD_END
    }
}

/// Returns the scenarios for CI's spare time. The hash of a commit chooses the first one, so all get their turn.
pub fn extras(mut scenarios: Vec<Scenario>, commit: &str) -> Vec<Scenario> {
    // A scenario's declared time doesn't include the build of the last release.
    scenarios.retain(|one| one.tier == Tier::Scenarios && !one.needs.contains(&Need::History));
    let first = commit
        .get(..8)
        .and_then(|digits| usize::from_str_radix(digits, 16).ok())
        .and_then(|number| number.checked_rem(scenarios.len()));
    scenarios.rotate_left(first.unwrap_or(0));
    scenarios
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(in crate::runner) fn scenario(name: &'static str, seconds: u32) -> Scenario {
        Scenario {
            name,
            proves: "",
            group: "examples",
            needs: &[],
            seconds,
            tier: Tier::Scenarios,
            run: |_| Ok(()),
        }
    }

    pub(crate) fn at_minute(minute: u64) -> Budget {
        Budget {
            started_at: Timestamp::now() - Duration::from_mins(minute),
        }
    }

    #[test]
    fn a_scenario_starts_only_if_twice_its_time_ends_by_the_72nd_minute() {
        for (minute, seconds, expected) in [(60, 350, true), (60, 361, false), (72, 1, false)] {
            let has_room = at_minute(minute).has_room_for(&scenario("one", seconds));
            assert_eq!(has_room, expected, "{seconds} s in minute {minute}");
        }
        assert!(!at_minute(81).is_spent() && at_minute(82).is_spent());
    }

    #[test]
    fn the_commit_chooses_the_first_extra_of_the_middle_tier() {
        let mut all = ["a", "fixed", "b", "soak", "compiles", "c"].map(|name| scenario(name, 1));
        all[1].tier = Tier::Test;
        all[3].tier = Tier::Soak;
        all[4].needs = &[Need::History];
        for (commit, expected) in [("00000010ff", "bca"), ("00000011ff", "cab"), ("", "abc")] {
            let names = String::from_iter(extras(all.to_vec(), commit).iter().map(|one| one.name));
            assert_eq!(names, expected, "{commit}");
        }
    }
}
