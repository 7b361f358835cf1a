//! Tests two pitfalls of network forwards: Incus forwards ports that are in use, and lists rules that the kernel lost.

use std::net::TcpListener;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;

use super::client::Client;
use super::site::{Site, forwards, service};
use crate::lab::{Lab, NETWORK};
use crate::process::{self, tool, wait_until};
use crate::proxy::{Fault, Trap, TrapTiming};
use crate::scenario::Context;

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up("traps", 2)?;
    refusals(context, &lab)?;
    from_a_proxy_device(context, &lab)?;
    let mut site = Site::new(context, &lab, "web", 80)?;
    lost_rules(context, &mut site)?;
    rivals(context, &mut site)?;
    silent_successor(&mut site)?;
    site.service = "null".to_owned();
    site.apply()?;
    ensure!(
        lab.observer().list(&forwards())?.is_empty(),
        "a forward outlives its service"
    );
    site.workspace.expect_empty_plan().map(drop)
}

fn refusals(context: &Context, lab: &Lab) -> Result<()> {
    let (observer, second) = (lab.observer(), &lab.members()[1]);
    let mut site = Site::new(context, lab, "refused", 22)?;
    site.declare()?.plan_fails_with("Port 22 is used by SSH")?;

    let _program = process::in_network(&second.network(), || {
        Ok(TcpListener::bind((second.address(), 9090))?)
    })?;
    let metrics = json!({ "config": { "core.metrics_address": ":8444" } });
    second.observer().request("PATCH", "/1.0", Some(&metrics))?;
    let address = lab.first().address();
    observer.request(
        "POST",
        &forwards(),
        Some(&json!({ "listen_address": address })),
    )?;
    site.service = r#"{ ports = ["8443:80", "8444:80", "9090:80"] }"#.to_owned();
    site.declare()?
        .plan_fails_with("Port 8443 is used by Incus")?
        .says("Port 8444 is used by Incus")?
        .says(&format!(
            "Port 9090 is used by a program on {}",
            second.address()
        ))?
        .says(&format!("incus network forward delete {NETWORK} {address}"))?;
    observer.request("DELETE", &format!("{}/{address}", forwards()), None)?;

    // Listen on the unassigned port 4 too, so that the member seems to accept connections on every port. The provider
    // then can't tell whether port 9090 is in use, so the plan passes.
    let _proxy = process::in_network(&second.network(), || {
        Ok(TcpListener::bind((second.address(), 4))?)
    })?;
    site.service = service(9090);
    site.declare()?.expect_changes()?;

    site.service = service(80);
    site.devices = r#"eth0 = { type = "nic", nictype = "macvlan", parent = "eth0" }"#.to_owned();
    site.declare()?
        .plan_fails_with("needs a network card on a managed bridge")
        .map(drop)
}

fn from_a_proxy_device(context: &Context, lab: &Lab) -> Result<()> {
    for (name, address, outage) in [
        ("any", "0.0.0.0", "until the new workload has started"),
        ("named", lab.first().address(), "takes up to 1s"),
    ] {
        let mut site = Site::new(context, lab, name, 80)?;
        let card = site.devices.clone();
        (site.r#type, site.min_healthy_time) = ("generic-exclusive", "1s");
        site.service = "null".to_owned();
        site.devices = format!(
            r#"{card}, web = {{ type = "proxy", listen = "tcp:{address}:80", connect = "tcp:127.0.0.1:80" }}"#
        );
        site.apply()?;
        site.service = service(80);
        site.declare()?
            .plan_fails_with("the proxy device \"web\" of this app")?;
        site.devices = card;
        site.apply()?.says("is unreachable")?.says(outage)?;
        site.client()?.expect(site.image)?;
        site.destroy()?;
    }
    Ok(())
}

/// Adds a service to a running app. After the provider's first write to the network forward, the test flushes the
/// forward's firewall rule from the kernel. The apply must restore that rule.
fn lost_rules(context: &Context, site: &mut Site<'_>) -> Result<()> {
    let (lab, observer) = (site.lab, site.lab.observer());
    let proxy = context.proxy("lost-rules", lab)?;
    let endpoint = std::mem::replace(&mut site.endpoint, proxy.endpoint());
    site.environment = "PORT = 81".to_owned();
    site.service = "null".to_owned();
    site.apply()?;
    let before = observer.workloads(&site.name)?;

    site.service = r#"{ ports = ["80:81", "53/udp"] }"#.to_owned();
    let trap = Trap::first_write("/1.0/networks", TrapTiming::After, Fault::Hold);
    proxy.arm(trap);
    let apply = site.declare()?.start_apply()?;
    let client = Client::new(lab, &format!("{}:80", lab.first().address()))?;
    wait_until("the first write works", Duration::from_secs(90), || {
        Ok(client.expect(site.image).is_ok())
    })?;
    let namespace = format!("--net={}", lab.first().network().display());
    let chain = format!("fwdprert.{NETWORK}");
    process::run(&mut tool(
        "nsenter",
        &[&namespace, "nft", "flush", "chain", "inet", "incus", &chain],
    ))?;
    let answer = client.get("/version");
    ensure!(
        answer.as_ref().is_err_and(process::is_refused),
        "the port should refuse connections after its rule was flushed: {answer:?}"
    );
    proxy.clear();
    apply.wait()?.succeeded()?;
    client.expect(site.image)?;
    ensure!(
        observer.workloads(&site.name)? == before,
        "the service started a rollout"
    );
    let card = &observer.get("/1.0/instances/web-g0")?["devices"]["eth0"];
    ensure!(
        card["ipv4.address"].is_string(),
        "the NIC should have a pinned address: {card}"
    );

    site.endpoint = endpoint;
    observer.request(
        "DELETE",
        &format!("{}/{}", forwards(), lab.first().address()),
        None,
    )?;
    site.apply()?.says("service: repair the network forwards")?;
    client.expect(site.image)
}

fn rivals(context: &Context, site: &mut Site<'_>) -> Result<()> {
    let mut rival = Site::new(context, site.lab, "rival", 80)?;
    rival
        .declare()?
        .plan_fails_with("Port 80 is used by app web")?;
    rival.fleet.clone_from(&site.fleet);
    rival
        .declare()?
        .plan_fails_with("A port belongs to one app in the whole cluster")?;
    // After a rename, the app's ports must not be reported as taken by the app with the old name.
    let name = std::mem::replace(&mut site.name, "renamed".to_owned());
    site.declare()?.expect_changes()?;
    site.name = name;
    Ok(())
}

/// Checks the rollback of a generation that passes its health check but doesn't listen on the service's port.
fn silent_successor(site: &mut Site<'_>) -> Result<()> {
    let environment = std::mem::take(&mut site.environment);
    site.declare()?
        .apply_fails_with("did not answer on a port of `service`")?;
    site.environment = environment;
    Client::new(site.lab, &format!("{}:80", site.lab.first().address()))?.expect(site.image)
}
