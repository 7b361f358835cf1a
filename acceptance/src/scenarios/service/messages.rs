//! Tests the messages of plans and applies for an app with a port and a volume.

use anyhow::{Result, ensure};

use crate::lab::{BROKEN, POOL, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::exclusive;

const PROXY: &str = r#"  workload = { devices = { web = { type = "proxy", listen = "tcp:0.0.0.0:8120", connect = "tcp:127.0.0.1:80" } } }
"#;

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "messages", "validate-messages")?;
    let hcl = |image| exclusive::app("said", 1, image, PROXY);
    workspace.main(&hcl(BROKEN))?;
    workspace
        .apply_fails_with("cannot open /etc/app.conf")?
        .says_not("WARN")?;
    workspace
        .deploy(&hcl(VERSION_1))?
        .says("keeps its healthy workloads and its volumes")?
        .says_not("incus storage volume delete")?;

    observer
        .workloads("said")?
        .iter()
        .try_for_each(|one| observer.stop(&one.name))?;
    workspace
        .expect_changes()?
        .says_not("-> null")?
        .says_not("- \"replica")?;
    let phase = &workspace.planned_change("homelab_app.said")?["before"]["phase"];
    ensure!(phase == "degraded", "a stopped app is {phase}");

    workspace
        .destroy()?
        .succeeded()?
        .says(&format!("incus storage volume delete {POOL} said-data"))?;
    observer
        .request(
            "DELETE",
            &format!("/1.0/storage-pools/{POOL}/volumes/custom/said-data"),
            None,
        )
        .map(drop)
}
