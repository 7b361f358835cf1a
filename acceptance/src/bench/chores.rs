//! Compares `ps` and `cp` with the Incus client, and measures an agent with its page and 100 apps that print.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;

use super::agent::{COUNTED, cost, count_requests};
use super::{median, ratio};
use crate::lab::{Incus, Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::Site;
use crate::scenarios::chores::Shell;
use crate::scenarios::status_page::server::agent_with_page;

const APPS: usize = 100;
/// Each apply must end within the time limit of a command.
const BATCH: usize = 25;

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up_with("bench-chores", 1, Incus::V7)?;
    lab.connect_default_profile()?;
    let proxies = count_requests(&lab)?;
    let site = Site::empty(context, lab)?;
    let app = |number| {
        App {
            min_healthy_time: "0s",
            ..App::new(&format!("app{number}"), 1, VERSION_1)
        }
        .hcl()
        .replace("\"30s\"", "\"10m\"")
    };
    let apps = |count| String::from_iter((0..count).map(app));
    for count in (BATCH..=APPS).step_by(BATCH) {
        site.deploy(&apps(count))?;
    }
    let shell = Shell::new(context, &site);
    let compare = |ours: &str, peer: &str, prepare: &str| {
        let time = |command| {
            shell
                .run(prepare)
                .and_then(|_| shell.run(command))
                .map(|run| run.took)
        };
        let (own, other): (Vec<_>, Vec<_>) = (0..3)
            .map(|_| Ok((time(ours)?, time(peer)?)))
            .collect::<Result<_>>()?;
        let (own, other) = (median(own), median(other));
        println!(
            "{ours}: {own:.2?}, {:.2} of {other:.2?} for `{peer}` (aim: 1.2)",
            ratio(own, other)
        );
        anyhow::Ok(())
    };
    // The two pauses of a round outlast the cache of the metrics.
    compare("homelabctl ps", "incus list", "sleep 5")?;
    shell.run("head -c 1G /dev/urandom >1GiB")?;
    compare(
        "homelabctl cp 1GiB app0:/",
        "incus file push 1GiB app0-g0/",
        "incus exec app0-g0 -- busybox rm -f /1GiB; sync",
    )?;
    shell.run("for one in $(incus list -f csv -c n); do incus exec $one -- sh -c 'while sleep 1; do echo line; done >/dev/console 2>&1 &' </dev/null; done")?;
    site.deploy(&(agent_with_page(COUNTED) + &apps(APPS)))?;
    sleep(Duration::from_secs(20));
    cost(&site, &proxies, "100 apps, a line a second each").map(drop)
}
