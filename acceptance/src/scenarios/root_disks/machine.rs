//! The fixture of these scenarios: the app `box`, and a note on its root disk.

use anyhow::{Result, ensure};

use crate::lab::{Incus, Lab, NETWORK, POOL, VERSION_1};
use crate::process::{run, tool};
use crate::scenarios::agent::site::Site;
use crate::scenarios::exec_in;

const ADDRESS: &str = "10.77.0.51";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Guest {
    /// A virtual machine without incus-agent.
    Appliance,
    Container,
}

#[derive(Clone)]
pub(crate) struct Machine {
    guest: Guest,
    pub(super) pool: &'static str,
    pub(super) memory: &'static str,
    pub(crate) size: &'static str,
    /// Further lines of `workload.config`.
    pub(super) config: String,
    /// Further attributes.
    pub(crate) more: String,
}

impl Machine {
    pub(crate) fn new(guest: Guest) -> Self {
        Self {
            guest,
            pool: POOL,
            memory: "384MiB",
            size: "192MiB",
            config: String::new(),
            more: String::new(),
        }
    }

    pub(crate) fn lab(&self, slug: &str, members: usize) -> Result<Lab> {
        match self.guest {
            Guest::Appliance => Lab::up_with_guests(&format!("{slug}-vm"), members, &["box1"]),
            Guest::Container => Lab::up_with(slug, members, Incus::V7),
        }
    }

    pub(crate) fn hcl(&self) -> String {
        let Self {
            pool,
            memory,
            size,
            config,
            more,
            ..
        } = self;
        let (kind, image, deadline) = match self.guest {
            Guest::Appliance => ("vm", "box1", "5m"),
            Guest::Container => ("container", VERSION_1, "1m"),
        };
        format!(
            r#"resource "homelab_app" "box" {{
  name      = "box"
  replicas  = 1
  image     = {{ alias = "{image}" }}
  root_disk = {{ keep = true, size = "{size}" }}
  service   = {{ ports = ["8080:80"] }}
  workload = {{
    kind = "{kind}"
    config = {{
      "limits.memory" = "{memory}"
      {config}
    }}
    devices = {{
      root = {{ type = "disk", path = "/", pool = "{pool}" }}
      eth0 = {{ type = "nic", network = "{NETWORK}", "ipv4.address" = "{ADDRESS}" }}
    }}
  }}
  health = {{
    check            = {{ http = {{ port = 80, path = "/version" }} }}
    min_healthy_time = "1s"
    healthy_deadline = "{deadline}"
  }}
  {more}
}}
"#
        )
    }

    /// Returns the machine with a setting that Incus accepts, and with which it can't start.
    pub(super) fn broken(&self) -> Self {
        let config = match self.guest {
            Guest::Appliance => r#""raw.qemu" = "-device missing""#,
            Guest::Container => r#""raw.lxc" = "lxc.init.cmd = /bin/false""#,
        };
        Self {
            config: config.to_owned(),
            ..self.clone()
        }
    }

    pub(super) fn write_note(&self, site: &Site, text: &str) -> Result<()> {
        match self.guest {
            Guest::Appliance => ask(site, &format!("/note={text}")).map(drop),
            Guest::Container => exec_in(
                &site.observer,
                &running(site)?.0,
                &format!("echo {text} >/note"),
            ),
        }
    }

    /// Waits until the machine answers, and checks its note.
    pub(super) fn expect_note(&self, site: &Site, text: &str) -> Result<()> {
        let read = || match self.guest {
            Guest::Appliance => ask(site, "/note"),
            Guest::Container => site.observer.read_file(&running(site)?.0, "/note"),
        };
        let mut note = read();
        if note.is_err() {
            site.until("the machine answers", || {
                note = read();
                Ok(note.is_ok())
            })?;
        }
        let note = note?;
        ensure!(note.trim() == text, "the note is {note:?}, not {text:?}");
        Ok(())
    }
}

/// Returns the name and the member of the only running workload.
pub(super) fn running(site: &Site) -> Result<(String, String)> {
    let mut all = site.observer.workloads("box")?;
    all.retain(|one| one.is_running());
    ensure!(all.len() == 1, "{} workloads run", all.len());
    Ok((all[0].name.clone(), all[0].location.clone()))
}

/// Reads a file of the appliance, or with `FILE=TEXT` writes it.
pub(super) fn ask(site: &Site, query: &str) -> Result<String> {
    let member = site
        .lab
        .member(&running(site)?.1)
        .unwrap_or(site.lab.first());
    let mut command = tool(
        "ip",
        &[
            "netns",
            "exec",
            member.namespace(),
            "busybox",
            "timeout",
            "30",
        ],
    );
    run(command.args([
        "busybox",
        "wget",
        "-Y",
        "off",
        "-qO-",
        &format!("http://{ADDRESS}/cgi-bin/note?{query}"),
    ]))
}
