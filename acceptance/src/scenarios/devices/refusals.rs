//! Tests the refusals that keep a device from being set up wrongly.

use anyhow::{Result, ensure};

use super::fleet::{Fleet, PI, image, password};
use crate::scenario::Context;

pub(super) fn run(context: &Context) -> Result<()> {
    let mut fleet = Fleet::up(context, "dev-refusals")?;
    fleet
        .shell("PATH=/nowhere homelabctl device install Pi_1 --url http://server --ca-certificate missing.crt </dev/null")?
        .failed()?
        .says_all(&[
            "the device name \"Pi_1\"",
            "--url is not valid",
            "--ca-certificate missing.crt is not valid",
            "podman is missing. Install it: `sudo apt install podman`",
        ])?;
    expect_no_null_container(&fleet)?;

    fleet.restart_nats_with(
        "\"homelab.ping.shed\"",
        "\"homelab.ping.shed\", \"$JS.API.DIRECT.GET.>\"",
    )?;
    fleet.workspace.main(&format!(
        "{PI}resource \"homelab_device\" \"shed\" {{\n name = \"shed\"\n password_wo = \"{}\"\n}}\n",
        password("shed")
    ))?;
    fleet
        .workspace
        .apply_fails_with("lets device shed read the secrets of other devices")?;
    ensure!(
        !fleet.workspace.state()?.to_string().contains("shed"),
        "the refused device is in the state"
    );
    Ok(())
}

/// The container `extra` is unknown in the plan, and null at the apply. The advice of the error must work.
fn expect_no_null_container(fleet: &Fleet) -> Result<()> {
    let container = format!("{{ image = {{ reference = {:?} }} }}", image("v1"));
    let all = format!(
        "{{ web = {container}, extra = terraform_data.late.output == 0 ? {container} : null }}"
    );
    let declare = |input: u8, containers: &str| {
        fleet.workspace.main(&format!(
            r#"{PI}
resource "terraform_data" "late" {{ input = {input} }}
resource "homelab_device_app" "web" {{
  name       = "web"
  placement  = {{ device = "pi" }}
  containers = {containers}
}}
"#
        ))
    };
    declare(1, &all)?;
    fleet
        .workspace
        .apply_fails_with("These containers are null: \"extra\"")?;
    declare(
        2,
        &format!("{{ for name, one in {all} : name => one if one != null }}"),
    )?;
    fleet.workspace.apply_to_empty_plan().map(drop)
}
