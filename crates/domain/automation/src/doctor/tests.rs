//! Tests the findings that a lab can't easily have. A scenario covers the others.

use domain_spec::app::Extension;

use super::*;

/// Returns the summaries that `change` adds to the report about one server with this Incus.
fn added(version: &str, change: impl FnOnce(&mut Observation)) -> Vec<String> {
    let summaries = |version: &str, observation: &Observation| {
        let mut facts = Facts::default();
        facts.server.version = version.to_owned();
        facts
            .server
            .extensions
            .insert(Extension::OCI_PROCESS.name.to_owned());
        let report = report(observation, &Fleet::default(), &facts);
        Vec::from_iter(
            report
                .problems
                .into_iter()
                .chain(report.notes)
                .map(|one| one.summary),
        )
    };
    let mut observation = Observation::default();
    let before = summaries("7.0.2", &observation);
    observation.machines.push(machine("m1", version));
    change(&mut observation);
    let mut after = summaries(version, &observation);
    after.retain(|one| !before.contains(one));
    after
}

fn machine(name: &str, version: &str) -> Machine {
    Machine {
        name: name.to_owned(),
        incus_version: version.to_owned(),
        ..Machine::default()
    }
}

#[test]
fn names_mixed_faulty_and_untested_versions_of_incus() {
    assert_eq!(
        added("7.0.3", |seen| seen.machines.push(machine("m2", "7.0.2"))),
        ["The members run different versions of Incus: 7.0.3 on m1, 7.0.2 on m2"]
    );
    assert_eq!(
        added("7.3", |_| ()),
        ["Incus 7.3 hides a volume above or inside a VOLUME of its image"]
    );
    assert_eq!(
        added("7.5", |_| ()),
        ["Incus 7.5 is a monthly release, with which homelab is untested"]
    );
}

#[test]
fn compares_the_version_of_opentofu_by_numbers() {
    for (version, findings) in [("1.9.4", 1), ("1.10.0", 1), ("1.11.0-dev", 0), ("2.0.0", 0)] {
        assert_eq!(
            added("7.0.2", |seen| seen.tofu_version = Some(version.to_owned())).len(),
            findings,
            "{version}"
        );
    }
}

#[test]
fn a_slow_response_is_no_wrong_clock() {
    let with_clock = |shown| {
        added("7.0.2", |seen| {
            seen.machines[0].clock = Some(ClockReading {
                sent: Moment(100_000),
                shown: Moment(shown),
                received: Moment(130_000),
            })
        })
    };
    assert!(with_clock(99_000).is_empty() && with_clock(130_000).is_empty());
    assert_eq!(
        with_clock(40_000),
        ["The clock of m1 is 1m behind this computer"]
    );
    assert_eq!(
        with_clock(140_000),
        ["The clock of m1 is 10s ahead of this computer"]
    );
}
