//! Migrates running virtual machines under open connections.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::connections::{connect, stall_during};
use crate::lab::{Lab, NETWORK, POOL};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};

const SERVICE_ADDRESS: &str = "10.99.0.220";

/// A drain of the connections would take 30 seconds.
const MAX_STALL: Duration = Duration::from_secs(15);

/// Two members, and the appliance `box` behind a service address.
pub(crate) struct Migrations {
    pub(crate) site: Site,
}

impl Migrations {
    pub(crate) fn up(context: &Context, slug: &str) -> Result<Self> {
        let lab = Lab::up_with_guests(slug, 2, &["box1"])?;
        lab.enable_nat()?;
        let app = format!(
            r#"resource "homelab_app" "box" {{
  name           = "box"
  replicas       = 1
  image          = {{ alias = "box1" }}
  live_migration = true
  workload = {{
    kind    = "vm"
    config  = {{ "limits.memory" = "384MiB" }}
    devices = {{ eth0 = {{ type = "nic", network = "{NETWORK}" }} }}
  }}
  service = {{ address = "{SERVICE_ADDRESS}", ports = ["7", "80"] }}
  health  = {{ check = {{ tcp = {{ port = 7 }} }}, min_healthy_time = "2s" }}
}}
"#
        );
        let site = Site::new(context, lab, &(quick_agent() + &app))?;
        Ok(Self { site })
    }

    /// Returns the member of an instance, and the other one.
    fn members(&self, instance: &str) -> Result<[&'static str; 2]> {
        let is_on_first = self.site.observer.instance(instance)?["location"] == "m1";
        Ok(if is_on_first {
            ["m1", "m2"]
        } else {
            ["m2", "m1"]
        })
    }

    /// Returns the stall that `command` causes. It gets the old and the new member.
    fn stall(
        &self,
        instance: &str,
        address: &str,
        command: impl FnOnce([&str; 2]) -> Result<String>,
    ) -> Result<Duration> {
        let (site, members) = (&self.site, self.members(instance)?);
        let stall = stall_during(&site.lab, address, || command(members).map(drop));
        let stall = stall.with_context(|| site.logs())?;
        ensure!(self.members(instance)? != members, "{instance} has stayed");
        Ok(stall)
    }

    pub(crate) fn move_app(&self) -> Result<Duration> {
        self.stall("box-g0", SERVICE_ADDRESS, |[_, to]| {
            self.site.ctl(&format!("move box {to} --yes"))
        })
    }

    pub(crate) fn move_with_incus(&self, instance: &str, address: &str) -> Result<Duration> {
        self.stall(instance, address, |[_, to]| {
            self.site.incus(&format!("move {instance} --target {to}"))
        })
    }

    /// Starts the same appliance directly on the LAN, and waits until it answers at the returned address.
    pub(crate) fn launch_on_lan(&self, name: &str) -> Result<&'static str> {
        let site = &self.site;
        let _server = site.lab.bridge_to_lan()?;
        site.incus(&format!("create box1 {name} --vm --no-profiles -s {POOL} -c limits.memory=384MiB -c migration.stateful=true"))?;
        site.incus(&format!(
            "config device add {name} eth0 nic nictype=bridged parent={}",
            Lab::LAN_BRIDGE
        ))?;
        site.incus(&format!("start {name}"))?;
        site.until("the machine answers on the LAN", || {
            Ok(connect(&site.lab, Lab::LAN_GUEST, 7).is_ok())
        })?;
        Ok(Lab::LAN_GUEST)
    }
}

pub(super) fn keeps_connections(context: &Context) -> Result<()> {
    let machines = Migrations::up(context, "migration")?;
    let site = &machines.site;
    let judge = |how: &str, stall: Result<Duration>| {
        let stall = stall.context(how.to_owned())?;
        eprintln!("{how} has stalled a connection for {stall:.2?}");
        ensure!(stall < MAX_STALL, "{how}: {stall:?}\n{}", site.logs());
        Ok(())
    };
    judge("homelabctl move", machines.move_app())?;
    judge(
        "incus move",
        machines.move_with_incus("box-g0", SERVICE_ADDRESS),
    )?;
    let [member, _] = machines.members("box-g0")?;
    site.until("only the machine's member has a forward", || {
        let path = format!("/1.0/networks/{NETWORK}/forwards?recursion=1");
        Ok(matches!(&site.observer.list(&path)?[..], [only] if only["location"] == member))
    })?;
    for verb in ["evacuate", "restore"] {
        let command = format!("cluster {verb} {member} --force");
        judge(
            &command,
            machines.stall("box-g0", SERVICE_ADDRESS, |_| site.incus(&command)),
        )?;
    }
    site.wait_until_settled()
}
