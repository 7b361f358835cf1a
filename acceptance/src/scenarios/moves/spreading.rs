//! Tests `rebalance` on a real cluster.

use anyhow::{Result, ensure};

use crate::lab::{Incus, Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::{Site, agent};

pub(super) fn run(context: &Context) -> Result<()> {
    let agent = agent("  rebalance = true\n  health = { min_healthy_time = \"2s\" }\n");
    let hcl = agent + &App::new("web", 2, VERSION_1).hcl();
    let site = Site::new(context, Lab::up_with("spreading", 3, Incus::V7)?, &hcl)?;
    site.ctl("move web m2 --yes")?;
    let crowded = site.observer.workloads("web")?;
    ensure!(
        crowded.len() == 2 && crowded.iter().all(|one| one.location == "m2"),
        "the replicas don't share m2"
    );

    let mut fewest = 2;
    site.until("the replicas are on two members", || {
        let all = site.observer.workloads("web")?;
        fewest = all
            .iter()
            .filter(|one| one.status == "Running")
            .count()
            .min(fewest);
        Ok(matches!(&all[..], [one, other] if one.location != other.location))
    })?;
    ensure!(fewest == 2, "only {fewest} replicas ran");
    site.wait_until_settled()?;
    let history = site.ctl_json("history")?.to_string();
    ensure!(
        history.contains("the replicas shared a member"),
        "{history}"
    );
    site.workspace.expect_empty_plan().map(drop)
}
