//! Tests commands on a device through the console.

use anyhow::{Result, ensure};
use serde_json::json;

use super::client::{Console, agent_with_console, expect_bounded_commands};
use crate::lab::{Incus, Lab, Nats};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::AGENT_TIMEOUT;
use crate::scenarios::devices::fleet::{Fleet, password};

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up_with_spare_machine("console-device", 1, Incus::V7)?;
    let mut fleet = Fleet::on(context, "console-device", lab, 1)?;
    let login = format!(
        "  workload = {{ environment = {{ HOMELAB_NATS_URL = {:?} }} }}\n  secrets_wo = {{ HOMELAB_NATS_PASSWORD = {:?} }}\n  \
         files = {{ \"/etc/ssl/certs/ca-certificates.crt\" = {{ content = {:?} }} }}\n",
        Nats::url(),
        password("admin"),
        fleet.lab.authority()?
    );
    let workspace = context.workspace_on(&fleet.lab, "console-agent", "homelab")?;
    context.programs.agent()?;
    workspace.deploy(&agent_with_console("exec = true", &login))?;
    let console = Console::new(context, &fleet.lab)?;
    let (admin, phone) = (
        console.key("admin", "exec")?,
        console.key("phone", "operate,fence")?,
    );

    let touch = json!({ "device_exec": { "target": "pi", "line": "touch /run/refused", "timeout_seconds": 30 } });
    let is_offline = || {
        Ok(console
            .run(&admin, &touch)?
            .stderr
            .contains("device pi is offline"))
    };
    wait_until(
        "the console says that the device is offline",
        AGENT_TIMEOUT / 5,
        is_offline,
    )
    .map_err(|error| error.context(format!("{:?}", console.run(&admin, &touch))))?;
    fleet.start_agent_with(json!({ "allow_exec": true }))?;
    wait_until("the device is online", AGENT_TIMEOUT, || {
        Ok(console
            .run(&phone, &json!("devices"))?
            .stdout
            .contains("pi is online"))
    })?;
    ensure!(
        console
            .post(&phone, &json!({ "run": { "action": touch } }))?
            .0
            == 403
    );
    let processes = || {
        fleet
            .device
            .shell("cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' '")
    };
    expect_bounded_commands(&console, &admin, ("device_exec", "pi"), processes)?;
    console.expect_audited("phone", "device exec --timeout 30s pi", "refused")?;
    fleet.device.shell("test ! -e /run/refused").map(drop)
}
