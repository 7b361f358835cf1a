//! Tests the figures and the kills of the memory controller, which a lab may lack.

use anyhow::Result;

use super::{Shell, order, puppet};
use crate::lab::{Incus, Lab, Machines};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, agent};

const HOG: &str = "dd if=/dev/zero of=/dev/null bs=200M count=1";

pub(super) fn run(context: &Context) -> Result<()> {
    let (machines, lab) = (
        Machines::new("stock")?,
        Lab::up_with("memory", 1, Incus::V7)?,
    );
    machines.control("start 1")?;
    let _mirror = lab.mirror()?;
    machines.wait_for_boot(1)?;
    machines.join_lan(1, &lab, "10.99.0.50")?;
    machines.shell(1, "incus storage create local dir && incus profile device add default root disk path=/ pool=local")?;
    let mut site = Site::empty(context, lab)?;
    site.observer = machines.observer(1)?;
    site.workspace.enter(&site.lab);
    site.workspace
        .set_timeout(std::time::Duration::from_secs(900));
    site.deploy(&(agent("") + &puppet("2.2.9", r#"config = { "limits.memory" = "64MiB" }"#)))?;
    let shell = Shell::new(context, &site);
    shell.wait_for("homelabctl ps | grep 'talk .*% .*iB'")?;
    shell.wait_for("incus query /1.0/instances/talk-g0/logs | grep g0.times")?;
    shell.run(&order(HOG))?;
    shell.wait_for("homelabctl status >status; grep 'A process of app talk was killed for lack of memory' status")?;
    shell.run(&order(&format!("exec {HOG}")))?;
    shell.wait_for("homelabctl status talk >status; grep 'App talk was killed' status; grep 'exit code 137 (killed for lack of memory)' status")?;

    machines.shell(1, "sync")?;
    machines.control("cut 1")?;
    machines.control("start 1")?;
    machines.wait_for_boot(1)?;
    std::fs::remove_file(site.observer.socket())?;
    machines.observer(1)?;
    site.wait_until_settled()?;
    shell.expect("homelabctl logs talk 2>&1 | grep -c hello", "3")
}
