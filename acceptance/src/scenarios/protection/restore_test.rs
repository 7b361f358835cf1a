//! Tests `homelabctl restore --test` with Miniflux and PostgreSQL, whose backups are on a REST server.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};

use super::site;
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::exec_in;
use crate::scenarios::real::{feeds, miniflux};
use crate::scenarios::service::client::Client;

/// Counts the pings of the live database, and all packets that leave a test's bridge. NAT comes later.
const COUNTERS: &str = "table inet watch {
    counter live {}
    counter copy {}
    chain leaving {
        type filter hook postrouting priority 0
        ip saddr 198.19.0.0/16 ip daddr != { 198.19.0.0/16, 224.0.0.0/3 } counter name copy
        icmp type echo-request counter name live
    }
}";

/// A health check that also tries to reach the LAN, so the copy does that too.
const CHECK: &str = r#"["sh", "-c", "ping -c 1 -W 1 SERVER; pg_isready"]"#;

pub(super) fn run(context: &Context) -> Result<()> {
    let (mut site, _mirror) = site::one_server(context, "restore-test")?;
    let server = site.lab.rest_server()?;
    site.workspace.set("TF_VAR_password", "correct-horse");
    site.workspace
        .set("TF_VAR_admin_password", miniflux::PASSWORD);
    let host = server
        .url
        .split(['/', ':'])
        .nth(4)
        .context("the repository has no host")?;
    let stack = feeds::stack("feeds", 8080, &server.hcl(""))
        .replace(r#"["pg_isready"]"#, &CHECK.replace("SERVER", host))
        .replace("postgresql/data\"", "postgresql/data\", pool = \"data\"");
    nft(&site, COUNTERS)?;
    site.deploy(&[feeds::VARIABLES, &quick_agent(), &stack].concat())?;
    let app = site.workspace.attributes("homelab_app.feeds")?;
    let client = Client::new(
        &site.lab,
        app["endpoints"][0]
            .as_str()
            .context("the app has no endpoint")?,
    )?;
    miniflux::add_category(&client, "Gardening")?;
    site.ctl("backup feeds")?;
    let before = objects(&site)?;

    let (has_passed, printed) = test_under_load(&site, &client)?;
    ensure!(has_passed, "a good backup has failed its test: {printed}");

    // The running server reads this file only when it starts.
    let database = site.observer.only_workload("feeds-db")?.name;
    exec_in(
        &site.observer,
        &database,
        "echo damaged >/var/lib/postgresql/data/PG_VERSION",
    )?;
    site.ctl("backup feeds")?;
    let (has_passed, printed) = test_under_load(&site, &client)?;
    ensure!(
        !has_passed && printed.contains("PG_VERSION"),
        "the test doesn't name the damaged file: {printed}"
    );
    site.reports("restore test")?;

    for (counter, is_zero) in [("live", false), ("copy", true)] {
        let listed = nft(&site, &format!("list counter inet watch {counter}"))?;
        ensure!(listed.contains("packets 0 ") == is_zero, "{listed}");
    }
    site.until("the tests have left nothing", || {
        Ok(objects(&site)?.iter().all(|one| before.contains(one)))
    })
}

/// Runs the test, and reads from the live database all the time. Every request must succeed.
fn test_under_load(site: &Site, client: &Client) -> Result<(bool, String)> {
    thread::scope(|scope| {
        let test = scope.spawn(|| site.try_ctl("restore feeds --test"));
        while !test.is_finished() {
            client.get("/healthcheck")?;
            thread::sleep(Duration::from_millis(50));
        }
        miniflux::expect_category(client, "Gardening")?;
        test.join().map_err(|_| anyhow!("the test has panicked"))?
    })
}

fn objects(site: &Site) -> Result<Vec<serde_json::Value>> {
    let mut all = Vec::new();
    for kind in [
        "instances",
        "networks",
        "network-acls",
        "storage-pools/data/volumes/custom",
    ] {
        all.extend(site.observer.list(&format!("/1.0/{kind}"))?);
    }
    Ok(all)
}

fn nft(site: &Site, script: &str) -> Result<String> {
    site.lab.first().run(&["nft", script], "")
}
