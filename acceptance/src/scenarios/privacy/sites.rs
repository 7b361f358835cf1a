//! Tests that the proxy gains sites under load, and who may open them.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use super::site::{PUBLIC_CLIENT, QUICK, Site, curl, web_server};
use crate::scenario::Context;

/// The bcrypt hash of `secret`.
const HASH: &str = "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";

const DOWNLOAD_BYTES: u64 = 60 << 20;

/// Admits requests with a cookie, and names their user. Another port shows the login headers that the proxy has passed on.
const AUTHENTICATOR: &str = r#":80 {
    @known header Cookie session=anna
    header @known Remote-User anna
    respond @known 200
    respond 401
}
:81 {
    respond "user {header.Remote-User}{header.Remote-Groups}{header.Authorization}"
}
"#;

/// The apps are on the shared bridge, and the proxy reaches them at their addresses there.
fn hcl(more_sites: &str, inputs: &str) -> String {
    let server = web_server(&format!("truncate -s {DOWNLOAD_BYTES} big;"));
    format!(
        r#"
resource "homelab_app" "web" {{
  name   = "web"
  replicas = 1
  health = {{ {QUICK}, check = {{ http = {{ port = 80 }} }} }}
  {server}
}}

resource "homelab_app" "login" {{
  name   = "login"
  replicas = 1
  image  = {{ reference = "caddy:2" }}
  files  = {{ "/etc/caddy/Caddyfile" = {{ content = {AUTHENTICATOR:?} }} }}
  health = {{ {QUICK}, check = {{ tcp = {{ port = 80 }} }} }}
}}

locals {{
  web   = ["${{homelab_app.web.workloads["0"].addresses[0]}}:80"]
  login = homelab_app.login.workloads["0"].addresses[0]
}}

module "proxy" {{
  source = "MODULE"
  sites = {{
    "web.home.arpa" = local.web
    {more_sites}
  }}
  {inputs}
}}
"#
    )
}

const MORE_SITES: &str = r#""office.home.arpa" = local.web
    "password.home.arpa" = ["${local.login}:81"]
    "login.home.arpa" = ["${local.login}:81"]
    "nas.home.arpa" = ["https://10.99.0.254:443"]
    "unverified.home.arpa" = ["https://10.99.0.254:443"]"#;

fn inputs(authority: &Path) -> String {
    format!(
        r#"networks = {{ office = ["{PUBLIC_CLIENT}/32"] }}
  access = {{
    "office.home.arpa"   = {{ allow = ["office"] }}
    "password.home.arpa" = {{ allow = ["everyone"], users = {{ anna = "{HASH}" }} }}
    "login.home.arpa"    = {{ forward_auth = {{ endpoint = "${{local.login}}:80", uri = "/verify", copy_headers = ["Remote-User", "Remote-Groups"] }} }}
  }}
  upstream_tls = {{ "nas.home.arpa" = {{ server_name = "docker.io", root_certificate = file({authority:?}) }} }}"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::one_server(context, "sites")?;
    let member = site.lab.first().address().to_owned();
    site.workspace.set("PROXY", &member);
    site.deploy(&hcl("", ""))?;
    site.expect_status("web.home.arpa", "", "200")?;
    let before = site.run_of("proxy")?;

    let authority = site.lab.directory().join("public/ca.crt");
    site.declare(&hcl(MORE_SITES, &inputs(&authority)))?
        .expect_changes()?
        .says("without a restart")?
        .says_not("create generation")?;
    apply_under_load(&site)?;
    ensure!(site.run_of("proxy")? == before, "the proxy has restarted");

    let public = &format!("--interface {PUBLIC_CLIENT}");
    for (host, options, status) in [
        ("web", public.as_str(), "403"),
        (
            "web",
            &format!("{public} -H 'X-Forwarded-For: 10.99.0.9'"),
            "403",
        ),
        ("office", public, "200"),
        (
            "office",
            &format!("{public} -H 'Host: web.home.arpa'"),
            "403",
        ),
        ("office", "", "403"),
        ("password", public, "401"),
        ("password", "-u anna:wrong", "401"),
        ("password", &format!("{public} -u anna:secret"), "200"),
        ("login", "", "401"),
        ("login", &format!("{public} -b session=anna"), "403"),
        ("nas", "", "200"),
        ("unverified", "", "502"),
    ] {
        site.expect_status(&format!("{host}.home.arpa"), options, status)?;
    }
    let user = site.sh(&format!(
        "{} -k -b session=anna -H 'Remote-User: root'",
        curl("login.home.arpa", "")
    ))?;
    ensure!(user == "user anna", "the app sees {user:?}");
    let user = site.sh(&format!(
        "{} -k -u anna:secret",
        curl("password.home.arpa", "")
    ))?;
    ensure!(user == "user", "the app sees {user:?}");

    let address = site.observer().instance_address(&before.0)?;
    site.workspace
        .shell(&format!(
            "$CTL exec web -- nc -w 3 {address} 443 </dev/null"
        ))?
        .succeeded()?;
    site.workspace
        .shell(&format!(
            "$CTL exec web -- nc -w 3 {address} 2019 </dev/null"
        ))?
        .failed()?;
    site.workspace.expect_empty_plan().map(drop)
}

/// The download takes longer than the apply and than Caddy's grace period together.
///
/// Caddy sends GOAWAY on a connection that is just opening when it reloads. HTTP/2 then tells the client to send its
/// request on a new connection. Browsers do that, but curl exits with 16. So each client does it here, at most once.
fn apply_under_load(site: &Site) -> Result<()> {
    let (page, download) = (curl("web.home.arpa", ""), curl("web.home.arpa", "big"));
    site.sh(&format!(
        r#"{download} -k --limit-rate 2M -o big & download=$!
ask() {{ {page} -k --http2 -o /dev/null -w '%{{http_code}} %{{errormsg}}'; }}
for client in 1 2 3; do
    reconnected=
    while [ ! -e applied ]; do
        answer=$(ask) || if [ $? = 16 ] && [ -z "$reconnected" ]; then reconnected=1; answer=$(ask) || true; fi
        echo "$answer"
    done >>answers &
done
trap 'touch applied' EXIT
sleep 1; tofu apply; touch applied
kill -0 $download; wait $download; wait"#
    ))?;
    let folder = site.workspace.folder();
    let answers = fs::read_to_string(folder.join("answers"))?;
    let (count, lost) = (
        answers.lines().count(),
        Vec::from_iter(answers.lines().filter(|line| line.trim() != "200")),
    );
    ensure!(
        count > 20 && lost.is_empty(),
        "of {count} requests, these were lost: {lost:?}"
    );
    let size = fs::metadata(folder.join("big"))?.len();
    ensure!(
        size == DOWNLOAD_BYTES,
        "the download has ended after {size} bytes"
    );
    Ok(())
}
