//! Takes a kept root disk through all operations on three members, and then to a new cluster.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::changes::grow;
use super::machine::{Guest, Machine, running};
use crate::lab::{Mirror, Repository};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};

const STANDBY: &str = "standby = { every = \"20s\" }\n";

pub(super) fn run(context: &Context, guest: Guest) -> Result<()> {
    let mut machine = Machine::new(guest);
    machine.pool = "data";
    let backups = tempfile::tempdir()?;
    {
        let (site, _mirror) = cluster(context, &machine, "kept", 3)?;
        let server = site.lab.rest_server_in(backups.path())?;
        machine.more = on_member("m2", &server) + STANDBY;
        site.deploy(&(machine.hcl() + &quick_agent()))?
            .says_not("Only the volumes")?;
        machine.write_note(&site, "kept")?;
        change(&site, &mut machine).context("changing the machine")?;
        let before = identity(&site)?;
        move_away(&site, &machine).context("moving the machine")?;
        fail_over(&site, &machine).context("failing over")?;
        ensure!(
            identity(&site)? == before,
            "the guest finds another machine than {before:?}"
        );
        site.ctl("backup box").with_context(|| site.logs())?;
        site.ctl("restore box --test")?;
    }

    let (site, _mirror) = cluster(context, &machine, "kept-new", 2)?;
    let server = site.lab.rest_server_in(backups.path())?;
    machine.more = on_member("m2", &server);
    site.deploy(&machine.hcl())?;
    site.ctl("restore --all --yes")?;
    machine.expect_note(&site, "kept")?;
    site.workspace.expect_empty_plan().map(drop)
}

fn cluster(
    context: &Context,
    machine: &Machine,
    slug: &str,
    members: usize,
) -> Result<(Site, Mirror)> {
    let lab = machine.lab(slug, members)?.through_first();
    lab.enable_nat()?;
    lab.add_pool(machine.pool, "btrfs", &json!({}))?;
    let mirror = lab.mirror()?;
    let mut site = Site::empty(context, lab)?;
    site.workspace.enter(&site.lab);
    Ok((site, mirror))
}

fn on_member(member: &str, server: &Repository) -> String {
    format!(
        "placement = {{ member = {member:?}, allow_stop = true }}\n{}",
        server.hcl("")
    )
}

fn identity(site: &Site) -> Result<[Value; 3]> {
    let instance = site.observer.instance(&running(site)?.0)?;
    let paths = [
        "/config/volatile.uuid",
        "/config/volatile.cloud-init.instance-id",
        "/devices/eth0/hwaddr",
    ];
    Ok(paths.map(|path| instance.pointer(path).cloned().unwrap_or_default()))
}

/// Waits until the standby has a copy that is newer than its present ones.
fn wait_for_copy(site: &Site) -> Result<()> {
    let newest = || {
        let points = site.ctl_json("snapshots box --local")?;
        let mut points = points.as_array().into_iter().flatten();
        Ok::<_, anyhow::Error>(
            points
                .find(|one| one["kind"] == "copy")
                .map(|one| one["id"].clone()),
        )
    };
    let before = newest()?;
    site.until("the standby has a new copy", || {
        Ok(newest()?.is_some_and(|id| Some(id) != before))
    })
}

fn change(site: &Site, machine: &mut Machine) -> Result<()> {
    wait_for_copy(site)?;
    grow(site, machine, &quick_agent())?;
    site.declare(&(machine.broken().hcl() + &quick_agent()))?
        .apply_fails_with("has its previous settings again")?;
    machine.expect_note(site, "kept")?;
    site.deploy(&(machine.hcl() + &quick_agent()))?;
    ensure!(
        running(site)?.0 == "box-g0",
        "a change has replaced the machine"
    );
    wait_for_copy(site)?;
    site.wait_until_settled()
}

/// Moves the stopped machine to m3, and evacuates it from there to its standby on m2.
fn move_away(site: &Site, machine: &Machine) -> Result<()> {
    for line in ["stop box", "move box m3 --yes", "start box"] {
        let printed = site.ctl(line)?;
        ensure!(!printed.contains("erases"), "{printed}");
    }
    machine.expect_note(site, "kept")?;
    ensure!(running(site)?.1 == "m3");

    let text = machine
        .hcl()
        .replace("every = \"20s\"", "every = \"20s\", member = \"m2\"")
        .replace("{ member = \"m2\"", "{ member = \"m3\"")
        + &quick_agent();
    site.deploy(&text)?;
    // The first round may have begun before the apply.
    (0..2).try_for_each(|_| wait_for_copy(site))?;
    let address = site.lab.member("m3")?.address();
    for state in ["evacuated", "online"] {
        let member = format!(
            "resource \"homelab_cluster_member\" \"m3\" {{\nname = \"m3\"\naddress = {address:?}\nstate = {state:?}\n}}\n"
        );
        site.deploy(&format!("{text}{member}"))?
            .says_not("not complete")?;
        machine.expect_note(site, "kept")?;
        ensure!(running(site)?.1 == "m2");
    }
    Ok(())
}

fn fail_over(site: &Site, machine: &Machine) -> Result<()> {
    wait_for_copy(site)?;
    let home = site.lab.member("m2")?;
    site.lab.cut(home)?;
    home.power_off()?;
    home.wait_listed(&site.observer, "Offline")?;
    site.ctl("fence-confirm m2 --yes")?;
    machine.expect_note(site, "kept")?;

    site.lab.reconnect(home)?;
    home.start()?;
    site.reports("has a rescue volume")?;
    let all = site.observer.instances("default")?;
    let mut names = all
        .iter()
        .filter(|one| one["location"] == "m2")
        .filter_map(|one| one["name"].as_str());
    let rescue = names
        .find(|name| name.starts_with("homelab-rescue-"))
        .context("m2 has no rescue")?;
    ensure!(
        site.incus(&format!("start {rescue}")).is_err(),
        "the rescue has booted"
    );
    site.ctl(&format!(
        "delete-rescue {}-root_disk --yes",
        rescue.replace('-', ".")
    ))?;
    site.wait_until_settled()
}
