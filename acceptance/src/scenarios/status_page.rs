//! Tests the agent's status page in a real browser, and its metrics in a real Prometheus.

mod alerts;
pub(crate) mod browser;
mod cluster;
pub(crate) mod fleets;
mod looks;
mod network;
pub(crate) mod page_process;
pub(crate) mod prometheus;
pub(crate) mod server;

use std::time::Duration;

use crate::scenario::{Need, Scenario, Tier};

/// The timeout for anything that should take seconds.
const TIMEOUT: Duration = Duration::from_secs(120);

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "the_status_page_works_in_a_browser",
        proves: "Chromium shows a healthy fleet, a rollout and a failed member on a phone and a desktop. The page refreshes \
                 itself, says when it is outdated, and shows hostile text as text.",
        group: "status-page",
        needs: &[Need::Chromium],
        seconds: 40,
        tier: Tier::Scenarios,
        run: |context| network::isolated(|| looks::run(context)),
    },
    Scenario {
        name: "each_alert_fires_once_in_prometheus",
        proves: "Prometheus scrapes three agents. Each alert fires once, none fires for a healthy fleet or for outdated data, \
                 and each query of the dashboard returns data.",
        group: "status-page",
        needs: &[Need::Images],
        seconds: 20,
        tier: Tier::Scenarios,
        run: |context| network::isolated(|| alerts::run(context)),
    },
    Scenario {
        name: "a_process_without_rights_serves_the_status_page",
        proves: "The server's port shows a real app. The serving process can't open the Incus socket, and comes back after \
                 a kill. Removing `status_page` closes the port.",
        group: "status-page",
        needs: &[Need::Incus7],
        seconds: 45,
        tier: Tier::Scenarios,
        run: server::run,
    },
    Scenario {
        name: "the_status_page_follows_a_cluster",
        proves: "Chromium and Prometheus follow three members through a rollout, an upgrade of the agents, a failed member \
                 and the loss of quorum.",
        group: "status-page",
        needs: &[Need::Chromium, Need::Images],
        seconds: 300,
        tier: Tier::Soak,
        run: cluster::run,
    },
];
