//! Runs apps on a server that also runs the real Docker, whose firewall drops forwarded packets.

use std::fs;

use anyhow::{Result, ensure};

use super::site::{OPERATOR, QUICK, Site, eventually, sh_in, workload};
use crate::lab::{Docker, Incus, Lab};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;

const HUB: &str = "10.99.0.53";

/// The address of Docker's container. It publishes port 81, and not port 82.
const CONTAINER: &str = "172.30.0.2";

/// No pattern would find the name of this bridge.
const COMPOSE: &str = r#"
services:
  old:
    image: eclipse-mosquitto:2.0.20
    entrypoint: [sh, -ec, "echo old >/tmp/id; httpd -p 82 -h /tmp; exec httpd -f -p 81 -h /tmp"]
    init: true
    restart: always
    ports: ["8081:81"]
    networks: {default: {ipv4_address: 172.30.0.2}}
networks:
  default:
    driver_opts: {com.docker.network.bridge.name: containers}
    ipam: {config: [{subnet: 172.30.0.0/24}]}
"#;

const OTHER_FIREWALL: &str =
    "table inet other { chain forward { type filter hook forward priority 0; policy drop; }; }";

const NETWORK: &str = "resource \"homelab_private_network\" \"home\" { name = \"home\" }\n";

const ON_NETWORK: &str = "private_networks = [homelab_private_network.home.name]";

fn app(name: &str, more: &str) -> String {
    format!(
        r#"
resource "homelab_app" "{name}" {{
  name     = "{name}"
  type     = "generic-exclusive"
  replicas = 1
  image    = {{ reference = "eclipse-mosquitto:2.0.20" }}
  health   = {{ {QUICK} }}
  {}
  {more}
}}
"#,
        workload("sleep 1d")
    )
}

fn hcl() -> String {
    let in_stack = "stack = homelab_stack.shop.name";
    let service = r#"service = { ports = ["8080:81"] }"#;
    let lan = format!(r#"lan = {{ address = "{HUB}/24", gateway = "{OPERATOR}" }}"#);
    [
        NETWORK,
        "resource \"homelab_stack\" \"shop\" { name = \"shop\" }\n",
        &app("front", &format!("{in_stack}\n{ON_NETWORK}\n{service}")),
        &app("back", in_stack),
        &app("hub", &format!("{ON_NETWORK}\n{lan}")),
    ]
    .concat()
}

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up_with("docker", 1, Incus::V7)?;
    lab.bridge_uplinks()?;
    Site::on(context, "docker", lab)?.play(|site| {
        let (lab, server) = (&site.lab, site.lab.first());
        let mut docker = lab.docker_before_incus()?;
        fs::write(docker.folder().join("compose.yaml"), COMPOSE)?;
        docker.run(&["compose", "up", "--detach"])?;
        let route = format!("ip route add {CONTAINER} via {}", server.address());
        sh_in(&site.lan()?, &route)?;
        site.workspace.deploy(&hcl())?;
        expect_connections(site, "after the apply")?;
        expect_closed_container(site)?;

        docker.restart()?;
        expect_connections(site, "after a restart of Docker")?;
        expect_closed_container(site)?;

        lab.cut_power(&[server])?;
        lab.restore_power(&[server])?;
        docker.start()?;
        expect_connections(site, "when Incus has started first")?;

        lab.cut_power(&[server])?;
        docker.start()?;
        lab.restore_power(&[server])?;
        expect_connections(site, "when Docker has started first")?;
        let rules = rules(site)?;
        ensure!(
            rules.contains(":FORWARD DROP") && rules.matches("-j HOMELAB").count() == 2,
            "parallel starts must leave one jump for IPv4 and one for IPv6:\n{rules}"
        );

        let_agent_open(site)?;
        uninstall(site, &docker)
    })
}

fn download(endpoint: &str) -> String {
    format!("timeout 2 busybox wget -q -O - http://{endpoint}/id")
}

fn rules(site: &Site) -> Result<String> {
    let words = ["sh", "-ec", "iptables-save; ip6tables-save"];
    site.lab.first().run(&words, "")
}

fn expect_connections(site: &Site, when: &str) -> Result<()> {
    let server = site.lab.first().address();
    let published = [format!("{server}:8080"), format!("{server}:8081")];
    for endpoint in published.iter().chain([&format!("{HUB}:81")]) {
        eventually(&format!("{endpoint} answers the LAN {when}"), || {
            sh_in(&site.lan()?, &download(endpoint))
        })?;
    }
    for (app, endpoint) in [
        ("front", "back:81"),
        ("hub", "front:81"),
        ("back", &format!("{HUB}:81")),
        ("back", &published[0]),
        ("front", &published[0]),
        ("back", &published[1]),
    ] {
        eventually(&format!("{app} reaches {endpoint} {when}"), || {
            site.app(app)?.sh(&download(endpoint))
        })?;
    }
    site.note(&format!("all connections work {when}"));
    Ok(())
}

fn expect_closed_container(site: &Site) -> Result<()> {
    let download = download(&format!("{CONTAINER}:82"));
    sh_in(&site.lab.first().network(), &download)?;
    ensure!(
        site.app("back")?.sh(&download).is_err(),
        "an app reaches an unpublished port of Docker"
    );
    ensure!(
        sh_in(&site.lan()?, &download).is_err(),
        "the LAN reaches an unpublished port of Docker"
    );
    Ok(())
}

/// Removes our rules, as if the apps had no hook. A new agent must add them without restarting an app.
fn let_agent_open(site: &Site) -> Result<()> {
    let (server, before) = (site.lab.first(), site.app("front")?.pid);
    server.run(&["iptables", "--flush", "HOMELAB"], "")?;
    ensure!(
        site.app("front")?.sh(&download("back:81")).is_err(),
        "Docker's firewall drops nothing"
    );
    site.workspace.deploy(&(hcl() + &quick_agent()))?;
    expect_connections(site, "after the agent's start")?;
    ensure!(site.app("front")?.pid == before, "the app has restarted");
    Ok(())
}

fn uninstall(site: &Site, docker: &Docker) -> Result<()> {
    site.workspace.destroy_after_empty_plan()?;
    site.sh("$CTL uninstall --yes")?
        .says("rules in Docker's firewall")?;
    let rules = rules(site)?;
    ensure!(
        !rules.contains("HOMELAB") && rules.matches(":DOCKER-ISOLATION-STAGE-2").count() == 1,
        "`uninstall` has left rules, or has removed Docker's:\n{rules}"
    );
    site.sh("$CTL uninstall --yes")?.says_not("Docker")?;
    docker.run(&["network", "create", "later"])?;
    let published = format!("{}:8081", site.lab.first().address());
    sh_in(&site.lan()?, &download(&published)).map(drop)
}

/// Beside Docker, a second firewall drops all forwarded packets.
pub(super) fn behind_another_firewall(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up_with("firewall", 1, Incus::V7)?;
    Site::on(context, "firewall", lab)?.play(|site| {
        let (_docker, server) = (site.lab.docker_before_incus()?, site.lab.first());
        server.run(&["nft", "-f", "-"], OTHER_FIREWALL)?;
        // The server's own connections to a published port pass.
        let on_server = format!("nsenter --net={}", server.network().display());
        let report = site
            .workspace
            .shell(&format!("{on_server} $CTL doctor --try --yes"))?;
        ensure!(report.code == Some(2), "{}", report.describe());
        report
            .says_all(&[
                "an app gets no answer at",
                "on the same bridge",
                "A firewall on",
            ])?
            .says_not("Docker")?;
        let rules = rules(site)?;
        ensure!(
            !rules.contains("HOMELAB"),
            "the self-test has left:\n{rules}"
        );

        let hcl = quick_agent() + NETWORK + &app("lonely", ON_NETWORK);
        site.workspace.deploy(&hcl)?;
        site.wait_for_status("blocks the bridges")?
            .says_not("Docker")?;
        // The agent must notice that our own rules are gone too.
        server.run(&["iptables", "--flush", "HOMELAB"], "")?;
        server.run(&["nft", "delete table inet other"], "")?;
        site.wait_for_status("Everything is as declared").map(drop)
    })
}
