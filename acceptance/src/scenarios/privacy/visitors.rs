//! Tests the proxy behind a tunnel, for which curl stands, and a WebSocket through a reload.

use anyhow::{Result, ensure};

use super::site::{PUBLIC_CLIENT, QUICK, Site, curl};
use crate::scenario::Context;

/// Accepts a WebSocket, and sends back what it gets.
const ECHO: &str = r"while read -r line && echo $line | grep -q '[a-zA-Z]'; do :; done
printf 'HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n'
exec cat";

/// Opens a WebSocket, and sends a line after an apply and after Caddy's grace period.
const APPLY_BESIDE_A_WEBSOCKET: &str = r"await() { timeout 30 sh -c 'until grep -aq $0 answers; do sleep 0.2; done' $1; }
{
    printf 'GET / HTTP/1.1\r\nHost: chat.home.arpa\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n'
    await Switching && tofu apply </dev/null >&2 && sleep 6 && echo still-open && await still-open
} | openssl s_client -quiet -no_ign_eof -connect $PROXY:443 -servername chat.home.arpa >answers
grep -a still-open answers";

fn hcl(trusted: &str) -> String {
    format!(
        r#"
resource "homelab_app" "web" {{
  name     = "web"
  replicas = 1
  image    = {{ reference = "caddy:2" }}
  health   = {{ {QUICK}, check = {{ tcp = {{ port = 80 }} }} }}
  workload = {{ entrypoint = ["sh", "-c", "nc -ll -p 81 -e sh /echo.sh & exec caddy run --config /etc/caddy/Caddyfile"] }}
  files = {{
    "/echo.sh"             = {{ content = {ECHO:?} }}
    "/etc/caddy/Caddyfile" = {{ content = ":80\nrespond \"{{header.X-Forwarded-For}} at {{header.X-Forwarded-Host}}\"\n" }}
  }}
}}

locals {{
  web = homelab_app.web.workloads["0"].addresses[0]
}}

module "proxy" {{
  source = "MODULE"
  sites  = {{ for name, port in {{ chat = 81, private = 80, public = 80 }} : "${{name}}.home.arpa" => ["${{local.web}}:${{port}}"] }}
  access = {{
    "public.home.arpa" = {{ allow = ["everyone"], forward_auth = {{ endpoint = "${{local.web}}:80", uri = "/", path = "/login" }} }}
  }}
  trusted_proxies = {trusted}
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::one_server(context, "visitors")?;
    let member = site.lab.first().address().to_owned();
    site.workspace.set("PROXY", &member);
    let outside = format!("--interface {PUBLIC_CLIENT} -H 'X-Forwarded-For: 10.99.0.9'");
    site.deploy(&hcl("[]"))?;
    site.expect_status("chat.home.arpa", &outside, "403")?;
    // A tunnel that is not trusted connects from the LAN.
    for header in [
        "X-Forwarded-For: 203.0.113.9",
        "Forwarded: for=203.0.113.9",
        "CF-Connecting-IP: 203.0.113.9",
    ] {
        site.expect_status("private.home.arpa", &format!("-H '{header}'"), "403")?;
    }
    site.expect_status("private.home.arpa", "", "200")?;
    site.declare(&hcl(r#"["lan"]"#))?;
    site.sh(APPLY_BESIDE_A_WEBSOCKET)?;

    // A tunnel appends the visitor's address to the headers that the visitor has sent.
    let tunnelled =
        "-H 'X-Forwarded-For: 10.99.0.9, 203.0.113.9' -H 'X-Forwarded-Host: other.home.arpa'";
    for (options, status) in [("", "200"), (tunnelled, "403"), (outside.as_str(), "403")] {
        site.expect_status("private.home.arpa", options, status)?;
    }
    for path in ["", "login"] {
        let seen = site.sh(&format!(
            "{} -k {tunnelled}",
            curl("public.home.arpa", path)
        ))?;
        ensure!(
            seen == "203.0.113.9 at public.home.arpa",
            "/{path} sees {seen:?}"
        );
    }
    Ok(())
}
