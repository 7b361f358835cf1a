//! Runs Miniflux with PostgreSQL on an emulated Debian 13, with the package of `make device` and with systemd.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::fleet::{Fleet, PI, password};
use crate::lab::{Machines, Nats};
use crate::process::{self, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::service::client::Client;
use crate::tofu::repository;

const ADDRESS: &str = "10.99.0.50";
const NAME: &str = "feeds.example.net";
const TIMEOUT: Duration = Duration::from_secs(1200);
const PODMAN: &str =
    "cd /; systemd-run --quiet --wait --pipe --user --machine homelab-device@ podman";

/// The next boot has no address, no route and no name server. All three come 60 seconds after the agent has started.
const LATE_NETWORK: &str = "set -e
mv /etc/systemd/network/50-m1.network /root; : >/etc/resolv.conf
cat >/etc/systemd/system/late-network.service <<END
[Unit]
After=homelab-device.service
[Service]
ExecStart=sh -c 'sleep 60; mv /root/50-m1.network /etc/systemd/network; echo nameserver 10.99.0.254 >/etc/resolv.conf; networkctl reload'
END
systemctl add-wants multi-user.target late-network.service; sync";

fn configuration(miniflux: &str, secret: u8) -> String {
    format!(
        r#"{PI}
resource "homelab_device_app" "feeds" {{
  name      = "feeds"
  placement = {{ device = homelab_device.pi.name }}
  containers = {{
    db = {{
      image    = {{ reference = "postgres:17" }}
      volumes  = {{ data = {{ path = "/var/lib/postgresql/data" }} }}
      workload = {{ environment = {{ POSTGRES_PASSWORD_FILE = "/run/secrets/password" }} }}
      files    = {{ "/run/secrets/password" = {{ secret = "PASSWORD" }} }}
      health   = {{ check = {{ exec = {{ command = ["pg_isready", "-h", "127.0.0.1"], timeout = "1m" }} }}, min_healthy_time = "0s" }}

      secrets_wo         = {{ PASSWORD = "password-{secret}" }}
      secrets_wo_version = {secret}
    }}
    miniflux = {{
      image    = {{ reference = "ghcr.io/miniflux/miniflux:{miniflux}" }}
      service  = {{ ports = ["8080"] }}
      volumes  = {{ config = {{ path = "/config", owner = "65534" }} }}
      workload = {{ environment = {{ DATABASE_URL_FILE = "/config/database", RUN_MIGRATIONS = "1" }} }}
      files    = {{ "/config/database" = {{ secret = "URL" }} }}
      health   = {{ check = {{ http = {{ port = 8080, path = "/healthcheck" }} }}, min_healthy_time = "0s" }}

      secrets_wo         = {{ URL = "host=db user=postgres password=password-{secret} sslmode=disable" }}
      secrets_wo_version = {secret}
    }}
  }}
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let (machines, mut fleet) = (Machines::new("stock")?, Fleet::up(context, "dev-feeds")?);
    machines.control("start 1")?;
    let _servers = (fleet.lab.mirror()?, fleet.lab.name_server(NAME)?);
    fleet.workspace.set_timeout(TIMEOUT);
    process::run(
        tool("make", &["device"])
            .env("DIST", fleet.workspace.folder())
            .current_dir(repository()),
    )?;
    machines.wait_for_boot(1)?;
    machines.join_lan(1, &fleet.lab, ADDRESS)?;
    fleet
        .shell(&format!(
            "{} {} ssh 1 'cat >device.deb' <$(ls *.deb)",
            repository().join("acceptance/vm").display(),
            machines.folder().display()
        ))?
        .succeeded()?;
    machines.shell(1, &format!("dpkg -i device.deb && echo {} | homelabctl device install pi --url {} --ca-certificate /etc/ssl/certs/lab.crt", password("pi"), Nats::url()))?;
    operate(&fleet, &machines).with_context(|| {
        machines
            .shell(1, "journalctl -n 60 -u homelab-device")
            .unwrap_or_default()
    })
}

fn operate(fleet: &Fleet, machines: &Machines) -> Result<()> {
    let (client, began) = (
        Client::new(&fleet.lab, &format!("{ADDRESS}:8080"))?,
        Instant::now(),
    );
    let exec = |command: &str| machines.shell(1, &format!("{PODMAN} exec {command}"));
    let sql = |query: &str| exec(&format!("db psql -U postgres -Atqc \"{query}\""));
    let wait = |what: &str, holds: &dyn Fn() -> bool| {
        wait_until(what, TIMEOUT, || {
            sleep(Duration::from_secs(5));
            Ok(holds())
        })
    };
    let wait_for_status = |text: &str| {
        wait(text, &|| {
            fleet
                .shell("homelabctl device status")
                .and_then(|run| run.says(text))
                .is_ok()
        })
    };
    let mut rows = 0;
    let mut add_row = |step: &str| {
        // Miniflux answers this only if it can log in to its database.
        ensure!(
            client.get("/healthcheck")? == "OK",
            "Miniflux fails after {step}"
        );
        rows += 1;
        let count = sql(&format!(
            "insert into users (username) values ('user-{rows}'); select count(*) from users"
        ))?;
        ensure!(
            count.trim() == rows.to_string(),
            "{count} of {rows} rows are left after {step}"
        );
        eprintln!("after {:.0?}: {step}", began.elapsed());
        Ok(())
    };
    wait_for_status("pi is online")?;
    fleet.workspace.deploy(&configuration("2.2.9", 1))?;
    add_row("the first apply")?;
    sql("alter user postgres password 'password-2'")?;
    fleet.workspace.deploy(&configuration("2.2.9", 2))?;
    add_row("the change of the password")?;
    fleet.workspace.deploy(&configuration("2.2.10", 2))?;
    let images = machines.shell(1, &format!("{PODMAN} ps"))?;
    ensure!(images.contains("miniflux:2.2.10"), "{images}");
    machines.shell(1, LATE_NETWORK)?;
    add_row("the upgrade")?;

    machines.control("cut 1")?;
    machines.control("start 1")?;
    wait_for_status("pi is online: feeds serving")?;
    wait("the app resolves names", &|| {
        exec(&format!("db nslookup -type=a {NAME}.")).is_ok()
            && client
                .get("/healthcheck")
                .is_ok_and(|answer| answer == "OK")
    })?;
    add_row("the boot before the network")?;
    eprint!(
        "{}",
        machines.shell(1, "journalctl -b -u homelab-device -o short-monotonic")?
    );

    machines.shell(1, "date -s 2001-01-01 && systemctl restart homelab-device")?;
    wait_for_status("pi is online: feeds serving")?;
    add_row("a start with a wrong clock")
}
