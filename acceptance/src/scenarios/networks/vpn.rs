//! Tests Transmission in the network of a WireGuard app. The operator plays the VPN's server and the internet.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::site::{OPERATOR, QUICK, Site, eventually, sh_in};
use crate::lab::{Incus, Keypair, Lab};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;

/// The tracker and the VPN's name server. The operator has this address, and the members have a route to it.
const INTERNET: &str = "203.0.113.7";

const REMOVE_TUNNEL: &str = "ip link delete wg0; nft delete table inet switch";

/// The app is open for some seconds after its start and before its end. So a client leaks if it runs at those times.
fn vpn_script(server: &Keypair) -> String {
    let server = &server.public;
    format!(
        r#"sleep 3
nft 'table inet switch {{ chain out {{ type filter hook output priority 0; ip daddr {INTERNET} oifname != wg0 drop; }}; }}'
wireguard-go wg0
wg set wg0 private-key /etc/key peer {server} endpoint {OPERATOR}:51820 allowed-ips 0.0.0.0/0
ip address add 10.100.0.2/24 dev wg0
ip link set wg0 up
echo nameserver {INTERNET} >/etc/resolv.conf
ip route add {INTERNET} dev wg0
trap '{REMOVE_TUNNEL}; sleep 2; exit' TERM
sleep 1d & wait
"#
    )
}

/// Transmission calls its tracker only now and then, so probes fill the time between.
fn client_script() -> String {
    format!(
        "while :; do nc -w 1 {INTERNET} 9 || sleep 0.1; done >/dev/null 2>&1 &
mkdir -p /tmp/state/torrents
transmission-create -o /tmp/tag.torrent -t http://{INTERNET}:6969/announce /etc/image-tag
until transmission-remote 127.0.0.1 --add /tmp/tag.torrent; do sleep 1; done &
exec transmission-daemon --foreground --config-dir /tmp/state --download-dir /etc --no-dht --no-lpd --no-portmap --allowed '*'
"
    )
}

fn hcl(tag: &str) -> String {
    let agent = quick_agent();
    format!(
        r#"{agent}
resource "homelab_stack" "downloads" {{
  name       = "downloads"
  member     = "m1"
  allow_stop = true
}}

resource "homelab_app" "vpn" {{
  name       = "vpn"
  stack      = homelab_stack.downloads.name
  image      = {{ reference = "lab/wireguard:{tag}" }}
  secrets_wo = {{ KEY = file("key") }}
  files      = {{ "/start" = {{ content = file("vpn.sh") }}, "/etc/key" = {{ secret = "KEY" }} }}
  service    = {{ ports = ["9091"] }}
  health     = {{ check = {{ exec = {{ command = ["sh", "-c", "ip route | grep '{INTERNET} dev wg0'"] }} }}, {QUICK} }}

  workload = {{
    entrypoint = ["sh", "-e", "/start"]
    devices    = {{ tun = {{ type = "unix-char", path = "/dev/net/tun" }} }}

    devices_everywhere = ["tun"]
  }}
}}

resource "homelab_app" "torrents" {{
  name       = "torrents"
  stack      = homelab_stack.downloads.name
  network_of = homelab_app.vpn.name
  image      = {{ reference = "lab/transmission:1" }}
  files      = {{ "/start" = {{ content = file("client.sh") }} }}
  workload   = {{ entrypoint = ["sh", "-e", "/start"] }}
  health     = {{ check = {{ tcp = {{ port = 9091 }} }}, {QUICK} }}
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up_with("net-vpn", 3, Incus::Os)?;
    lab.set_offline_threshold(30)?;
    Site::on(context, "net-vpn", lab)?.play(|site| {
        start_server(site)?;
        start_capture(site)?;
        let check = |event| site.check(event, expect_only_tunnel(site));
        site.workspace.deploy(&hcl("1"))?;
        check("the first apply");

        site.sh("$CTL stop vpn")?;
        let clients = site.observer.workloads("torrents")?;
        ensure!(
            !clients.iter().any(|one| one.is_running()),
            "the client runs without its VPN app"
        );
        site.sh("$CTL start vpn")?;
        check("a stop and a start");
        site.workspace.deploy(&hcl("2"))?;
        check("an upgrade");
        site.move_stack("downloads", "m3")?;
        check("a move");
        site.lab.member("m3")?.reboot(Duration::from_secs(1))?;
        check("a reboot");
        site.workspace.expect_empty_plan()?;

        site.app("vpn")?.sh(REMOVE_TUNNEL)?;
        let leaked = wait_for_packets(site, "outside")?;
        site.note(&format!(
            "the control has found {leaked} packets outside the tunnel"
        ));
        Ok(())
    })
}

/// Starts the VPN's server at the operator's address. In the tunnel it is 10.100.0.1, and the app is 10.100.0.2.
pub(crate) fn serve(lab: &Lab, server: &Keypair, app: &Keypair) -> Result<()> {
    let settings = format!(
        "[Interface]\nPrivateKey = {}\nListenPort = 51820\n[Peer]\nPublicKey = {}\nAllowedIPs = 10.100.0.2/32\n",
        server.private, app.public
    );
    lab.wireguard()?.configure(&settings, "10.100.0.1/24", 1420)
}

/// Starts the server, and writes the files that the apps need.
fn start_server(site: &Site) -> Result<()> {
    let (server, app) = (Keypair::generate()?, Keypair::generate()?);
    serve(&site.lab, &server, &app)?;
    site.workspace.write("key", &app.private)?;
    site.workspace.write("vpn.sh", &vpn_script(&server))?;
    site.workspace.write("client.sh", &client_script())
}

/// Counts the packets for [`INTERNET`] in the kernel, which misses none on a busy machine.
fn start_capture(site: &Site) -> Result<()> {
    for member in site.lab.members() {
        sh_in(
            &member.network(),
            &format!("ip route add {INTERNET} via {OPERATOR}"),
        )?;
    }
    let script = format!(
        "ip address add {INTERNET}/32 dev lo
         nft 'table ip capture {{
             counter outside {{ }}; counter probes {{ }}; counter tracker {{ }}
             chain arriving {{
                 type filter hook prerouting priority raw
                 ip daddr {INTERNET} iifname != wg0 counter name outside
                 iifname wg0 tcp dport 9 counter name probes
                 iifname wg0 tcp dport 6969 counter name tracker
             }}
         }}'"
    );
    sh_in(&site.lan()?, &script).map(drop)
}

/// Returns the packets that a counter has seen since the last call.
fn take_count(site: &Site, counter: &str) -> Result<u64> {
    let listed = sh_in(
        &site.lan()?,
        &format!("nft reset counter ip capture {counter}"),
    )?;
    let count = listed.split_whitespace().find_map(|word| word.parse().ok());
    count.with_context(|| format!("no number in {listed}"))
}

fn wait_for_packets(site: &Site, counter: &str) -> Result<u64> {
    eventually(&format!("the counter `{counter}` rises"), || {
        let count = take_count(site, counter)?;
        ensure!(count > 0, "no packet has arrived");
        Ok(count)
    })
}

/// Waits until the client works through the tunnel, and checks that it has sent nothing beside it since the last call.
fn expect_only_tunnel(site: &Site) -> Result<()> {
    take_count(site, "probes")?;
    wait_for_packets(site, "probes")?;
    wait_for_packets(site, "tracker")?;
    let client = site.app("torrents")?;
    eventually("Transmission answers at the port of the VPN app", || {
        site.sh(&format!(
            "curl -si -m 5 --noproxy '*' {}:9091",
            client.member.address()
        ))?
        .says("Server: Transmission")
    })?;
    let leaked = take_count(site, "outside")?;
    ensure!(leaked == 0, "{leaked} packets have left outside the tunnel");
    let servers = client.sh("grep nameserver /etc/resolv.conf")?;
    ensure!(
        servers == format!("nameserver {INTERNET}"),
        "the client asks outside the tunnel: {servers}"
    );
    Ok(())
}
