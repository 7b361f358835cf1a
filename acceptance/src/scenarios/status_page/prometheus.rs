//! Runs Prometheus with the files of `examples/monitoring`, and asks it for alerts and for the dashboard's queries.

use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::TIMEOUT;
use super::network::{Daemon, ask};
use crate::lab::images;
use crate::process::wait_until;
use crate::tofu::repository;

const ADDRESS: &str = "127.0.0.1:9090";

pub(crate) struct Prometheus {
    _server: Daemon,
}

fn example(name: &str) -> Result<String> {
    Ok(fs::read_to_string(
        repository().join("examples/monitoring").join(name),
    )?)
}

/// Returns the names of all alerts in the example.
pub(super) fn alert_names() -> Result<Vec<String>> {
    let rules = example("alerts.yml")?;
    Ok(rules
        .lines()
        .filter_map(|line| line.trim().strip_prefix("- alert: "))
        .map(str::to_owned)
        .collect())
}

/// Returns the queries of all panels of the dashboard.
pub(super) fn dashboard_queries() -> Result<Vec<String>> {
    let dashboard: Value = serde_json::from_str(&example("dashboard.json")?)?;
    let panels = dashboard["panels"].as_array().context("panels")?;
    let targets = panels
        .iter()
        .filter_map(|panel| panel["targets"].as_array())
        .flatten();
    targets
        .map(|target| {
            Ok(target["expr"]
                .as_str()
                .context("a query")?
                .replace("$job", "homelab-agents"))
        })
        .collect()
}

impl Prometheus {
    /// Scrapes the open status pages `targets`.
    pub(super) fn start(targets: &[String]) -> Result<Prometheus> {
        Self::start_with(targets, &[])
    }

    /// Scrapes up to three `targets` every two seconds. `files` has the key and the root for consoles. Alerts begin and end
    /// without their delays.
    pub(crate) fn start_with(targets: &[String], files: &[(&str, String)]) -> Result<Prometheus> {
        let example_text = example("prometheus.yml")?.replace("15s", "2s");
        let is_for_console = |line: &str| {
            ["scheme:", "tls_config:", "authorization:"]
                .iter()
                .any(|key| line.contains(key))
        };
        let lines = example_text
            .lines()
            .filter(|line| !files.is_empty() || !is_for_console(line));
        let mut config = Vec::from_iter(lines).join("\n");
        for (number, target) in (11..).zip(targets) {
            config = config.replace(&format!("192.168.1.{number}:9441"), target);
        }
        let rules = example("alerts.yml")?;
        let rules = rules.lines().filter(|line| !line.contains("for: "));
        let folder = tempfile::tempdir()?;
        fs::write(folder.path().join("prometheus.yml"), config)?;
        for (name, text) in files {
            fs::write(folder.path().join(name), text)?;
        }
        fs::write(
            folder.path().join("alerts.yml"),
            Vec::from_iter(rules).join("\n"),
        )?;
        let mut command = Command::new(images().join("bin/prometheus"));
        command.args([
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
            "--web.listen-address",
            ADDRESS,
        ]);
        let mut server = Daemon::start(command, folder)?;
        server.wait_until_ready(ADDRESS, "/-/ready")?;
        Ok(Prometheus { _server: server })
    }

    /// Returns the series of an instant query.
    pub(super) fn query(&self, query: &str) -> Result<Vec<Value>> {
        let encoded = String::from_iter(query.bytes().map(|byte| format!("%{byte:02X}")));
        let (head, answer) = ask(
            ADDRESS,
            ("POST", "/api/v1/query"),
            "application/x-www-form-urlencoded",
            &format!("query={encoded}"),
        )?;
        ensure!(head.status() == 200, "{query}: {answer}");
        Ok(serde_json::from_value(
            serde_json::from_str::<Value>(&answer)?["data"]["result"].take(),
        )?)
    }

    pub(crate) fn wait_for_data(&self, query: &str) -> Result<()> {
        wait_until(&format!("{query} returns data"), TIMEOUT, || {
            Ok(!self.query(query)?.is_empty())
        })
    }

    /// Waits until exactly these alerts fire, each of them once.
    pub(super) fn wait_for_alerts(&self, expected: &[&str]) -> Result<()> {
        let mut expected = expected.to_vec();
        expected.sort_unstable();
        let mut firing = Vec::new();
        let waited = wait_until(&format!("{expected:?} fire"), TIMEOUT, || {
            let alerts = self.query(r#"ALERTS{alertstate="firing"}"#)?;
            firing = Vec::from_iter(
                alerts
                    .iter()
                    .filter_map(|alert| alert["metric"]["alertname"].as_str())
                    .map(str::to_owned),
            );
            firing.sort_unstable();
            Ok(firing == expected)
        });
        waited.with_context(|| format!("{firing:?} fire"))
    }
}
