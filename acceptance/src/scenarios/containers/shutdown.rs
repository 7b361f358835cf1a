//! Tests the shutdown of a whole site.

use anyhow::{Context as _, Result, ensure};

use super::expect_output;
use super::process::{QUICK, SLOW_SAVER, app, site};
use crate::lab::Incus;
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;

pub(super) fn run(context: &Context) -> Result<()> {
    let (_registry, site) = site(context, "shutdown", 3, Incus::Os)?;
    let on = |name, member: &str, more: &str| {
        let more = format!(
            "{QUICK}\nplacement = {{ member = {member:?} }}\ndepends_on = [homelab_app.agent]\n{more}"
        );
        app(name, SLOW_SAVER, "", &more)
    };
    // After the boot, Incus starts the first app, and the agent the second.
    site.deploy(
        &(quick_agent()
            + &on("plain", "m3", "")
            + &on("copied", "m2", "standby = { every = \"1h\" }")),
    )?;
    site.wait_until_settled()?;
    let members = Vec::from_iter(site.lab.members());

    site.ctl("shutdown --yes --no-power-off")?;
    site.reports("shutdown --cancel")?;
    site.workspace.plan()?.says("has prepared the shutdown")?;
    site.ctl("shutdown --cancel")?;
    site.wait_until_settled()?;
    ensure!(
        !members.iter().any(|one| one.wants_power_off()),
        "a member powers off"
    );

    let said = site.ctl("shutdown --yes")?;
    ensure!(
        members.iter().all(|one| one.wants_power_off()),
        "a member stays on: {said}"
    );
    // The last member would wait minutes for its quorum. Its battery runs out instead.
    members[0].shut_down()?;
    site.lab.cut_power(&members)?;
    site.lab.restore_power(&members)?;
    site.wait_until_settled()?;
    for workload in ["plain-g0", "copied-g0"] {
        let log = "first stop saved first stop saved first";
        expect_output(&site.observer, workload, "echo $(cat /data/log)", log)
            .with_context(|| site.logs())?;
    }
    site.workspace.expect_empty_plan().map(drop)
}
