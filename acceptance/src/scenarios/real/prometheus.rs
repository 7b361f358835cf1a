//! Tests Prometheus, whose image runs as `nobody`, with a config file, a command and a volume.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;

use super::site::Site;
use crate::process::wait_until;
use crate::scenarios::exec_in;
use crate::scenarios::service::client::Client;

const APP: &str = r#"
resource "homelab_app" "prometheus" {
  name     = "prometheus"
  type     = "generic-exclusive"
  replicas = 1
  image    = { reference = "prom/prometheus:v2.53.4" }
  volumes  = { data = { path = "/prometheus" } }
  service  = { ports = ["9090"] }
  health   = { check = { http = { port = 9090, path = "/-/ready" } }, min_healthy_time = "2s", healthy_deadline = "1m" }
  workload = {
    command = ["--config.file=/etc/metrics/main.yml", "--storage.tsdb.path=/prometheus", "--web.page-title=My $HOME; lab"]
  }

  files = {
    "/etc/metrics/main.yml" = {
      content = <<-EOT
        global:
          scrape_interval: 1s
        scrape_configs:
          - job_name: first
            static_configs:
              - targets: ["127.0.0.1:9090"]
      EOT
    }
  }
}
"#;

pub(super) fn check(site: &Site) -> Result<()> {
    let workspace = &site.workspace;
    workspace.deploy(APP)?;
    let client = site.client("prometheus")?;
    expect_nobody(site)?;
    let flags = api(&client, "status/flags")?;
    ensure!(flags["web.page-title"] == "My $HOME; lab", "{flags}");
    wait_for_samples(&client, "first")?;

    site.edit("job_name: first", "job_name: second")?;
    workspace
        .expect_changes()?
        .says("scrape_configs: - - job_name: first + - job_name: second static_configs:")?;
    workspace.apply()?.succeeded()?;
    wait_for_samples(&client, "second")?;
    // The volume still has the samples that the first generation wrote.
    wait_for_samples(&client, "first")?;

    site.edit("static_configs", "static_konfigs")?;
    workspace.apply_fails_with("field static_konfigs not found")?;
    site.expect_tag("prometheus", "v2.53.4")?;
    wait_for_samples(&client, "second")?;
    let config = api(&client, "status/config")?["yaml"].to_string();
    ensure!(config.contains("job_name: second"), "{config}");

    site.edit("static_konfigs", "static_configs")?;
    workspace.apply_to_empty_plan().map(drop)
}

/// Checks that Prometheus runs as `nobody`, and that its data belongs to that user.
fn expect_nobody(site: &Site) -> Result<()> {
    let observer = site.lab.observer();
    let name = observer.workloads("prometheus")?.remove(0).name;
    let check = "test $(stat -c %u /proc/$(pidof prometheus)) = 65534 && test $(stat -c %u /prometheus/wal) = 65534";
    exec_in(&observer, &name, check)
}

/// Waits until Prometheus has stored a successful scrape of this job.
fn wait_for_samples(client: &Client, job: &str) -> Result<()> {
    let query = format!("query?query=max_over_time(up%7Bjob=%22{job}%22%7D%5B1h%5D)");
    let what = format!("Prometheus has samples of the job {job}");
    wait_until(&what, Duration::from_secs(60), || {
        Ok(api(client, &query).is_ok_and(|data| data["result"][0]["value"][1] == "1"))
    })
}

fn api(client: &Client, path: &str) -> Result<Value> {
    let mut answer: Value = serde_json::from_str(&client.get(&format!("/api/v1/{path}"))?)?;
    Ok(answer["data"].take())
}
