//! Compares the outage of a PostgreSQL upgrade with that of `incus stop` and `incus start` under default settings. A
//! client on the LAN probes like `pg_isready`. The outage is the longest gap between two successful probes.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use super::outage::outage;
use super::{median, ratio};
use crate::process::{self, tool};
use crate::scenario::Context;
use crate::scenarios::real::site::Site;
use crate::scenarios::service::client::Client;

const ROUNDS: usize = 5;

const POOL: &str = "data";

const TAGS: [&str; 2] = ["17.5", "17.6"];

/// A probe's timeout for connecting and for reading.
const PATIENCE: Duration = Duration::from_millis(100);

const APP: &str = r#"
resource "homelab_app" "db" {
  name     = "db"
  type     = "generic-exclusive"
  replicas = 1
  image    = { reference = "postgres:17.5" }
  volumes  = { data = { path = "/var/lib/postgresql/data" } }
  workload = { user = "USER", environment = { POSTGRES_PASSWORD = "bench" } }
  service  = { ports = ["5432"] }
  health   = { check = { exec = { command = ["pg_isready", "-h", "127.0.0.1"] } }, min_healthy_time = "2s" }
}
"#;

struct Case {
    title: &'static str,
    members: usize,
    /// The driver of the pool for root disks and volumes.
    driver: &'static str,
    /// The id of the user and the group as which the container starts.
    user: u32,
}

/// In both cases PostgreSQL runs on the first member. In the cluster, the provider connects to the second.
const CASES: [Case; 2] = [
    Case {
        title: "on one server",
        members: 1,
        driver: "dir",
        user: 0,
    },
    Case {
        title: "on three members with btrfs, without root",
        members: 3,
        driver: "btrfs",
        user: 999,
    },
];

pub(super) fn run(context: &Context) -> Result<()> {
    CASES.iter().try_for_each(|case| measure(context, case))
}

fn measure(context: &Context, case: &Case) -> Result<()> {
    let Case {
        title,
        driver,
        user,
        ..
    } = *case;
    let site = Site::up(&context.programs, &format!("bench-{driver}"), case.members)?;
    site.lab.add_pool(POOL, driver, &json!({}))?;
    let app = APP.replace("USER", &format!("{user}:{user}"));
    site.workspace.deploy(&format!(
        "provider \"homelab\" {{ storage_pool = {POOL:?} }}{app}"
    ))?;
    let (app, peer) = (site.client("db")?, launch_peer(&site, case)?);
    let (mut upgrades, mut restarts) = (Vec::new(), Vec::new());
    for round in 0..ROUNDS {
        let (old, new) = (TAGS[round % 2], TAGS[(round + 1) % 2]);
        site.edit(old, new)?;
        let upgrade = || site.workspace.apply()?.succeeded().map(drop);
        upgrades.push(outage(&app, is_ready, upgrade)?);
        site.expect_tag("db", new)?;
        let restart = || set_state(&site, "stop").and_then(|()| set_state(&site, "start"));
        restarts.push(outage(&peer, is_ready, restart)?);
    }
    let (upgrade, restart) = (median(upgrades), median(restarts));
    println!(
        "Upgrade {title}: PostgreSQL is unreachable for {upgrade:.1?}, {:.2} times the {restart:.1?} of `incus stop` and `incus start` \
         (aim: at most 0.5)",
        ratio(upgrade, restart)
    );
    Ok(())
}

/// Starts the baseline PostgreSQL as `incus launch` would, and adds a route from the LAN to that instance.
fn launch_peer(site: &Site, case: &Case) -> Result<Client> {
    let observer = site.lab.observer();
    let user = case.user.to_string();
    let instance = json!({
        "name": "peer",
        "start": true,
        "source": { "type": "image", "mode": "pull", "protocol": "oci", "server": "https://docker.io", "alias": "postgres:17" },
        "config": { "environment.POSTGRES_PASSWORD": "bench", "oci.uid": user, "oci.gid": user },
        "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
    });
    let target = if case.members > 1 { "?target=m1" } else { "" };
    observer.post(&format!("/1.0/instances{target}"), &instance)?;
    let address = observer.instance_address("peer")?.to_string();
    let (lan, member) = (site.lab.operator()?, site.lab.first().address());
    let route = ["-n", lan, "route", "add", &address, "via", member];
    process::run(&mut tool("ip", &route))?;
    Client::new(&site.lab, &format!("{address}:5432"))
}

fn set_state(site: &Site, action: &str) -> Result<()> {
    let state = json!({ "action": action, "timeout": -1 });
    site.lab.gateway().observer().change_state("peer", &state)
}

/// Whether PostgreSQL answers a new connection with a password request. It sends an error while it starts or stops.
fn is_ready(client: &Client) -> bool {
    // The message length, protocol version 3.0, and the user name.
    const STARTUP: &[u8] = b"\0\0\0\x17\0\x03\0\0user\0postgres\0\0";
    let ask = || -> std::io::Result<u8> {
        let mut stream = TcpStream::connect_timeout(&client.address, PATIENCE)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.write_all(STARTUP)?;
        let mut kind = [0];
        stream.read_exact(&mut kind)?;
        Ok(kind[0])
    };
    ask().is_ok_and(|kind| kind == b'R')
}
