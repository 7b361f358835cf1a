//! Tests that the agent reconnects to the Incus socket after its container restarts, and after another client has
//! blocked the socket.

use std::os::unix::net::UnixStream;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::site::{Site, quick_agent, web};
use crate::lab::{Incus, Lab, VERSION_1};
use crate::scenario::Context;

pub(super) fn lasts(context: &Context) -> Result<()> {
    let lab = Lab::up_with("agent-socket", 1, Incus::V6)?;
    let site = Site::new(context, lab, &(quick_agent() + &web(1, VERSION_1, "")))?;
    let agent = site.acting()?;
    for _ in 0..20 {
        site.incus(&format!("restart {agent}"))?;
        site.wait_until_settled()?;
    }
    let daemon = site.observer.get("/1.0")?["environment"]["server_pid"].to_string();
    let before = open_files(&daemon)?;

    let silent = UnixStream::connect(site.lab.first().socket())?;
    sleep(Duration::from_secs(80));
    drop(silent);
    site.incus("delete --force web-g0")?;
    site.wait_until_settled()?;
    let log = site.log(&agent)?;
    // Expect at most four messages, because the agent logs only the first, second, fourth and eighth failed pass.
    ensure!(
        (1..=4).contains(&log.matches("is blocked or slow").count()),
        "{log}"
    );
    site.until("the connections are closed", || {
        Ok(open_files(&daemon)? <= before + 5)
    })?;
    site.until("the devices for health checks are gone", || {
        Ok(!site
            .incus(&format!("config device list {agent}"))?
            .contains("tunnel"))
    })
}

pub(super) fn open_files(pid: &str) -> Result<usize> {
    Ok(std::fs::read_dir(format!("/proc/{pid}/fd"))?.count())
}
