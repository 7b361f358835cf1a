//! Mixes the real provider and the real agent of the third release with today's.

use std::fs;
use std::path::Path;

use anyhow::Result;

use super::apps::app;
use super::fleet::{Fleet, PI, QUICK_RESYNC};
use crate::lab::Kind;
use crate::scenario::Context;
use crate::tofu::earlier;

pub(super) fn run(context: &Context) -> Result<()> {
    let old_agent =
        earlier::build(earlier::THIRD, &["homelab-device"])?.join("target/debug/homelab-device");
    let (old, new) = (
        &earlier::programs(earlier::THIRD, &context.programs)?,
        &context.programs,
    );
    let mut fleet = Fleet::up(context, "dev-mixed")?;
    // The old provider gets no answers without this right.
    fleet.restart_nats_with("subscribe:", "allow_responses: true\nsubscribe:")?;
    let web = |tag: &str| {
        PI.to_owned() + &app("web", 8080, tag, r#"volumes = { own = { path = "/own" } }"#)
    };
    for tag in ["v4", "v5"] {
        fleet
            .registry
            .push_kind("web", Kind::WithVolume("/www/data"), tag)?;
    }
    start(&mut fleet, &old_agent, "0.2.0")?;
    fleet.workspace.deploy(&web("v4"))?;
    fleet
        .device
        .shell("podman exec web sh -c 'echo kept >/www/data/note'")?;

    fleet.kill_agent()?;
    fleet.recorder.take();
    start(&mut fleet, &new.device()?, env!("CARGO_PKG_VERSION"))?;
    fleet
        .workspace
        .expect_empty_plan()?
        .says("declares no volume")?;
    fleet.expect_calls(&[])?;
    for (programs, tag) in [(old, "v5"), (new, "v4"), (old, "v5")] {
        fleet.workspace.use_provider_of(programs)?;
        fleet.workspace.expect_empty_plan()?;
        fleet.workspace.deploy(&web(tag))?;
        fleet.expect_answer(8080, "/version", tag)?;
        fleet.expect_answer(8080, "/data/note", "kept")?;
    }

    fleet.kill_agent()?;
    fleet.recorder.take();
    start(&mut fleet, &old_agent, "0.2.0")?;
    fleet.expect_calls(&[])?;
    fleet.workspace.destroy_after_empty_plan()?;
    fleet.expect_output("podman ps --all --quiet", "")
}

fn start(fleet: &mut Fleet, agent: &Path, version: &str) -> Result<()> {
    fs::copy(agent, fleet.lab.directory().join("homelab-device"))?;
    fleet.start_agent(QUICK_RESYNC)?;
    fleet
        .wait_for("the agent has reported", |status| {
            status["version"] == version
        })
        .map(drop)
}
