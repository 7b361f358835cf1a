//! Says which `make` targets run a scenario.

/// The quickest `make` target that runs a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    /// One scenario for each main feature. `make test` and `make scenarios` run it too.
    Smoke,
    /// One scenario for each other feature, and most that take only seconds. `make scenarios` runs it too.
    Test,
    /// Variants and further faults. `make soak` runs them too, and so the nightly workflow does.
    Scenarios,
    /// Scenarios that take long or need the machine for themselves.
    Soak,
}

impl Tier {
    pub fn command(self) -> &'static str {
        match self {
            Tier::Smoke => "make smoke",
            Tier::Test => "make test",
            Tier::Scenarios => "make scenarios",
            Tier::Soak => "make soak",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Need;
    use crate::scenarios::up_to;

    #[test]
    fn the_quick_targets_keep_to_their_time() {
        // Two cores run five scenarios at a time.
        for (tier, limit) in [(Tier::Smoke, 750), (Tier::Test, 3300)] {
            let seconds: u32 = up_to(tier).iter().map(|one| one.seconds).sum();
            assert!(
                (1..=limit).contains(&seconds),
                "the scenarios of `{}` take {seconds} s, and the limit is {limit} s; give one a later tier",
                tier.command()
            );
        }
    }

    #[test]
    fn make_test_compiles_no_earlier_release() {
        for scenario in up_to(Tier::Test) {
            assert!(
                !scenario.needs.contains(&Need::History),
                "{}",
                scenario.name
            );
        }
    }
}
