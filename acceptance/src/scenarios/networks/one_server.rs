//! Tests each kind of network on a single server of plain Linux, without an agent.

use anyhow::{Result, ensure};

use super::site::{OPERATOR, QUICK, Site, sh_in, workload};
use crate::lab::{Incus, Lab, Machines};
use crate::scenario::Context;
use crate::scenarios::service::client::Client;
use crate::scenarios::{endpoint, exec_in};

const HUB: &str = "10.99.0.53";

/// `parent` is the HCL value of the server's interface on the LAN.
fn hcl(parent: &str) -> String {
    let image = r#"image = { reference = "eclipse-mosquitto:2.0.20" }"#;
    let idle = workload("sleep 1d");
    format!(
        r#"
resource "homelab_private_network" "home" {{
  name = "home"
}}

resource "homelab_stack" "house" {{
  name     = "house"
  isolated = true
}}

resource "homelab_app" "broker" {{
  name             = "broker"
  stack            = homelab_stack.house.name
  private_networks = [homelab_private_network.home.name]
  private_aliases  = {{ home = ["mqtt"] }}
  health           = {{ check = {{ tcp = {{ port = 1883 }} }}, {QUICK} }}
  {image}
}}

resource "homelab_app" "sidecar" {{
  name       = "sidecar"
  stack      = homelab_stack.house.name
  network_of = homelab_app.broker.name
  health     = {{ check = {{ tcp = {{ port = 81 }} }}, {QUICK} }}
  {image}
  {idle}
}}

resource "homelab_app" "hub" {{
  name             = "hub"
  type             = "generic-exclusive"
  replicas         = 1
  private_networks = [homelab_private_network.home.name]
  lan              = {{ address = "{HUB}/24", gateway = "{OPERATOR}", ports = ["81"], parent = {parent} }}
  health           = {{ check = {{ http = {{ port = 81, path = "/id" }} }}, {QUICK} }}
  {image}
  {idle}
}}

resource "homelab_job" "greet" {{
  name             = "greet"
  private_networks = [homelab_private_network.home.name]
  workload         = {{ entrypoint = ["mosquitto_pub", "-h", "mqtt", "-t", "greeting", "-m", "hello", "-r", "-q", "1"] }}
  depends_on       = [homelab_app.broker]
  {image}
}}
"#
    )
}

pub(super) fn on_plain_linux(context: &Context) -> Result<()> {
    let site = Site::on(context, "net-one", Lab::up_with("net-one", 1, Incus::V7)?)?;
    site.play(|site| {
        deploy_and_check(site, "null")?;
        destroy(site, || {
            sh_in(&site.lab.first().network(), "ip -brief link")
        })
    })
}

pub(super) fn under_apparmor(context: &Context) -> Result<()> {
    let machines = Machines::new("stock")?;
    machines.enable_apparmor()?;
    machines.control("start 1")?;
    let mut site = Site::on(context, "net-vm", Lab::up_with("net-vm", 1, Incus::V7)?)?;
    machines.wait_for_boot(1)?;
    machines.join_lan(1, &site.lab, "10.99.0.50")?;
    let shell = |script| machines.shell(1, script);
    shell(
        "set -e; incus storage create local dir; incus profile device add default root disk path=/ pool=local
         incus network create lab0 ipv4.address=10.77.0.1/24 ipv6.address=none
         incus profile device add default eth0 nic network=lab0",
    )?;
    let parent = shell("ip -o address show to 10.99.0.50 | cut -d ' ' -f 2")?;
    site.observer = machines.observer(1)?;
    site.workspace
        .set("HOMELAB_ENDPOINTS", &endpoint(site.observer.socket()));
    site.play(|site| {
        deploy_and_check(site, &format!("{:?}", parent.trim()))?;
        for app in ["broker", "sidecar", "hub"] {
            // A container has its own AppArmor namespace, so only the server sees the profile.
            let profile =
                machines.shell(1, &format!("cat /proc/{}/attr/current", site.app(app)?.pid))?;
            ensure!(
                profile.contains("incus-"),
                "AppArmor doesn't confine {app}: {profile}"
            );
        }
        destroy(site, || shell("ip -brief link"))
    })
}

fn deploy_and_check(site: &Site, parent: &str) -> Result<()> {
    site.workspace.deploy(&hcl(parent))?.says("macvlan")?;
    let greeting = "mosquitto_sub -t greeting -C 1 -W 30 -h";
    for (app, command) in [
        ("hub", &*format!("{greeting} mqtt")),
        ("sidecar", &format!("{greeting} 127.0.0.1")),
        // Only the sidecar listens on this port.
        ("hub", "nc -w 10 broker 81 </dev/null"),
        ("broker", "nc -w 10 hub 81 </dev/null"),
        ("broker", "echo nameserver 127.0.0.1 >/etc/resolv.conf"),
        ("hub", &format!("grep -qw {OPERATOR} /etc/resolv.conf")),
    ] {
        expect_in(site, app, command)?;
    }
    let address = format!("{HUB}:81");
    let endpoints = &site.workspace.attributes("homelab_app.hub")?["endpoints_by_port"];
    ensure!(
        endpoints["81"][0] == address,
        "the endpoints are {endpoints}"
    );
    Client::new(&site.lab, &address)?.get("/id")?;
    site.sh("$CTL ps")?.says(HUB).map(drop)
}

fn expect_in(site: &Site, app: &str, command: &str) -> Result<()> {
    let name = site.observer.only_workload(app)?.name;
    site.check(
        &format!("{app}: {command}"),
        exec_in(&site.observer, &name, command),
    );
    Ok(())
}

/// `links` lists the interfaces of the server.
fn destroy(site: &Site, links: impl Fn() -> Result<String>) -> Result<()> {
    let before = links()?;
    ensure!(
        before.contains("homelab-n"),
        "the server has no private bridge:\n{before}"
    );
    site.workspace.destroy_after_empty_plan()?;
    let left = links()? + &site.observer.get("/1.0/networks")?.to_string();
    ensure!(
        !left.contains("homelab-") && !left.contains("hlvx"),
        "the destroy has left a bridge or a tunnel:\n{left}"
    );
    Ok(())
}
