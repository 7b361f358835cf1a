//! Tests the alert rules and the dashboard's queries against the metrics of three agents.

use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::fleets;
use super::page_process::PageProcess;
use super::prometheus::{Prometheus, alert_names, dashboard_queries};
use crate::lab::images;
use crate::process;
use crate::scenario::Context;
use crate::tofu::repository;

pub(super) fn run(context: &Context) -> Result<()> {
    let delays = repository().join("acceptance/fixtures/monitoring/delays.yml");
    process::run(
        Command::new(images().join("bin/promtool"))
            .args(["test", "rules"])
            .arg(delays),
    )?;

    let agents = (0..3)
        .map(|_| PageProcess::start(context))
        .collect::<Result<Vec<_>>>()?;
    let feed = |status: Value| agents.iter().try_for_each(|agent| agent.feed(&status));
    let prometheus = Prometheus::start(
        &agents
            .iter()
            .map(PageProcess::publish)
            .collect::<Result<Vec<_>>>()?,
    )?;
    prometheus.wait_for_data("sum(up) == 3")?;

    feed(fleets::broken())?;
    prometheus.wait_for_data("sum(homelab_agent_up_to_date) == 3")?;
    prometheus.wait_for_alerts(&Vec::from_iter(alert_names()?.iter().map(String::as_str)))?;
    let suspects = prometheus.query(r#"homelab_join_state{state="suspect"}"#)?;
    ensure!(
        suspects.len() == 3 && suspects[0]["metric"]["member"] == fleets::HOSTILE,
        "{suspects:?}"
    );
    counts_the_fleet_once(&prometheus)?;

    // One agent is cut off, and still remembers the broken fleet.
    let mut outdated = fleets::broken();
    outdated["read_error"] = json!("the cluster has no leader");
    feed(fleets::healthy())?;
    agents[2].feed(&outdated)?;
    prometheus.wait_for_data("sum(homelab_agent_up_to_date) == 2")?;
    prometheus.wait_for_alerts(&[])?;

    drop(agents);
    prometheus.wait_for_data("sum(up) == 0")?;
    prometheus.wait_for_alerts(&["HomelabNoAgentActs"])
}

/// Checks that each query of the dashboard returns data, and the same as if only one agent had answered.
fn counts_the_fleet_once(prometheus: &Prometheus) -> Result<()> {
    let queries = dashboard_queries()?;
    ensure!(!queries.is_empty(), "the dashboard has no query");
    let one = format!(
        "{{instance={},job=",
        prometheus.query("up")?[0]["metric"]["instance"]
    );
    for query in queries {
        prometheus.wait_for_data(&query)?;
        if !query.contains("homelab_agent_") {
            let of_one = query.replace("{job=", &one);
            let differing =
                prometheus.query(&format!("({query}) unless ({query}) == ({of_one})"))?;
            ensure!(
                differing.is_empty(),
                "{query} counts several agents: {differing:?}"
            );
        }
    }
    Ok(())
}
