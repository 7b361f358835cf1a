//! Tests an app that gets its LAN address by DHCP, on a single server like IncusOS without an agent.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::site::{QUICK, Site, eventually, workload};
use crate::lab::{Incus, Lab};
use crate::scenario::Context;
use crate::scenarios::service::client::Client;

/// Incus's DHCP client gives up sooner.
const ROUTER_DELAY: Duration = Duration::from_secs(40);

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
        let _router = site.lab.dhcp_server()?;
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
        site.workspace.destroy_after_empty_plan()
    })
}
