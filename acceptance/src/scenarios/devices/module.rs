//! Tests the module `nats` on a member that imitates IncusOS, with the configuration of the guide.

use anyhow::{Result, ensure};
use serde_json::Value;

use super::guide::Guide;
use crate::lab::Incus;
use crate::scenario::Context;

pub(super) fn run(context: &Context) -> Result<()> {
    let mut guide = Guide::up(context, "dev-module", Incus::Os)?;
    guide
        .shell("homelabctl status || true")?
        .says_all(&["The fleet has no agent", "Device garage is new: no apps."])?;

    let passwords = r#"{ garage = "1-new-password-for-it", shed = "2-new-password-for-it" }"#;
    guide
        .site
        .workspace
        .set("TF_VAR_device_passwords", passwords);
    guide.site.edit("[\"garage\"]", "[\"garage\", \"shed\"]")?;
    let shed = "resource \"homelab_device\" \"shed\" {\n name = \"shed\"\n password_wo = var.device_passwords.shed\n depends_on = [module.nats]\n}\n";
    guide.site.workspace.write("shed.tf", shed)?;
    guide.site.workspace.apply_to_empty_plan()?;
    let status: Value =
        serde_json::from_str(&guide.shell("homelabctl status --json || true")?.output)?;
    ensure!(
        status["apps"][0]["name"] == "nats" && status["devices"][1]["name"] == "shed",
        "{status}"
    );
    guide.site.workspace.destroy()?.succeeded().map(drop)
}
