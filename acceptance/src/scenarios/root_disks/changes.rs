//! Tests changes in place on one server.

use anyhow::{Context as _, Result, bail, ensure};

use super::machine::{Guest, Machine, ask, running};
use crate::lab::{Lab, NETWORK, POOL, VERSION_1, VERSION_2};
use crate::proxy::{Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::agent::site::Site;
use crate::scenarios::{endpoint, provider};

fn with_note(context: &Context, lab: Lab, machine: &Machine) -> Result<Site> {
    let site = Site::empty(context, lab)?;
    site.deploy(&machine.hcl())?;
    machine.write_note(&site, "kept")?;
    Ok(site)
}

/// Gives the machine more memory, and then a larger disk. Returns what the second apply has printed.
pub(super) fn grow(
    site: &Site,
    machine: &mut Machine,
    others: &str,
) -> Result<crate::workspace::Run> {
    let (name, _) = running(site)?;
    let pid = site.observer.pid(&name)?;
    machine.memory = "512MiB";
    site.deploy(&(machine.hcl() + others))?
        .says_all(&["take a snapshot", "while it runs"])?
        .says_not("erase")?;
    ensure!(site.observer.instance(&name)?["config"]["limits.memory"] == "512MiB");
    ensure!(
        site.observer.pid(&name)? == pid,
        "more memory has restarted the machine"
    );
    machine.size = "320MiB";
    let applied = site.deploy(&(machine.hcl() + others))?;
    ensure!(site.observer.instance(&name)?["devices"]["root"]["size"] == "335544320");
    machine.expect_note(site, "kept")?;
    Ok(applied)
}

pub(super) fn appliance_grows(context: &Context) -> Result<()> {
    let mut machine = Machine::new(Guest::Appliance);
    let site = with_note(context, machine.lab("grows", 1)?, &machine)?;
    grow(&site, &mut machine, "")?
        .says_all(&["stop generation 0", "edit generation 0 in place"])?;
    let sectors = ask(&site, "/sys/block/sda/size")?;
    ensure!(
        sectors.trim() == "655360",
        "the guest sees {sectors} sectors"
    );
    let exec = format!(
        "exec box --endpoint {} -- true",
        endpoint(site.observer.socket())
    );
    for line in [&exec, "cp box:/note note"] {
        let Err(error) = site.ctl(line) else {
            bail!("`{line}` works without incus-agent");
        };
        ensure!(
            format!("{error:#}").contains("no incus-agent answers"),
            "{error:#}"
        );
    }
    site.workspace.expect_empty_plan().map(drop)
}

pub(super) fn imported_container(context: &Context) -> Result<()> {
    let mut machine = Machine::new(Guest::Container);
    let site = Site::empty(context, Lab::up("kept-import", 1)?)?;
    site.incus(&format!(
        "launch {VERSION_1} mine --storage {POOL} --network {NETWORK}"
    ))?;
    let pid = site.observer.pid("mine")?;
    site.declare(&machine.hcl())?
        .import("homelab_app.box", "box=mine")?
        .succeeded()?;
    site.workspace
        .apply()?
        .succeeded()?
        .says("keep the root disk")?;
    ensure!(
        site.observer.pid("mine")? == pid,
        "the import has restarted the container"
    );
    machine.write_note(&site, "kept")?;

    let files = |paths: &str| {
        format!("files = {{ for path in {paths} : path => {{ content = \"new\" }} }}")
    };
    let mut broken = machine.broken();
    broken.more = files(r#"["/note", "/added"]"#);
    site.declare(&broken.hcl())?
        .apply_fails_with("has its previous settings again")?;
    machine.expect_note(&site, "kept")?;
    ensure!(
        site.observer.read_file("mine", "/added").is_err(),
        "the added file has stayed"
    );
    machine.more = files(r#"["/added"]"#);
    site.deploy(&machine.hcl().replace(VERSION_1, VERSION_2))?
        .says("the new image changes nothing")?;
    ensure!(site.observer.read_file("mine", "/added")? == "new");
    broken.more.clear();
    site.declare(&broken.hcl())?
        .apply_fails_with("has its previous settings again")?;
    ensure!(site.observer.read_file("mine", "/added")? == "new");
    machine.more.clear();
    site.deploy(&machine.hcl())?
        .says("will delete files from the root disk")?;
    ensure!(
        site.observer.read_file("mine", "/added").is_err(),
        "the undeclared file has stayed"
    );
    site.workspace
        .destroy()?
        .succeeded()?
        .says("incus delete homelab-disk-")?;

    let strict = site.block().replace(crate::scenarios::NOT_STRICT, "");
    site.workspace
        .main(&(strict + &machine.hcl().replace("root_disk", "# root_disk")))?;
    site.workspace
        .apply_fails_with("doesn't say whether it keeps its root disk")?;

    site.deploy(&machine.hcl().replace("root_disk", "# root_disk"))?;
    site.declare(&machine.hcl())?
        .expect_changes()?
        .says("has two root disks")?;
    site.workspace.destroy()?.succeeded()?;

    machine.more = "on_destroy = { delete_volumes = true }".to_owned();
    site.deploy(&machine.hcl())?
        .says("has left its root disk")?;
    machine.expect_note(&site, "kept")?;
    site.deploy(&machine.hcl().replace(VERSION_1, VERSION_2))?;
    let status = site.ctl("status box")?;
    ensure!(!status.contains(VERSION_2), "{status}");
    site.workspace.expect_empty_plan()?;
    site.workspace
        .destroy()?
        .succeeded()?
        .says("will erase the root disk")?;
    let left = site.observer.instances("default")?;
    ensure!(left.is_empty(), "the destroy has left {left:?}");
    Ok(())
}

pub(super) fn kills(context: &Context, guest: Guest) -> Result<()> {
    let mut machine = Machine::new(guest);
    let site = with_note(context, machine.lab("kept-kills", 1)?, &machine)?;
    let proxy = context.proxy(site.lab.id(), &site.lab)?;
    for nth in 1.. {
        machine.config = format!("\"user.vendor-data\" = \"#{nth}\"");
        site.workspace
            .main(&(provider(&[proxy.endpoint()], "homelab") + &machine.hcl()))?;
        proxy.arm(Trap::kill_at_write(nth, TrapTiming::After));
        let applied = site.workspace.apply()?;
        let Some(at) = proxy.disarm() else {
            ensure!(nth > 10, "the change has only {nth} writes");
            applied.succeeded()?;
            break;
        };
        site.workspace
            .apply_to_empty_plan()
            .with_context(|| format!("after a kill at {at}"))?;
        ensure!(
            site.observer.instance("box-g0")?["config"]["user.vendor-data"] == format!("#{nth}")
        );
        machine.expect_note(&site, "kept")?;
    }
    Ok(())
}
