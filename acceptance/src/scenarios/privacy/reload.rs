//! Tests `files.*.reload` with Caddy, which has a command for it, and with nginx, which takes a signal.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::site::{QUICK, Site};
use crate::process::wait_until;
use crate::scenario::Context;

fn caddy(directive: &str) -> String {
    format!(
        r#"
resource "homelab_app" "caddy" {{
  name    = "caddy"
  replicas = 1
  image   = {{ reference = "caddy:2" }}
  service = {{ ports = ["8080:80"] }}
  health  = {{ check = {{ http = {{ port = 80 }} }}, {QUICK}, healthy_deadline = "10s" }}
  files = {{
    "/etc/caddy/Caddyfile" = {{
      content = ":80 {{\n{directive}\n}}\n"
      reload  = {{ command = ["caddy", "reload", "--config", "/etc/caddy/Caddyfile"] }}
    }}
  }}
}}
"#
    )
}

/// Returns two apps on the ports 8081 and 8082. The second runs under an init, and has its file in a volume.
fn nginx(answer: &str) -> String {
    format!(
        r#"
resource "homelab_app" "nginx" {{
  count    = 2
  replicas = 1
  name     = "nginx${{count.index}}"
  image    = {{ reference = "nginx:1.26.3" }}
  service  = {{ ports = ["${{8081 + count.index}}:80"] }}
  workload = {{ init = count.index == 1 }}
  volumes  = count.index == 1 ? {{ conf = {{ path = "/etc/nginx/conf.d" }} }} : {{}}
  health   = {{ {QUICK} }}
  files = {{
    "/etc/nginx/conf.d/default.conf" = {{ content = "server {{ listen 80; return 200 {answer}; }}", reload = {{ signal = "SIGHUP" }} }}
  }}
}}
"#
    )
}

pub(super) fn outcomes(context: &Context) -> Result<()> {
    let site = Site::one_server(context, "reload")?;
    let runs = || ["caddy", "nginx0", "nginx1"].map(|app| site.run_of(app).ok());
    site.deploy(&(caddy("respond one") + &nginx("one")))?;
    let before = runs();
    site.declare(&(caddy("respond two") + &nginx("two")))?
        .expect_changes()?
        .says("replica 0: reload /etc/caddy/Caddyfile in generation 0, without a restart")?;
    site.workspace.apply_to_empty_plan()?;
    for port in [8080, 8081, 8082] {
        expect_answer(&site, port, "two")?;
    }

    for (directive, reason) in [
        ("nonsense", "unrecognized directive"),
        ("respond 500", "answered 500"),
    ] {
        site.declare(&(caddy(directive) + &nginx("two")))?
            .apply_fails_with("The reload of app caddy failed")?
            .says(reason)?;
        expect_answer(&site, 8080, "two")?;
    }
    ensure!(runs() == before, "an app has restarted");
    site.restart_by_force("caddy-g0")?;
    expect_answer(&site, 8080, "two")?;
    site.sh("$CTL restart caddy")?;
    expect_answer(&site, 8080, "two")?;

    // A stopped program can't prove a file, so it gets a new generation.
    site.observer().stop("caddy-g0")?;
    site.declare(&(caddy("respond three") + &nginx("two")))?
        .expect_changes()?
        .says("create generation 1")?;
    site.workspace.apply_to_empty_plan()?;
    expect_answer(&site, 8080, "three")
}

/// Waits for any answer, which must be the expected one.
fn expect_answer(site: &Site, port: u16, expected: &str) -> Result<()> {
    let member = site.lab.first().address();
    let mut answer = String::new();
    wait_until("the app answers", Duration::from_secs(30), || {
        answer = site.sh(&format!(
            "curl -s -m 3 --noproxy '*' {member}:{port} || true"
        ))?;
        Ok(!answer.is_empty())
    })?;
    ensure!(
        answer == expected,
        "port {port} answers {answer:?}, not {expected:?}"
    );
    Ok(())
}
