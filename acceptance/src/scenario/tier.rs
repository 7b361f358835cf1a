//! Says which `make` targets run a scenario.

/// The quickest `make` target that runs a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    /// One scenario for each main feature. `make test` and `make scenarios` run it too.
    Smoke,
    /// One scenario for each other feature, and most that take only seconds. `make scenarios` runs it too.
    Test,
    /// Variants and further faults. CI runs some in its spare time, and `make soak` runs all.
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
        // On two slow cores, the build, the lints and the unit tests leave CI about half an hour for scenarios.
        for (tier, limit) in [(Tier::Smoke, 750), (Tier::Test, 3650)] {
            let seconds: u32 = up_to(tier).iter().map(|one| one.seconds).sum();
            assert!(
                (1..=limit).contains(&seconds),
                "the scenarios of `{}` take {seconds} s, and the limit is {limit} s; give one a later tier",
                tier.command()
            );
        }
    }

    /// A long scenario rarely fits into CI's spare time. Lower the number when you shorten one, and never raise it.
    #[test]
    fn a_new_scenario_of_ci_declares_at_most_two_minutes() {
        const OLD_LONG_SCENARIOS: usize = 42;
        let mut long = up_to(Tier::Scenarios);
        long.retain(|one| one.seconds > 120);
        assert_eq!(
            long.len(),
            OLD_LONG_SCENARIOS,
            "split a new scenario of more than 120 s, or give it `Tier::Soak`: {:#?}",
            Vec::from_iter(long.iter().map(|one| one.name))
        );
    }

    /// A new feature must not push these out of CI.
    #[test]
    fn make_test_runs_the_key_scenarios() {
        let names = Vec::from_iter(up_to(Tier::Test).iter().map(|one| one.name));
        for key in [
            "the_readme_example_and_prometheus_run_on_another_member",
            "logs_follows_an_app_and_leaves_a_failed_rollout_its_output",
            "a_renamed_app_gets_its_data_from_its_volume_and_over_sftp",
            "postgresql_survives_a_bad_upgrade_and_a_power_cut",
            "the_proxy_gets_a_certificate_and_keeps_it",
            "an_address_follows_its_app",
            "an_apply_crosses_two_nats_and_survives_a_restart_of_the_hub",
        ] {
            assert!(names.contains(&key), "`make test` must run {key}");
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
