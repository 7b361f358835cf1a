//! Tests that the current build is compatible with the data and the interface of earlier releases.
//!
//! Each release has a fixture that never changes: its state, and the objects that it left on a cluster of three.
//! Comments in the fixture's configuration describe the history of each app.

pub(super) mod agents;
mod features;
mod fleet;
mod interface;
mod points;
mod project;
mod restore;
mod servers;

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde_json::Value;

use crate::scenario::{Need, Scenario, Tier};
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
        tier: Tier::Scenarios,
        run: |context| fleet::taken_over(context, &FIRST),
    },
    Scenario {
        name: "a_fleet_of_the_second_release_is_taken_over_as_it_is",
        proves: "The current build opens the state and cluster of the second release, and the plan upgrades its \
                 agents. Its services answer after each apply, and its hold stays.",
        group: "releases",
        needs: &[Need::X86],
        seconds: 120,
        tier: Tier::Scenarios,
        run: |context| fleet::taken_over(context, &SECOND),
    },
    Scenario {
        name: "a_fleet_of_the_third_release_is_taken_over_as_it_is",
        proves: "The current build opens the state and cluster of the third release, with a stack, automatic updates and \
                 the module `proxy`. The plan changes only the agents, the proxy and restic. The stack's snapshot, rescue volumes, backup and \
                 copy can be restored.",
        group: "releases",
        needs: &[Need::X86, Need::Images, Need::S3],
        seconds: 150,
        tier: Tier::Scenarios,
        run: |context| fleet::taken_over(context, &THIRD),
    },
    Scenario {
        name: "a_fleet_of_the_fourth_release_is_taken_over_as_it_is",
        proves: "The current build opens the state and cluster of the fourth release, with an isolated stack, \
                 `homelab_trust` and the module `proxy`. The plan changes only the agents and the proxy. Its jobs, kept log, \
                 stopped app, reload and lease keep working.",
        group: "releases",
        needs: &[Need::X86, Need::Registry],
        seconds: 180,
        tier: Tier::Scenarios,
        run: |context| fleet::taken_over(context, &FOURTH),
    },
    Scenario {
        name: "a_fleet_of_the_fifth_release_is_taken_over_as_it_is",
        proves: "The current build opens a project of the fifth release's `init`, with its encrypted state and its secrets. \
                 The plan changes only the agents. Its private network, `lan`, `subpath`, kept root disk and an edited \
                 `write_once` file outlast changes, and its backups can be restored.",
        group: "releases",
        needs: &[Need::X86, Need::Images],
        seconds: 180,
        tier: Tier::Scenarios,
        run: |context| fleet::taken_over(context, &FIFTH),
    },
    Scenario {
        name: "the_first_apply_after_the_fifth_release_changes_only_the_agents",
        proves: "The current build opens the encrypted state, the secrets and the cluster of the fifth release. Its first \
                 apply restarts no app, and the apps still have their files and reach each other.",
        group: "releases",
        needs: &[Need::X86, Need::Images],
        seconds: 120,
        tier: Tier::Test,
        run: |context| fleet::upgraded(context, &FIFTH),
    },
    Scenario {
        name: "a_device_of_the_third_release_is_taken_over_as_it_is",
        proves: "The plan is empty for the state and the NATS buckets of the third release. The current agent gives the \
                 containers the same labels and volumes. An upgrade and a destroy work.",
        group: "releases",
        needs: &[Need::Registry],
        seconds: 20,
        tier: Tier::Test,
        run: super::devices::release::taken_over,
    },
    Scenario {
        name: "the_interface_of_earlier_releases_still_exists",
        proves: "Every resource, attribute, function and homelabctl option of the last release still exists with the same \
                 type, and no input has become required. The modules accept the variables of each release.",
        group: "releases",
        needs: &[],
        seconds: 6,
        tier: Tier::Test,
        run: interface::kept,
    },
    Scenario {
        name: "an_upgrade_from_the_last_release_restarts_no_workload",
        proves: "One apply replaces the agents of the last release without a lost connection. System and OCI containers \
                 keep their processes and their settings, also when the last release applies again.",
        group: "releases",
        needs: &[Need::History, Need::Registry],
        seconds: 120,
        tier: Tier::Scenarios,
        run: agents::from_the_last_release,
    },
    Scenario {
        name: "one_apply_upgrades_the_agents_and_changes_an_app",
        proves: "One apply upgrades the agents of the last release and rolls out a change, without a lost connection.",
        group: "releases",
        needs: &[Need::History],
        seconds: 120,
        tier: Tier::Soak,
        run: agents::upgraded_with_a_change,
    },
];

/// What a fixture has. OCI images need Incus 7.0 and [`servers::Servers`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    SystemContainers,
    /// OCI images, and the restore points of [`points`].
    Backups,
    /// OCI images, and what [`features`] uses.
    Failover,
    /// OCI images, and the project of `init` that [`project`] uses.
    Project,
}

pub(super) struct Release {
    folder: &'static str,
    /// The version that the release reported.
    version: &'static str,
    content: Content,
    /// The alias of the fixture's image.
    image: &'static str,
    /// The resources that the current build's first plan changes.
    changes: &'static [&'static str],
    /// The workloads that the first apply replaces, because today's module declares other settings.
    replaces: &'static [&'static str],
    /// The warnings expected in every plan while the apps exist.
    warnings: &'static [&'static str],
    /// The HTTP endpoints of the release's apps.
    endpoints: &'static [&'static str],
}

/// The resources of the module `proxy`.
const PROXY: &str = "module.proxy.homelab_app.this";
const PROXY_SITES: &str = "module.proxy.terraform_data.sites";

/// Commit 0d270e4.
const FIRST: Release = Release {
    folder: "first-release",
    version: "0.1.0",
    content: Content::SystemContainers,
    image: "first/v1",
    changes: &["homelab_app.failed"],
    replaces: &[],
    warnings: &[],
    endpoints: &[],
};

/// Commit a808cbe.
const SECOND: Release = Release {
    folder: "second-release",
    version: "0.1.0",
    content: Content::SystemContainers,
    image: "second/v1",
    changes: &["homelab_app.agent", "homelab_app.failed"],
    replaces: &[],
    warnings: &["App failed is on hold", "looking into it"],
    endpoints: &["10.99.0.220:80", "10.99.0.12:8080"],
};

/// Commit 052d7a3.
pub(super) const THIRD: Release = Release {
    folder: "third-release",
    version: "0.2.0",
    content: Content::Backups,
    image: "third:v1",
    // The stack gets today's default image of restic.
    changes: &[
        "homelab_app.agent",
        "homelab_stack.wiki",
        PROXY,
        PROXY_SITES,
    ],
    replaces: &["proxy-g0"],
    warnings: &[],
    endpoints: &["10.99.0.220:80", "10.99.0.11:443"],
};

/// Commit c1a2aaa.
const FOURTH: Release = Release {
    folder: "fourth-release",
    version: "0.3.0",
    content: Content::Failover,
    image: "fourth:v1",
    changes: &["homelab_app.agent", PROXY, PROXY_SITES],
    // A proxy without private networks gets `reaches_all_ports`.
    replaces: &["proxy-g0"],
    warnings: &[],
    endpoints: &["10.99.0.220:80", "10.99.0.221:80", "10.99.0.11:443"],
};

/// Commit ffdc8bc.
const FIFTH: Release = Release {
    folder: "fifth-release",
    version: "0.4.0",
    content: Content::Project,
    image: "fifth:v1",
    changes: &["homelab_app.agent"],
    replaces: &[],
    warnings: &[],
    endpoints: &["10.99.0.220:80", "10.99.0.53:80"],
};

const RELEASES: [Release; 5] = [FIRST, SECOND, THIRD, FOURTH, FIFTH];

const LAST: &Release = &FIFTH;

fn fixtures() -> PathBuf {
    repository().join("acceptance/fixtures")
}

impl Release {
    fn has_oci_images(&self) -> bool {
        self.content != Content::SystemContainers
    }

    fn path(&self, name: &str) -> PathBuf {
        fixtures().join(self.folder).join(name)
    }

    pub(super) fn text(&self, name: &str) -> Result<String> {
        let path = self.path(name);
        fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))
    }

    /// Reads a configuration, and points the sources of its modules to the current ones.
    fn configuration(&self, name: &str) -> Result<String> {
        let mut text = self.text(name)?;
        for module in ["fleet", "cluster", "nats", "proxy"] {
            let path = repository().join("modules").join(module);
            text = text.replace(
                &format!("{:?}", module.to_uppercase()),
                &format!("{path:?}"),
            );
        }
        Ok(text)
    }

    pub(super) fn json(&self, name: &str) -> Result<Value> {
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
