//! Tests that a machine can join and leave a cluster that has agents.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::site::quick_agent;
use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::Lab;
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

pub(super) fn name_the_obstacles(context: &Context) -> Result<()> {
    let lab = Lab::up_with("agent-obstacles", 3, Incus::V6)?;
    let apps = quick_agent()
        + &super::site::web(
            1,
            crate::lab::VERSION_1,
            "placement = { member = \"m2\" }\nservice = { ports = [\"8080:80\"] }\n",
        );
    let m3 = format!(
        "resource \"homelab_cluster_member\" \"m3\" {{\nname = \"m3\"\naddress = {:?}\n}}\n",
        lab.member("m3")?.address()
    );
    let site = super::site::Site::new(context, lab, &format!("{apps}{m3}"))?;

    site.incus("config set cluster.healing_threshold=60")?;
    site.workspace
        .expect_empty_plan()?
        .says("cluster.healing_threshold is 60")?;
    site.incus("config unset cluster.healing_threshold")?;

    site.incus("project create other")?;
    site.incus("create guest --empty --storage local --project other --target m3")?;
    site.declare(&apps)?
        .apply_fails_with("guest (project other)")?;

    let namespace = site.lab.member("m2")?.namespace();
    crate::process::run(&mut crate::process::tool(
        "ip",
        &["-n", namespace, "link", "delete", crate::lab::NETWORK],
    ))?;
    site.reports("web-g0")
}
