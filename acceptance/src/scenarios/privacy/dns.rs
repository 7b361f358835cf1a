//! Tests the DNS challenge of the module `proxy`, with lego, Pebble and Knot.

use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::site::{PROXY, PUBLIC_CLIENT, Site};
use crate::lab::Acme;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;

const HOST: &str = "web.home.example.org";

/// The sites have no endpoints, so they answer with 503.
fn hcl(inputs: &str) -> String {
    let agent = quick_agent();
    format!(
        r#"{agent}
variable "key" {{
  type      = string
  ephemeral = true
}}

module "proxy" {{
  source     = "MODULE"
  address    = "{PROXY}"
  depends_on = [homelab_app.agent]
  {inputs}
}}
"#
    )
}

fn with_dns(acme: &Acme, hosts: &[&str]) -> String {
    let (server, directory, root) = (Acme::name_server(), &acme.directory, &acme.server_root);
    hcl(&format!(
        r#"sites = {{ for host in {hosts:?} : host => [] }}
  email = "admin@example.org"
  acme  = {{ directory = "{directory}", root_certificate = file({root:?}) }}
  dns = {{
    provider  = "rfc2136"
    domains   = ["*.home.example.org"]
    resolvers = ["{server}"]
    environment = {{
      RFC2136_NAMESERVER = "{server}", RFC2136_TSIG_KEY = "lab", RFC2136_TSIG_ALGORITHM = "hmac-sha256."
      RFC2136_POLLING_INTERVAL = "1"
    }}
    skip_propagation_check = true
    propagation_seconds = 1
    renew_days = 30
  }}
  dns_secrets = {{ RFC2136_TSIG_SECRET = var.key }}"#
    ))
}

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::one_server(context, "dns")?;
    // With `renew_days`, these certificates are always due.
    let mut acme = site.lab.acme_with_zone(20)?;
    let issuer = acme.issuer_root.to_string_lossy().into_owned();
    site.workspace.set("TF_VAR_key", Acme::UPDATE_KEY);
    let without_dns = hcl(r#"sites = { "web.home.arpa" = [] }"#);
    site.deploy(&without_dns)?;
    let root = site.save_root()?;

    let applied = site.deploy(&with_dns(&acme, &[HOST]))?;
    let first = site.certificates(HOST, &issuer)?;
    ensure!(first.contains("*.home.example.org"), "{first}");
    site.expect_status(HOST, &format!("--interface {PUBLIC_CLIENT}"), "403")?;
    let state = fs::read_to_string(site.workspace.folder().join("terraform.tfstate"))?;
    ensure!(
        !(state + &applied.output).contains(Acme::UPDATE_KEY),
        "the key has leaked"
    );

    let proxy = site.run_of("proxy")?;
    site.deploy(&with_dns(&acme, &[HOST, "new.home.example.org"]))?
        .says("2 changed")?;
    ensure!(
        site.certificates("new.home.example.org", &issuer)? == first,
        "the new site has another certificate"
    );
    site.sh("$CTL run proxy-renew && $CTL run proxy-reload")?;
    let renewed = site.certificates(HOST, &issuer)?;
    ensure!(renewed != first, "the proxy shows the old certificate");
    ensure!(site.run_of("proxy")? == proxy, "the proxy has restarted");
    site.workspace.expect_empty_plan()?;

    let config = with_dns(&acme, &[HOST]);
    let shown_with = |setting: &str| {
        site.deploy(&config.replace("renew_days = 30", setting))?;
        site.sh("$CTL run proxy-reload")?;
        site.certificates(HOST, &issuer)
    };
    ensure!(
        shown_with("")? == renewed,
        "lego has renewed a fresh certificate"
    );
    ensure!(
        shown_with(r#"image = "goacme/lego:v4.9.1""#)? != renewed,
        "an old lego hasn't renewed with 20 days left"
    );
    site.deploy(&config)?;

    acme.stop_name_server();
    site.workspace
        .shell("$CTL run proxy-renew")?
        .says("The certificate for *.home.example.org expires on 20")?;
    let status = site.workspace.shell("$CTL status")?;
    ensure!(status.code == Some(2), "{}", status.describe());
    status.says_all(&[
        "proxy-renew",
        "The certificate for *.home.example.org expires on 20",
    ])?;

    site.deploy(&without_dns)?;
    ensure!(
        site.save_root()? == root,
        "the proxy has another root certificate"
    );
    site.workspace.expect_empty_plan().map(drop)
}

/// Adds `dns` to a proxy that has a standby already, so that its stack takes the standby over.
pub(super) fn through_a_failover(context: &Context) -> Result<()> {
    const STANDBY: &str = r#"standby = { every = "1m", failover = "auto", max_loss = "24h" }
  address "#;
    let mut site = Site::three_members(context, "dns3")?;
    let acme = site.lab.acme_with_zone(20)?;
    let issuer = acme.issuer_root.to_string_lossy().into_owned();
    site.workspace.set("TF_VAR_key", Acme::UPDATE_KEY);
    let deploy = |text: String| site.deploy(&text.replace("address    ", STANDBY));
    deploy(hcl(r#"sites = { "web.home.arpa" = [] }"#))?;
    site.sh("$CTL move proxy m2 --yes")?;
    let root = site.save_root()?;
    deploy(with_dns(&acme, &[HOST]))?;
    site.workspace.expect_empty_plan()?;
    let first = site.certificates(HOST, &issuer)?;

    site.wait_for_status("would fail over automatically")?;
    site.wait_for_status("Everything is as declared")?;
    site.lab.cut_power(&[site.lab.member("m2")?])?;
    wait_until("the proxy fails over", Duration::from_secs(300), || {
        Ok(site.status(HOST, "-m 3")? == "503")
    })?;
    ensure!(
        site.certificates(HOST, &issuer)? == first,
        "the proxy has another certificate"
    );
    // A job waits until the failover has ended.
    wait_until("the jobs run", Duration::from_secs(300), || {
        Ok(site
            .sh("sleep 2; $CTL run proxy-renew && $CTL run proxy-reload")
            .is_ok())
    })?;
    ensure!(
        site.certificates(HOST, &issuer)? != first,
        "the proxy shows the old certificate"
    );
    ensure!(
        site.save_root()? == root,
        "the proxy has another root certificate"
    );
    Ok(())
}
