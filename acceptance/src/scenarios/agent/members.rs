//! Tests that a machine can join and leave a cluster that has agents.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::site::quick_agent;
use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::joins::{MemberConfig, Site};

pub(super) fn join_and_leave(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let site = Site::with_spare_machine(context, "agent-joins", 3, Incus::V7)?;
    let (observer, three) = (site.observer(), ["m1", "m2", "m3"]);
    for further in [&[][..], &[MemberConfig::join("m4")], &[]] {
        site.declare_beside(&three, further, &quick_agent())?;
        site.workspace
            .apply()?
            .succeeded()?
            .says_not("is not on member")?;
        wait_until("the plan is empty", Duration::from_secs(120), || {
            Ok(site.workspace.plan()?.code == Some(0))
        })?;
        let agents = observer.workloads("agent")?;
        ensure!(agents.len() == 3 + further.len(), "{agents:#?}");
    }
    site.down()
}
