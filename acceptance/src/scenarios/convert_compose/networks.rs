//! Applies a converted file with the network modes, a route, a device and a secret in a command.

use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use super::convert;
use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::real::site::Site;

const COMPOSE: &str = r#"name: nets
services:
  lan:
    image: caddy:2
    network_mode: host
  alone:
    image: caddy:2
    network_mode: none
    mem_limit: 256m
    cpus: 0.5
    cpuset: "0"
    pids_limit: 99
    devices: ["/dev/full:/dev/sensor"]
    command: |
      sh -c 'echo "$$0"
      exec sleep 9999'
  web:
    image: caddy:2
    command: caddy respond --listen :8080 --body token=correct-horse
    labels:
      - traefik.http.routers.web.rule=Host(`web.home.arpa`)
      - traefik.http.services.web.loadbalancer.server.port=8080
"#;

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::up_with(&context.programs, "compose-nets", 1, Incus::Os)?;
    let observer = site.lab.observer();
    let profile = observer.get("/1.0/profiles/default")?;
    let _lan = site.lab.lan()?;
    observer.request(
        "PATCH",
        "/1.0/profiles/default",
        Some(&json!({ "devices": profile["devices"] })),
    )?;
    convert(context, &site.workspace, &[("compose.yaml", COMPOSE)], "")?;
    site.workspace.set("TF_VAR_lan_interface", "uplink");
    site.workspace.set("TF_VAR_web_password", "a 'b' $c");
    let module = crate::tofu::repository().join("modules/proxy");
    site.workspace.write("proxy.tf", &format!("module \"proxy\" {{\nsource = {module:?}\nsites = local.proxy_sites\nmember = homelab_stack.nets.member\n}}\n"))?;
    site.workspace.run(&["get", "-no-color"])?.succeeded()?;
    site.workspace.apply_to_empty_plan()?;

    exec_in(
        &observer,
        &observer.only_workload("nets-alone")?.name,
        "test -c /dev/sensor && ! test -e /sys/class/net/eth0",
    )?;
    let mut address = String::new();
    let workload = observer.only_workload("nets-lan")?.name;
    wait_until(
        "the LAN card has an address",
        Duration::from_secs(30),
        || {
            let found = observer.instance_address(&workload);
            address = found.map(|found| found.to_string()).unwrap_or_default();
            Ok(address.starts_with("10.99."))
        },
    )?;
    let curl = "curl -fsSk -m 30 --noproxy '*'";
    site.workspace
        .shell(&format!("{curl} http://{address}"))?
        .says("Caddy works")?;
    let through_proxy = format!(
        "{curl} --resolve web.home.arpa:443:{} https://web.home.arpa",
        site.lab.first().address()
    );
    wait_until(
        "the proxy serves the route",
        Duration::from_secs(60),
        || {
            Ok(site
                .workspace
                .shell(&through_proxy)?
                .output
                .contains("token=a 'b' $c"))
        },
    )
}
