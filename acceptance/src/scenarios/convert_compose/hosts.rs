//! Runs a converted project whose client uses `host.docker.internal` and `extra_hosts`.

use anyhow::Result;

use super::convert;
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::real::site::Site;

const COMPOSE: &str = r#"name: hosts
services:
  server: { image: caddy:2, init: true, command: httpd -f -h /etc, ports: ["8081:80"] }
  client:
    image: caddy:2
    init: true
    command: httpd -f -h /etc
    environment: [URL=http://host.docker.internal:8081/hostname]
    extra_hosts: ["nas:127.0.0.9"]
    sysctls: [net.ipv6.conf.all.disable_ipv6=1]
"#;

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::up(&context.programs, "compose-hosts", 1)?;
    convert(context, &site.workspace, &[("compose.yaml", COMPOSE)], "")?;
    site.workspace.apply_to_empty_plan()?;
    let observer = site.lab.observer();
    let client = observer.only_workload("hosts-client")?.name;
    for script in [
        "wget -Y off -T 20 -qO- $URL | grep -q hosts-server",
        "wget -Y off -T 20 -qO- nas/hostname | grep -q hosts-client",
        "wget -Y off -T 20 -qO- server/hostname | grep -q hosts-server",
        "! grep eth0 /proc/net/ipv6_route",
    ] {
        exec_in(&observer, &client, script)?;
    }
    Ok(())
}
