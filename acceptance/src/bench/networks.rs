//! Compares a private network's throughput with a forward's, and counts the requests that upgrades behind the proxy lose.

use anyhow::{Result, ensure};

use super::service::{MEBIBYTES, download};
use super::{median, ratio};
use crate::lab::{Incus, Lab};
use crate::scenario::Context;
use crate::scenarios::networks::site::{QUICK, Site, eventually, workload};
use crate::scenarios::service::client::Client;
use crate::tofu::repository;

const ROUNDS: usize = 21;
const REQUESTS: usize = 10_000;

/// The requests of one run of curl, which sends four at a time.
const BATCH: usize = 500;

const HOST: &str = "web.home.arpa";

fn hcl(revision: u32) -> String {
    let module = repository().join("modules/proxy");
    let zeros = workload(&format!(
        "sh -c 'truncate -s {MEBIBYTES}M /tmp/zeros; sleep 1d'"
    ));
    format!(
        r#"
resource "homelab_private_network" "web" {{
  name = "web"
}}

resource "homelab_app" "zeros" {{
  name             = "zeros"
  type             = "generic-exclusive"
  replicas         = 1
  image            = {{ reference = "caddy:2.11" }}
  placement        = {{ member = "m1" }}
  private_networks = [homelab_private_network.web.name]
  service          = {{ ports = ["81"] }}
  health           = {{ {QUICK} }}
  {zeros}
}}

resource "homelab_app" "web" {{
  name             = "web"
  type             = "generic-stateless"
  replicas         = 1
  image            = {{ reference = "caddy:2.11" }}
  placement        = {{ member = "m3" }}
  private_networks = [homelab_private_network.web.name]
  workload         = {{ environment = {{ REVISION = "{revision}" }} }}
  health           = {{ check = {{ exec = {{ command = ["wget", "-q", "-O", "/dev/null", "http://127.0.0.1"] }} }}, {QUICK} }}
}}

module "proxy" {{
  source           = {module:?}
  image            = "caddy:2.11"
  member           = "m2"
  private_networks = [homelab_private_network.web.name]
  sites            = {{ "{HOST}" = ["web:80"] }}
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::on(
        context,
        "net-bench",
        Lab::up_with("net-bench", 3, Incus::Os)?,
    )?;
    site.lab.set_offline_threshold(30)?;
    site.workspace.main(&hcl(0))?;
    site.sh("tofu init; tofu apply")?;
    throughput(&site)?;
    upgrades(&site)
}

/// Downloads from an app on another member, by turns through its private address and its published port.
fn throughput(site: &Site) -> Result<()> {
    let network = site.app("proxy")?.network();
    let addresses = [
        site.app("zeros")?.address("priv0")?,
        site.lab.first().address().parse()?,
    ];
    let [private, forward] = addresses.map(|address| Client {
        network: network.clone(),
        address: (address, 81).into(),
    });
    let rounds =
        (0..ROUNDS).map(|_| Ok((download(&private, "/zeros")?, download(&forward, "/zeros")?)));
    let (private, forward): (Vec<_>, Vec<_>) = rounds.collect::<Result<_>>()?;
    let (private, forward) = (median(private), median(forward));
    println!(
        "Private network: {MEBIBYTES} MiB take {private:.0?}, and {forward:.0?} through a forward: {:.2} times the \
         throughput (aim: at least 0.85)",
        ratio(forward, private)
    );
    Ok(())
}

/// Upgrades the app until the proxy has got [`REQUESTS`] during applies.
fn upgrades(site: &Site) -> Result<()> {
    let proxy = site.lab.member("m2")?.address();
    let curl = format!(
        "curl -ks --no-progress-meter -m 30 --noproxy '*' --resolve {HOST}:443:{proxy} -o /dev/null -w '%{{http_code}}\\n'"
    );
    eventually("the site answers", || {
        site.sh(&format!("{curl} -f https://{HOST}"))
    })?;
    let batch = format!("{curl} --parallel --parallel-max 4 'https://{HOST}/?[1-{BATCH}]'");
    let (mut sent, mut answered, mut revision) = (0, 0, 0);
    while sent < REQUESTS {
        revision += 1;
        site.workspace.main(&hcl(revision))?;
        let mut apply = site.workspace.start_apply()?;
        while !apply.has_ended()? {
            let statuses = site.workspace.shell(&batch)?.output;
            answered += statuses.lines().filter(|status| *status == "200").count();
            sent += BATCH;
        }
        apply.wait()?.succeeded()?.says("1 changed")?;
    }
    let lost = sent - answered;
    println!(
        "Stateless upgrades behind the proxy: {revision}, with {lost} of {sent} requests lost"
    );
    ensure!(lost == 0, "an upgrade has lost requests");
    Ok(())
}
