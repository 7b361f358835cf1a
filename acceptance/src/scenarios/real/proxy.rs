//! Tests the module `proxy` in front of a web app, with certificates from Pebble.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::site::Site;
use crate::lab::Incus;
use crate::process::{self, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;
use crate::tofu::repository;

const HOST: &str = "web.example.org";
const PRIVATE_HOST: &str = "web.home.arpa";

/// The proxy's own service address.
const ADDRESS: &str = "10.99.0.220";

/// The attribute that gives the web app an address of its own.
const WEB_ADDRESS: &str = r#", address = "10.99.0.221""#;

/// Runs both apps on one member like IncusOS. First only the web app has an address, then neither, then only the proxy.
pub(crate) fn run(context: &Context, members: usize) -> Result<()> {
    context.programs.agent()?;
    let site = Site::up_with(
        &context.programs,
        &format!("proxy{members}"),
        members,
        Incus::Os,
    )?;
    let (first, placement) = if members > 1 {
        ("\"m1\"", "{ member = \"m1\" }")
    } else {
        ("null", "null")
    };
    site.workspace.write("agent.tf", &quick_agent())?;
    let (workspace, member) = (&site.workspace, site.lab.first().address());
    let acme = site.lab.acme(member)?;
    workspace.main(&format!(
        r#"
resource "homelab_app" "web" {{
  name     = "web"
  type     = "generic-stateless"
  replicas = 1
  image    = {{ alias = "app/v1" }}
  service  = {{ ports = ["8080:80"]{WEB_ADDRESS} }}
  health   = {{ check = {{ http = {{ port = 80 }} }}, min_healthy_time = "1s" }}

  placement  = {placement}
  depends_on = [homelab_app.agent]
}}

module "proxy" {{
  source = "{module}"
  sites  = {{ "{HOST}" = homelab_app.web.endpoints }}
  email  = "admin@example.org"
  acme   = {{ directory = "{directory}", root_certificate = file("{root}") }}
  image  = "caddy:2.6"
  member = {first}
}}

output "address" {{ value = module.proxy.address }}
"#,
        module = repository().join("modules/proxy").display(),
        directory = acme.directory,
        root = acme.server_root.display(),
    ))?;
    workspace.run(&["get", "-no-color"])?.succeeded()?;
    workspace
        .apply_succeeds_with(&format!("address = \"{member}\""))?
        .says_not("can't reach")?;
    let root = acme.issuer_root.clone();
    let ask = |address| curl(&site, &root, HOST, address);
    let certificate = expect_https(ask(member), "v1")?;
    ensure!(certificate.contains("Pebble"), "{certificate}");

    site.edit("app/v1", "app/v2")?;
    workspace.apply_succeeds_with("0 added, 1 changed")?;
    expect_https(ask(member), "v2")?;

    site.edit(WEB_ADDRESS, "")?;
    workspace.apply()?.succeeded()?.says_not("can't reach")?;
    expect_https(ask(member), "v2")?;

    // Stop the ACME server, so that the upgraded Caddy must reuse the certificate in its volume.
    drop(acme);
    site.edit("email", &format!("address = \"{ADDRESS}\"\n  email"))?;
    site.edit("caddy:2.6", "caddy:2.11")?;
    workspace.apply_succeeds_with(&format!("address = \"{ADDRESS}\""))?;
    site.expect_tag("proxy", "2.11")?;
    let kept = expect_https(ask(ADDRESS), "v2")?;
    ensure!(kept == certificate, "the proxy has another certificate");

    use_a_private_name(&site)?;
    workspace.expect_empty_plan().map(drop)
}

/// Checks that without `acme`, Caddy issues the certificate of a private name from its own CA. The CA's root
/// certificate must be at the path that the guide gives.
fn use_a_private_name(site: &Site) -> Result<()> {
    site.edit(HOST, PRIVATE_HOST)?;
    site.edit("acme   =", "# acme =")?;
    site.workspace.apply()?.succeeded()?;
    let observer = site.lab.observer();
    let name = observer.workloads("proxy")?.remove(0).name;
    let path =
        format!("/1.0/instances/{name}/files?path=/data/caddy/pki/authorities/local/root.crt");
    let root = site.workspace.folder().join("root.crt");
    fs::write(&root, observer.exchange("GET", &path, &[], &[])?.1)?;
    expect_https(curl(site, &root, PRIVATE_HOST, ADDRESS), "v2").map(drop)
}

/// Returns a curl command that fetches the app's version, trusts only `root`, and prints the proxy's certificates.
fn curl(site: &Site, root: &Path, host: &str, address: &str) -> Command {
    let mut curl = tool("sh", &[]);
    curl.arg(site.lab.enter_script())
        .args(["curl", "-fsS", "-m", "30", "--noproxy", "*"])
        .args(["--resolve", &format!("{host}:443:{address}"), "--cacert"])
        .arg(root)
        .args(["-w", "%{certs}", &format!("https://{host}/version")]);
    curl
}

/// Waits until the app answers with this version. Returns the certificates of the proxy.
fn expect_https(mut curl: Command, version: &str) -> Result<String> {
    let mut last = Ok(String::new());
    let waited = wait_until("the proxy answers", Duration::from_secs(60), || {
        last = process::run(&mut curl);
        Ok(last.is_ok())
    });
    let answer = last?;
    waited?;
    let (body, certificates) = answer.split_once('\n').context("the answer is empty")?;
    ensure!(body == version, "the app answers {body}, not {version}");
    Ok(certificates.to_owned())
}
