//! The declarations and steps that the scenarios with OpenTofu share.

use anyhow::{Result, ensure};

use super::fleet::{Fleet, QUICK_RESYNC, image};
use crate::scenario::Context;

/// Lists the volumes of apps.
pub(super) const VOLUMES: &str = "podman volume ls --quiet | sed /^homelab-/d | sort";

/// Declares an app on `pi` with one container, which also has the attributes `more`.
pub(super) fn app(name: &str, port: u16, tag: &str, more: &str) -> String {
    format!(
        r#"
resource "homelab_device_app" "{name}" {{
  name = "{name}"
  placement = {{ device = homelab_device.pi.name }}
  containers = {{
    {name} = {{
      image   = {{ reference = "{}" }}
      service = {{ ports = ["{port}:80"] }}
      health  = {{ min_healthy_time = "0s" }}
      {more}
    }}
  }}
}}
"#,
        image(tag)
    )
}

impl Fleet {
    /// Starts everything, and waits until the device is online.
    pub(super) fn online(context: &Context, name: &str) -> Result<Self> {
        let mut fleet = Self::up(context, name)?;
        fleet.start_agent(QUICK_RESYNC)?;
        fleet.wait_for("the device has reported", |status| {
            status["revision"].is_object()
        })?;
        Ok(fleet)
    }

    pub(super) fn reboot(&mut self) -> Result<()> {
        self.kill_agent()?;
        self.device.cut_power()?;
        self.device.boot()?;
        self.start_agent(QUICK_RESYNC)
    }

    /// Runs a shell command on the device, and checks its output.
    pub(super) fn expect_output(&self, command: &str, expected: &str) -> Result<()> {
        let output = self.device.shell(command)?;
        ensure!(
            output == expected,
            "`{command}` prints {output:?}, and not {expected:?}"
        );
        Ok(())
    }
}
