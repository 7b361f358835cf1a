//! Tests an app that gets its LAN address by DHCP, on a single server like IncusOS without an agent.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::site::{QUICK, Site, eventually, workload};
use crate::lab::{Incus, Lab};
use crate::scenario::Context;
use crate::scenarios::service::client::Client;

/// Incus's DHCP client gives up sooner.
const ROUTER_DELAY: Duration = Duration::from_secs(40);

const SHORT_LEASE: &str = "min_lease 20\nopt lease 20\n";

fn hcl(tag: &str) -> String {
    let idle = workload("sleep 1d");
    format!(
        r#"
resource "homelab_app" "hub" {{
  name     = "hub"
  type     = "generic-exclusive"
  replicas = 1
  image    = {{ reference = "lab/dnsmasq:{tag}" }}
  lan      = {{}}
  health   = {{ check = {{ tcp = {{ port = 81 }} }}, {QUICK} }}
  {idle}
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up_with("net-dhcp", 1, Incus::Os)?;
    Site::on(context, "net-dhcp", lab)?.play(|site| {
        let router = site.lab.dhcp_server()?;
        site.workspace.deploy(&hcl("1"))?.says_not("macvlan")?;
        let address = site.app("hub")?.address("eth0")?;
        let client = Client::new(&site.lab, &format!("{address}:81"))?;
        let first = client.get("/id")?;
        site.note("upgrading");
        site.workspace.deploy(&hcl("2"))?;
        ensure!(client.get("/id")? != first, "the old workload answers");

        site.note("cutting the power of the server and the router");
        drop(router);
        site.lab.cut_power(&[site.lab.first()])?;
        site.lab.restore_power(&[site.lab.first()])?;
        let hub = eventually("the app starts", || site.app("hub"))?;
        sleep(ROUTER_DELAY);
        let cards = hub.sh("ip -4 address show eth0")?;
        ensure!(
            !cards.contains("inet"),
            "the app has an address without a router: {cards}"
        );

        // It has lost its leases, but derives an address from the MAC address.
        let router = site.lab.dhcp_server_with(SHORT_LEASE)?;
        let since = Instant::now();
        eventually("the app answers", || {
            client.get_within("/id", Duration::from_secs(1))
        })?;
        site.note(&format!(
            "the app answers {:.1?} after the router's start",
            since.elapsed()
        ));
        ensure!(site.app("hub")?.pid == hub.pid, "the app has restarted");
        hub.sh("ip route | grep default; grep nameserver /etc/resolv.conf")?;
        site.sh("$CTL ps")?.says(&address.to_string())?;

        site.note("missing a renewal");
        drop(router);
        let log = format!(
            "cat {}/logs/{}/forknet-dhcp.log",
            site.lab.first().directory().display(),
            site.observer.only_workload("hub")?.name
        );
        let has_logged = |text: &str| site.sh(&log)?.says(text).map(drop);
        eventually("a new client finds no router", || {
            has_logged("No DHCPv4 server responded")
        })?;
        client.get("/id").context("without a router")?;
        let _router = site.lab.dhcp_server_with(SHORT_LEASE)?;
        sleep(ROUTER_DELAY + ROUTER_DELAY);
        site.sh(&log)?
            .says("running dhcp")?
            .says_not("iving up on DHCPv4")?;
        client.get("/id").context("with a new lease")?;
        hub.sh("ip route | grep default")?;
        site.workspace.destroy_after_empty_plan()
    })
}
