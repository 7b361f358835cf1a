//! Tests rollouts and scaling under a load of connections.

use std::io::Read as _;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::client::{Client, expect_no_loss};
use super::site::Site;
use crate::lab::Lab;
use crate::process::wait_until;
use crate::proxy::{Fault, Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::exec_in;

const DOWNLOAD: Duration = Duration::from_secs(20);

/// How long a download from the old workload lasts after traffic has switched. Draining an idle workload takes less.
const AFTER_SWITCH: Duration = Duration::from_secs(8);

const PATIENCE: Duration = Duration::from_secs(90);

pub(super) fn run(context: &Context, lab: &Lab, name: &str) -> Result<()> {
    std::thread::scope(|scope| {
        let exclusive = scope.spawn(|| exclusive(context, lab, &format!("one{name}")));
        stateless(context, lab, name)?;
        exclusive
            .join()
            .ok()
            .context("the exclusive app panicked")?
    })
}

fn stateless(context: &Context, lab: &Lab, name: &str) -> Result<()> {
    let mut site = Site::new(context, lab, name, 8101)?;
    site.apply()?;
    let client = site.client()?;
    let own_address = format!("wget -q -O /dev/null http://{}/version", client.address);
    if std::path::Path::new("/proc/sys/net/bridge").exists() {
        exec_in(&lab.observer(), &format!("{name}-g0"), &own_address)?;
    }
    let attempts = client.load_during(|| {
        site.next_image();
        roll_during_a_download(&site, &client)?;
        site.replicas = 3;
        site.apply()?;
        for _ in 0..if context.kill_every == 1 { 10 } else { 0 } {
            site.next_image();
            site.apply()?;
        }
        let clients = site.clients()?;
        ensure!(clients.len() == lab.members().len(), "{clients:?}");
        clients.iter().try_for_each(|one| one.expect(site.image))?;
        site.replicas = 1;
        site.apply().map(drop)
    })?;
    expect_no_loss(name, &attempts)?;
    ensure!(site.client()?.address == client.address && site.count_forward_entries()? == 1);
    site.workspace.expect_empty_plan()?;
    site.destroy()
}

fn roll_during_a_download(site: &Site<'_>, client: &Client) -> Result<()> {
    let (mut download, began) = (client.download("/cgi-bin/slow")?, Instant::now());
    let apply = site.declare()?.start_apply()?;
    let mut switched: Option<Instant> = None;
    let mut buffer = vec![0; 1 << 20];
    let downloaded = wait_until("the download has outlasted the switch", PATIENCE, || {
        ensure!(download.read(&mut buffer)? > 0, "the download was cut");
        switched = switched.or_else(|| client.expect(site.image).is_ok().then(Instant::now));
        Ok(began.elapsed() > DOWNLOAD && switched.is_some_and(|at| at.elapsed() > AFTER_SWITCH))
    });
    drop(download);
    apply.wait()?.succeeded()?;
    downloaded
}

/// Upgrades an exclusive app. The old workload must answer until it stops. The new one must answer even before its
/// health check passes.
fn exclusive(context: &Context, lab: &Lab, name: &str) -> Result<()> {
    let proxy = context.proxy(name, lab)?;
    let mut site = Site::new(context, lab, name, 8102)?;
    (site.r#type, site.endpoint) = ("generic-exclusive", proxy.endpoint());
    site.apply()?;
    let (client, old) = (site.client()?, site.image);
    site.next_image();
    site.check = r#"exec = { command = ["test", "-e", "/run/well"] }"#;
    // Prolong the apply, because `expect_no_loss` needs enough connections and the client connects only during it.
    site.min_healthy_time = "3s";
    let stop = format!("/1.0/instances/{name}-g0/state").leak();
    proxy.arm(Trap::first_write(stop, TrapTiming::Before, Fault::Hold));
    let apply = site.declare()?.start_apply()?;
    wait_until("the provider stops the app", PATIENCE, || {
        Ok(proxy.fired().is_some())
    })?;
    client.expect(old)?;
    proxy.clear();
    wait_until("the successor answers", PATIENCE, || {
        Ok(client.expect(site.image).is_ok())
    })?;
    let attempts = client.load_during(|| {
        exec_in(&lab.observer(), &format!("{name}-g1"), ": >/run/well")?;
        apply.wait()?.succeeded()?;
        site.workspace.expect_empty_plan().map(drop)
    })?;
    expect_no_loss(name, &attempts)?;
    site.destroy()
}
