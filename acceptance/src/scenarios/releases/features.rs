//! Uses what the fourth release has left of its new features: jobs, a stop, a kept log, a reload and a lease.

use anyhow::{Result, ensure};

use super::super::agent::site::AGENT_TIMEOUT;
use crate::observer::Observer;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::workspace::Workspace;

pub(super) fn use_each(
    context: &Context,
    workspace: &Workspace,
    observer: &Observer,
) -> Result<()> {
    let program = context.programs.homelabctl()?;
    let ctl = |line: &str| workspace.shell(&format!("{} {line}", program.display()));
    ctl("logs db")?.succeeded()?.says("initialised")?;
    ctl("logs migrate")?.succeeded()?.says("migrated")?;
    ctl("run migrate")?.succeeded()?.says("migrated")?;

    ensure!(
        observer.get("/1.0/instances/idle-g0")?["status"] == "Stopped",
        "the stopped app runs"
    );
    ctl("start idle")?.succeeded()?;

    workspace
        .shell("sed -i 's/edition 2/edition 3/' main.tf")?
        .succeeded()?;
    workspace.apply()?.succeeded()?;
    ctl("run dump")?.succeeded()?.says("edition 3")?;

    wait_until("the failover is automatic", AGENT_TIMEOUT, || {
        Ok(ctl("status --json")?
            .output
            .contains("\"is_automatic\": true"))
    })
}
