//! Damages records in the fleet project, and follows the advice that `status` prints.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};

use super::site::{Site, quick_agent, web};
use crate::lab::{Lab, VERSION_1, VERSION_2};
use crate::scenario::Context;

/// The agent would begin a rollout within this time.
const REACTION_TIME: Duration = Duration::from_secs(10);

pub(super) fn damaged(context: &Context) -> Result<()> {
    let hcl = |image| quick_agent() + &web(1, image, "");
    let site = Site::new(context, Lab::up("agent-records", 1)?, &hcl(VERSION_1))?;
    site.deploy(&hcl(VERSION_2))?;
    let before = site.observer.only_workload("web")?;

    let revision = damage(&site, "app.web", "handover")?;
    ensure!(site.ctl("ps")?.contains(&revision), "ps hides {revision}");
    follow_advice(&site, "If you can't, run")?;

    let work = damage(&site, "work.web", "work")?;
    site.incus("profile create act.1 --project homelab")?;
    site.incus("profile set act.1 user.homelab-ops.hold={ --project homelab")?;
    site.workspace.plan()?.says(&work)?.says("act.1")?;
    let (has_ended, printed) = site.try_ctl("unhold web")?;
    ensure!(!has_ended, "unhold ignores the damaged hold: {printed}");
    follow_advice(&site, "the record is damaged:")?;

    site.workspace.expect_empty_plan()?;
    let after = site.observer.only_workload("web")?;
    ensure!(
        after.name == before.name,
        "{after:?} has replaced {before:?}"
    );
    Ok(())
}

/// Damages a key of the latest profile of a series, and returns that profile.
fn damage(site: &Site, series: &str, key: &str) -> Result<String> {
    let (number, _) = site.observer.latest_entry("homelab", series)?;
    let profile = format!("{series}.r{number}");
    site.incus(&format!(
        "profile set {profile} user.homelab-ops.{key}={{ --project homelab"
    ))?;
    Ok(profile)
}

/// Runs each command that the status of `web` prints after the words `start`.
fn follow_advice(site: &Site, start: &str) -> Result<()> {
    let (_, printed) = site.try_ctl("status web")?;
    let text = Vec::from_iter(printed.split_whitespace()).join(" ");
    let (_, advice) = text.split_once(start).context(printed)?;
    for command in advice.split('`').skip(1).step_by(2) {
        match command.split_once(' ') {
            Some(("homelabctl", line)) => drop(site.ctl(line)?),
            Some(("incus", line)) => drop(site.incus(line)?),
            Some(("tofu", "apply")) => {
                sleep(REACTION_TIME);
                site.workspace.apply()?.succeeded()?;
            }
            _ => bail!("the advice has an unknown command: {text}"),
        }
    }
    site.wait_until_settled()
}
