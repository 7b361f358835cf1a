//! Tests the first content and the owners of volumes, on another member than the endpoint's.

use anyhow::Result;
use serde_json::json;

use super::{app, stack};
use crate::lab::POOL;
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::real::site::Site;

/// In the image of Prometheus, `nobody` owns this file and its folder, and the empty folder `/prometheus`.
const FILE: &str = "/etc/prometheus/prometheus.yml";
const PROMETHEUS: &str = "prom/prometheus:v2.53.4";

/// Returns an app that exits unless `check` succeeds at its start.
fn sleeper(name: &str, image: &str, user: &str, check: &str, volumes: &str) -> String {
    let attributes = format!(
        r#"stack    = homelab_stack.site.name
  image    = {{ reference = "{image}" }}
  workload = {{ user = "{user}", entrypoint = ["/bin/sh", "-c", "{check} || exit 1; trap exit TERM; sleep 9999 & wait"] }}
  volumes  = {{ {volumes} }}"#
    );
    app(name, "exclusive", &attributes)
}

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::up(&context.programs, "first-content", 2)?;
    let observer = site.lab.observer();
    let expect = |app: &str, path: &str, expected: &str| {
        let check = format!("test \"$(stat -c '%u:%g %a' {path})\" = '{expected}'");
        exec_in(&observer, &observer.only_workload(app)?.name, &check)
    };
    let config = r#"config = { from_stack = "config", path = "/etc/prometheus" }"#;
    let stack = stack(
        "site",
        r#"member  = "m2"
  volumes = { config = {}, data = {}, inbox = {}, pages = { owner = "33:33", mode = "2775" } }"#,
    );
    // Caddy starts first. Its image has nothing for `config`.
    let volumes = r#"config = { from_stack = "config", path = "/etc/prometheus", read_only = true },
    pages = { from_stack = "pages", path = "/usr/share/caddy" }, inbox = { from_stack = "inbox", path = "/etc/caddy" },
    own = { path = "/srv", owner = "33:33" }"#;
    let first = stack + &sleeper("caddy", "caddy:2", "7:7", "true", volumes);
    site.workspace.deploy(&first)?;
    expect("caddy", "/usr/share/caddy", "33:33 2775")?;
    expect("caddy", "/usr/share/caddy/index.html", "0:0 644")?;
    expect("caddy", "/etc/caddy", "7:7 755")?;
    expect("caddy", "/etc/caddy/Caddyfile", "0:0 644")?;

    let volumes = format!(
        r#"{config}, data = {{ from_stack = "data", path = "/prometheus" }}, own = {{ path = "/missing" }}"#
    );
    let pair = ["web", "cron"].map(|name| {
        sleeper(
            name,
            PROMETHEUS,
            "0:0",
            &format!("echo {name} >>{FILE}"),
            &volumes,
        )
    });
    site.workspace.deploy(&(first + &pair.concat()))?;
    expect("web", "/etc/prometheus", "65534:65534 755")?;
    expect("web", "/missing", "0:0 755")?;
    expect("cron", "/prometheus", "65534:65534 755")?;
    exec_in(
        &observer,
        "caddy-g0",
        &format!("test \"$(sort {FILE} | xargs)\" = 'cron web {{}}'"),
    )?;

    // Incus relays no SFTP request for a volume whose name several members have.
    for name in ["stack.site.pages", "caddy-own"] {
        let path = format!("/1.0/storage-pools/{POOL}/volumes/custom");
        let mut copy = json!({ "name": name });
        // A stack refuses a volume of its name without its keys.
        if name.starts_with("stack.") {
            copy["config"] = observer.get(&format!("{path}/{name}"))?["config"].take();
        }
        observer.post(&format!("{path}?target=m1"), &copy)?;
    }
    site.edit("33:33", "34:34")?;
    site.workspace.apply_to_empty_plan()?;
    expect("caddy", "/usr/share/caddy", "34:34 2775")?;
    expect("caddy", "/srv", "34:34 755")
}
