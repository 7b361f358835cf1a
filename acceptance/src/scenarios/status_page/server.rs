//! Tests the status page of a real agent on a server like IncusOS, and the rights of the process that serves it.

use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt};

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use serde_json::Value;

use super::network::ask;
use crate::lab::{Incus, Lab, Member, VERSION_1};
use crate::process::{self, in_network, is_refused, read_number};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, agent, quick_agent, web};

/// Returns the HCL of an agent app that serves the page, with further attributes.
pub(crate) fn agent_with_page(more: &str) -> String {
    agent(&format!(
        "  health = {{ min_healthy_time = \"2s\" }}\n  status_page = {{ port = 9440 }}\n{more}"
    ))
}

pub(super) fn address(member: &Member) -> String {
    format!("{}:9440", member.address())
}

/// Returns a document from the port of a member.
pub(crate) fn get(member: &Member, path: &str) -> Result<String> {
    let (head, body) = in_network(&member.network(), || {
        ask(&address(member), ("GET", path), "text/plain", "")
    })?;
    ensure!(head.status() == 200, "{path}: {body}");
    Ok(body)
}

pub(crate) fn status(member: &Member) -> Result<Value> {
    Ok(serde_json::from_str(&get(member, "/status.json")?)?)
}

/// Returns the process that serves the page for the agent with this pid.
pub(crate) fn page_pid(agent: u32) -> Result<u32> {
    let is_page = |pid: &u32| {
        fs::read(format!("/proc/{pid}/cmdline"))
            .is_ok_and(|line| line.starts_with(b"status-page\0"))
    };
    process::with_descendants(&[agent])
        .into_iter()
        .find(is_page)
        .context("no process serves the page")
}

pub(super) fn run(context: &Context) -> Result<()> {
    // The address makes the agent open a packet socket.
    let web = web(
        1,
        VERSION_1,
        "  service = { ports = [\"80\"], address = \"10.99.0.220\" }\n",
    );
    let site = Site::new(
        context,
        Lab::up_with("status-page", 1, Incus::Os)?,
        &(agent_with_page("") + &web),
    )?;
    let member = site.lab.first();
    let shows_web = || {
        let (page, metrics) = (get(member, "/")?, get(member, "/metrics")?);
        Ok(page.contains("Everything is as declared.")
            && page.contains("web-g0: running, healthy")
            && metrics.contains("homelab_app_healthy_replicas{app=\"web\"} 1\n"))
    };
    site.until("the page shows the app", shows_web)?;
    let own = site.observer.server_info("server_name")?;
    for (host, expected) in [(own.as_str(), 200), ("rebound.example.org", 421)] {
        let (head, _) = in_network(&member.network(), || {
            let connection = std::net::TcpStream::connect(address(member))?;
            Ok(crate::http::ask(
                connection,
                ("GET", "/"),
                &[("Host", host)],
                b"",
            )?)
        })?;
        ensure!(head.status() == expected, "{host} gets {}", head.status());
    }

    let name = site.acting()?;
    let agent = site.observer.pid(&name)?;
    let page = page_pid(agent)?;
    expect_no_rights(agent, page)?;

    let passes = status(member)?["passes"].as_u64();
    process::signal(page, Signal::KILL);
    site.until("another process serves the page", || {
        Ok(page_pid(agent)? != page && shows_web()?)
    })?;
    ensure!(
        site.observer.pid(&name)? == agent && status(member)?["passes"].as_u64() >= passes,
        "the agent has restarted"
    );

    // The first process may have started before the agent opened the socket.
    ensure!(
        has_packet_socket(agent)? && !has_packet_socket(page_pid(agent)?)?,
        "only the agent may have a packet socket"
    );

    site.deploy(&(quick_agent() + &web))?;
    site.until("the port is closed", || {
        Ok(get(member, "/").is_err_and(|error| is_refused(&error)))
    })
}

fn has_packet_socket(pid: u32) -> Result<bool> {
    let table = fs::read_to_string(format!("/proc/{pid}/net/packet"))?;
    let sockets = Vec::from_iter(
        table
            .lines()
            .filter_map(|line| Some(format!("socket:[{}]", line.split_whitespace().last()?))),
    );
    let mut files = fs::read_dir(format!("/proc/{pid}/fd"))?
        .filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    Ok(files.any(|file| sockets.contains(&file.to_string_lossy().into_owned())))
}

/// Checks that the process has a memory limit, no capability, and a user who may open none of the Incus sockets.
fn expect_no_rights(agent: u32, page: u32) -> Result<()> {
    let status = format!("/proc/{page}/status");
    let (user, group) = (read_number(&status, "Uid:")?, read_number(&status, "Gid:")?);
    ensure!(
        user != read_number(&format!("/proc/{agent}/status"), "Uid:")?,
        "the page has the agent's user"
    );
    let text = fs::read_to_string(&status)?;
    ensure!(
        text.contains("CapPrm:\t0000000000000000") && read_number(&status, "Groups:").is_err(),
        "{text}"
    );
    let mut sockets = 0;
    for entry in fs::read_dir(format!("/proc/{page}/root/homelab"))? {
        let (path, file) = entry.and_then(|entry| Ok((entry.path(), entry.metadata()?)))?;
        if file.file_type().is_socket() {
            sockets += 1;
            // A connection needs the right to write.
            let is_writable = u64::from(file.uid()) == user
                || u64::from(file.gid()) == group
                || file.mode() & 0o002 != 0;
            ensure!(
                !is_writable,
                "the page's user may open {}: {file:?}",
                path.display()
            );
        }
    }
    ensure!(sockets > 0, "the agent has no socket in /homelab");
    let limits = fs::read_to_string(format!("/proc/{page}/limits"))?;
    ensure!(
        read_number(&format!("/proc/{page}/limits"), "Max data size").is_ok(),
        "its memory has no limit: {limits}"
    );
    Ok(())
}
