//! Measures what the checks after a rollout cost: for 100 healthy apps, and for 300 workloads whose checks hang or
//! flood their answer.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;

use super::agent::{COUNTED, cost, count_requests};
use super::ratio;
use crate::lab::{Lab, NETWORK, VERSION_1};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::{AGENT_TIMEOUT, Site, quick_agent};
use crate::scenarios::{App, exec_in};

const APPS: usize = 100;

/// The programs that replace the checked page. One never answers, and the other sends an endless error page.
const FAULTS: [&str; 2] = ["exec sleep 8", "echo Status: 500; echo; exec cat /dev/zero"];

/// The number of apps that one apply changes.
const BATCH: usize = 25;

/// Declares `count` apps, of which the first `tripled` have three replicas. All run on one member, so one agent has all
/// checks.
fn fleet(count: usize, tripled: usize) -> String {
    let app = |number| App {
        check: r#"http = { port = 80, path = "/" }"#,
        min_healthy_time: "0s",
        more: format!(
            "  workload = {{ devices = {{ eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }} }} }}\n  placement = {{ member = \"m1\" }}\n"
        ),
        ..App::new(
            &format!("app{number}"),
            if number < tripled { 3 } else { 1 },
            VERSION_1,
        )
    };
    let apps = (0..count).map(|number| app(number).hcl().replace("\"30s\"", "\"10m\""));
    quick_agent().replace("  health", &format!("{COUNTED}  health"))
        + &App::new("other", 1, VERSION_1).hcl()
        + &apps.collect::<String>()
}

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up("bench-health", 3)?;
    // The applies overload m1, which must not count as offline.
    lab.set_offline_threshold(120)?;
    let proxies = count_requests(&lab)?;
    let wider = json!({ "config": { "ipv4.address": "10.77.0.1/22" } });
    lab.observer()
        .request("PATCH", &format!("/1.0/networks/{NETWORK}"), Some(&wider))?;
    let mut site = Site::new(context, lab, &fleet(0, 0))?;
    // Among 250 workloads, Incus needs many minutes for a batch.
    site.workspace.set_timeout(Duration::from_secs(20 * 60));
    for count in (BATCH..=APPS).step_by(BATCH) {
        site.deploy(&fleet(count, 0))?;
    }
    // Each check reads its workload's address once.
    sleep(Duration::from_secs(20));
    cost(&site, &proxies, "100 healthy apps")?;
    for tripled in (BATCH..=APPS).step_by(BATCH) {
        site.deploy(&fleet(APPS, tripled))?;
    }
    site.wait_until_settled()?;
    let healthy = repair(&site, 0)?;
    for number in 0..APPS {
        for workload in site.observer.workloads(&format!("app{number}"))? {
            let script = format!("#!/bin/sh\\n{}\\n", FAULTS[number % 2]);
            let file = "/www/cgi-bin/index.cgi";
            let command = format!(
                "printf '{script}' >{file}; busybox chmod +x {file}; busybox rm /www/index.html"
            );
            exec_in(&site.observer, &workload.name, &command)?;
        }
    }
    site.reports(&format!("has {} problems", 3 * APPS))?;
    cost(&site, &proxies, "300 unhealthy workloads")?;
    let unhealthy = repair(&site, 1)?;
    println!(
        "a deleted workload is back after {unhealthy:.2?} next to them, {:.2} of {healthy:.2?} next to healthy ones",
        ratio(unhealthy, healthy)
    );
    Ok(())
}

fn repair(site: &Site, generation: u32) -> Result<Duration> {
    site.incus(&format!("delete --force other-g{generation}"))?;
    let (since, next) = (Instant::now(), format!("other-g{}", generation + 1));
    wait_until("the successor runs", AGENT_TIMEOUT, || {
        Ok(site.observer.has_process(&next))
    })?;
    Ok(since.elapsed())
}
