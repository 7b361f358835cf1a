//! Applies the example of `homelab_device_app`, with the real programs of the lab's mirror.

use std::fs;

use anyhow::{Context as _, Result};

use super::fleet::{Fleet, NO_RESYNC, PI};
use crate::scenario::Context;
use crate::scenarios::service::client::Client;
use crate::tofu::repository;

pub(super) fn run(context: &Context) -> Result<()> {
    let mut fleet = Fleet::up(context, "dev-example")?;
    let _mirror = fleet.lab.mirror()?;
    fleet.start_agent(NO_RESYNC)?;
    fleet.wait_for("the device has reported", |status| {
        status["revision"].is_object()
    })?;
    let example =
        fs::read_to_string(repository().join("examples/resources/homelab_device_app/resource.tf"))?;
    let example = example
        .replace("\"garage\"", "\"pi\"")
        .replace("role = \"sensor\"", "room = \"garage\"");
    fleet
        .workspace
        .set("TF_VAR_database_password", "correct-horse");
    fleet
        .workspace
        .deploy(&format!("{PI}{example}"))
        .with_context(|| fleet.agent_log())?;
    // Miniflux answers this only if it reaches its database.
    fleet.expect_answer(8080, "/healthcheck", "OK")?;
    Client::new(&fleet.lab, &format!("{}:9100", fleet.device.address()))?.get("/")?;
    fleet.workspace.destroy_after_empty_plan()
}
