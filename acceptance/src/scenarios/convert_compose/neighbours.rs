//! Converts four projects one after the other into a project of `init`, and applies them without an edit.

use std::time::Duration;

use anyhow::Result;

use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::real::site::Site;

/// The lab's image of Caddy has the programs of BusyBox.
const PROJECTS: [&str; 4] = [
    r#"name: a
services:
  broker:
    image: caddy:2
    init: true
    command: httpd -f -p 1883 -h /etc
    ports: ["1883:1883"]
    networks: [iot]
    labels:
      - traefik.http.routers.a.rule=Host(`login.home.arpa`)
      - traefik.http.routers.a.middlewares=authelia@docker
networks:
  iot: { external: true }
"#,
    r#"name: b
services:
  client:
    image: caddy:2
    networks: [iot]
    labels: { caddy: b.home.arpa, caddy.reverse_proxy: "{{upstreams 80}}" }
networks:
  iot: { external: true }
"#,
    r#"name: side
services:
  vpn:
    image: caddy:2
    init: true
    command: [sh, -ec, "echo nameserver 127.0.0.1 >/etc/resolv.conf; exec sleep 100000"]
    ports: ["9091:9091"]
  client:
    image: caddy:2
    init: true
    command: httpd -f -p 9091 -h /etc
    network_mode: service:vpn
    labels: { caddy: side.home.arpa, caddy.reverse_proxy: "{{upstreams 9091}}" }
"#,
    r#"name: fixed
services:
  web:
    image: caddy:2
    init: true
    command: httpd -f -h /etc
    mac_address: "02:00:0a:63:00:35"
    networks: { lan: { ipv4_address: 10.99.0.53 }, iot: { aliases: [broker] } }
networks:
  iot: { external: true }
  lan:
    driver: macvlan
    driver_opts: { parent: uplink }
    ipam: { config: [{ subnet: 10.99.0.0/24, gateway: 10.99.0.1 }] }
"#,
];

const PROXY: &str = "10.99.0.80";

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let mut site = Site::up_with(&context.programs, "compose-many", 1, Incus::Os)?;
    let (workspace, observer) = (&mut site.workspace, site.lab.observer());
    workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
    workspace.set("TF_VAR_state_key", "correct horse battery staple");
    workspace.set("TF_VAR_proxy_address", PROXY);
    workspace.set_timeout(Duration::from_secs(600));
    let endpoint = crate::scenarios::endpoint(observer.socket());
    workspace
        .shell(&format!("$CTL init --endpoint {endpoint}"))?
        .succeeded()?;
    for (number, text) in PROJECTS.iter().enumerate() {
        workspace.write(&format!("{number}.yaml"), text)?;
    }
    workspace
        .shell("for file in *.yaml; do $CTL convert $file --out . --proxy; done; tofu fmt -check -diff; tofu init")?
        .succeeded()?
        .says("a-broker gets it")?;
    workspace.apply_to_empty_plan()?;

    for (app, check) in [
        ("b-client", "wget -Y off -qO- broker:1883/passwd"),
        (
            "side-client",
            "grep -qx 'nameserver 127.0.0.1' /etc/resolv.conf",
        ),
        (
            "fixed-web",
            "grep -qx 02:00:0a:63:00:35 /sys/class/net/eth0/address",
        ),
    ] {
        exec_in(&observer, &observer.only_workload(app)?.name, check)?;
    }
    let https = |host| format!("--resolve {host}.home.arpa:443:{PROXY} https://{host}.home.arpa");
    for (request, answer) in [
        (
            format!("{}:9091/passwd", site.lab.first().address()),
            "root:",
        ),
        ("10.99.0.53/passwd".to_owned(), "root:"),
        (https("b"), "Caddy works"),
        (https("side") + "/passwd", "root:"),
        (https("login") + "/passwd", "error: 503"),
    ] {
        wait_until(
            &format!("{request} says {answer}"),
            Duration::from_secs(60),
            || {
                let curl = workspace.shell(&format!("curl -fsSk -m 10 --noproxy '*' {request}"))?;
                Ok(curl.output.contains(answer))
            },
        )?;
    }
    Ok(())
}
