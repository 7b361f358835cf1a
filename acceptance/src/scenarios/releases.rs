//! Tests that the current build is compatible with the data and the interface of earlier releases.
//!
//! Each release has a fixture that never changes: its schema, and the objects that it left on a cluster of three.
//! Comments in the fixture's configuration describe the history of each app.

pub(super) mod agents;
mod fleet;
mod interface;
mod restore;

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde_json::Value;

use crate::scenario::{Need, Scenario};
use crate::tofu::repository;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_fleet_of_the_first_release_is_taken_over_as_it_is",
        proves: "The current build opens the state and cluster of the first release. The plan changes only the app \
                 whose last rollout failed, and reverting that app restarts nothing. Rollouts, scaling and destroy \
                 work.",
        group: "releases",
        needs: &[Need::X86],
        seconds: 100,
        run: |context| fleet::taken_over(context, &FIRST),
    },
    Scenario {
        name: "a_fleet_of_the_second_release_is_taken_over_as_it_is",
        proves: "The current build opens the state and cluster of the second release, and the plan upgrades its \
                 agents. Its services answer after each apply, and its hold stays.",
        group: "releases",
        needs: &[Need::X86],
        seconds: 120,
        run: |context| fleet::taken_over(context, &SECOND),
    },
    Scenario {
        name: "the_interface_of_earlier_releases_still_exists",
        proves: "Every resource, attribute, function, module variable and homelabctl option of each earlier release \
                 still exists with the same type. No input has become required.",
        group: "releases",
        needs: &[],
        seconds: 6,
        run: |context| {
            RELEASES
                .iter()
                .try_for_each(|release| interface::kept(context, release))
        },
    },
    Scenario {
        name: "one_apply_upgrades_the_agents_and_adds_a_new_setting",
        proves: "With the agents of the last release, an apply of the app alone refuses `files`. One apply of everything \
                 upgrades the agents and adds `files` without a lost connection. The last release then leaves the app alone.",
        group: "releases",
        needs: &[Need::History],
        seconds: 120,
        run: agents::upgraded,
    },
];

struct Release {
    folder: &'static str,
    /// The version that the release reported.
    version: &'static str,
    /// The alias of the fixture's image.
    image: &'static str,
    /// The resources that the current build's first plan changes.
    changes: &'static [&'static str],
    /// The warnings expected in every plan while the apps exist.
    warnings: &'static [&'static str],
    /// The HTTP endpoints of the release's apps.
    endpoints: &'static [&'static str],
}

/// Commit 0d270e4.
const FIRST: Release = Release {
    folder: "first-release",
    version: "0.1.0",
    image: "first/v1",
    changes: &["homelab_app.failed"],
    warnings: &[],
    endpoints: &[],
};

/// Commit a808cbe.
const SECOND: Release = Release {
    folder: "second-release",
    version: "0.1.0",
    image: "second/v1",
    changes: &["homelab_app.agent", "homelab_app.failed"],
    warnings: &["App failed is on hold", "looking into it"],
    endpoints: &["10.99.0.220:80", "10.99.0.12:8080"],
};

const RELEASES: [Release; 2] = [FIRST, SECOND];

fn fixtures() -> PathBuf {
    repository().join("acceptance/fixtures")
}

impl Release {
    fn path(&self, name: &str) -> PathBuf {
        fixtures().join(self.folder).join(name)
    }

    fn text(&self, name: &str) -> Result<String> {
        let path = self.path(name);
        fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))
    }

    fn json(&self, name: &str) -> Result<Value> {
        serde_json::from_str(&self.text(name)?)
            .with_context(|| format!("parsing {name} of {}", self.folder))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The current version must be higher than every released version. Otherwise the provider would not upgrade the
    /// agents.
    #[test]
    fn the_version_is_higher_than_that_of_every_fixture() {
        let numbers = |version: &str| -> Vec<u64> {
            let parts = version.split(['.', '-']).take(3);
            parts.map(|part| part.parse().expect("a number")).collect()
        };
        let today = env!("CARGO_PKG_VERSION");
        for Release {
            folder, version, ..
        } in RELEASES
        {
            assert!(
                numbers(today) > numbers(version),
                "{folder} has version {version}; raise {today} in Cargo.toml"
            );
        }
    }

    #[test]
    fn every_fixture_is_a_listed_release() {
        let entries = fs::read_dir(fixtures()).expect("the fixtures");
        let mut found: Vec<PathBuf> = entries
            .map(|entry| entry.expect("a folder").path().join("state.json"))
            .filter(|state| state.exists())
            .collect();
        let mut listed = RELEASES.map(|release| release.path("state.json"));
        found.sort();
        listed.sort();
        assert_eq!(found, listed);
    }
}
