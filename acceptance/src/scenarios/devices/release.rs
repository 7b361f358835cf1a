//! Tests the current programs with what the third release has stored for a device: its state, its values in NATS, and
//! the labels and volumes of its containers.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};

use super::apps::VOLUMES;
use super::fleet::{Fleet, NO_RESYNC};
use crate::scenario::Context;
use crate::scenarios::releases::THIRD;

/// If the agent wrote other labels, it would replace the release's containers.
const DESCRIBE: &str = "podman inspect --format '{{.Name}} {{json .Config.Labels}}' web worker";

pub(in crate::scenarios) fn taken_over(context: &Context) -> Result<()> {
    let mut fleet = Fleet::up(context, "dev-release")?;
    let values: BTreeMap<String, String> = serde_json::from_value(THIRD.json("device/nats.json")?)?;
    // The app's revision is the sequence number of its record, and the release had written that record twice.
    for (subject, value) in values.iter().flat_map(|entry| [entry; 2]) {
        let answer = fleet.admin()?.request(subject, value)?.json();
        ensure!(answer["seq"].as_u64() > Some(0), "{subject}: {answer}");
    }
    let text = THIRD.text("device/fleet.tf")?;
    fleet.workspace.main(&text)?;
    let state = THIRD.text("device/state.json")?;
    fleet.workspace.write("terraform.tfstate", &state)?;
    fleet.workspace.expect_empty_plan()?;

    fleet.start_agent(NO_RESYNC)?;
    fleet.wait_for("the current agent serves the app", |status| {
        status["version"] == env!("CARGO_PKG_VERSION")
            && status["apps"]["web"]["phase"] == "serving"
    })?;
    fleet.expect_answer(8080, "/key", "only a test")?;
    let (before, now) = (
        THIRD.text("device/podman.txt")?,
        fleet.device.shell(&format!("{DESCRIBE}; {VOLUMES}"))?,
    );
    ensure!(now == before.trim(), "Podman had\n{before}and has\n{now}");

    fleet.back_up_server()?;
    fleet
        .workspace
        .deploy(&text.replace("web:v1", "web:v2"))
        .with_context(|| fleet.agent_log())?;
    fleet.restore_server()?;
    fleet.expect_answer(8080, "/version", "v2")?;
    fleet.workspace.apply_changes()?;
    fleet.workspace.destroy_after_empty_plan()
}
