//! Tests copies, backups, moves and restores on encrypted ZFS pools, in two emulated machines.

pub(super) mod failover;
mod site;

use anyhow::{Result, ensure};

use self::site::{Site, TIMEOUT};
use crate::lab::{Incus, Lab, VERSION_1, VERSION_2};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;
use crate::scenarios::{App, endpoint, provider};

const MEBIBYTE: u64 = 1 << 20;
/// Writes 24 MiB that no pool can compress.
const FILL: &str = "dd if=/dev/urandom of=/data/ballast bs=1M count=24 conv=notrunc,fsync";

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up_bare("zfs", 1, Incus::V7)?;
    let (_mirror, server) = (lab.mirror()?, lab.rest_server()?);
    let site = Site::up(context, &lab)?;
    let mut workspace = context.workspace("zfs")?;
    workspace.enter(&lab);
    workspace.set_timeout(TIMEOUT);
    let deploy = |image, size: &str, backup: &str| {
        let db = App {
            more: format!(
                "volumes = {{ data = {{ path = \"/data\", pool = \"data\", size = \"{size}\" }} }}\n\
                 standby = {{ every = \"1m\" }}\nsnapshot_before_upgrade = true\non_destroy = {{ delete_volumes = true }}\n\
                 depends_on = [homelab_app.agent]\n{backup}"
            ),
            ..App::new("db", 1, image)
        };
        let text = provider(&[endpoint(site.observer.socket())], "homelab")
            + &quick_agent()
            + &db.exclusive_hcl().replace("\"30s\"", "\"5m\"");
        workspace.main(&text)?;
        workspace.apply()?.succeeded().map(drop)
    };
    let backup = server.hcl("");
    site.log("the cluster is ready");

    deploy(VERSION_1, "40MiB", "")?;
    workspace
        .shell(&format!(
            "{} doctor --endpoint {}",
            site.homelabctl.display(),
            endpoint(site.observer.socket())
        ))?
        .says("incus storage set data volume.zfs.use_refquota=true")?;
    site.log("doctor has named the pool key");
    let first = site.round(1, || site.exec(FILL))?;
    ensure!(
        first > 24 * MEBIBYTE,
        "the first round has sent only {first} bytes"
    );
    let later = [
        site.round(2, || {
            deploy(VERSION_1, "40MiB", &backup).and_then(|()| site.ctl("backup db").map(drop))
        })?,
        site.round(3, || deploy(VERSION_2, "40MiB", &backup))?,
        site.round(4, || Ok(()))?,
        site.round(5, || deploy(VERSION_2, "44MiB", &backup))?,
    ];
    ensure!(
        later.iter().all(|sent| *sent < 4 * MEBIBYTE),
        "the later rounds have sent {later:?} bytes"
    );

    // The snapshots must not count against the size, and the copy must take more than the first size.
    site.round(6, || site.exec(&FILL.replace("count=24", "count=41")))?;
    site.exec("echo 7 >/data/round && truncate -s 1M /data/ballast")?;
    let home = site.observer.only_workload("db")?.location;
    for member in [if home == "m1" { "m2" } else { "m1" }, &home] {
        site.ctl(&format!("move db {member} --allow-stop --yes"))?;
        site.exec("grep -x 7 /data/round")?;
        site.log(&format!("db has moved to {member}"));
    }

    let copy = site.next_copy()?;
    site.exec("rm /data/round")?;
    site.ctl(&format!("restore db {copy} --yes"))?;
    site.exec("grep -x 7 /data/round")?;
    site.log("the copy is restored");
    // Only a person deletes a rescue volume.
    site.machines.shell(1, "incus storage volume delete data $(incus storage volume list data -f csv -c n | grep -x 'homelab.rescue[.0-9]*')")?;

    workspace.main(&provider(&[endpoint(site.observer.socket())], "homelab"))?;
    workspace.apply()?.succeeded()?;
    for machine in [1, 2] {
        let datasets = site.machines.shell(machine, "zfs list -H -o name -t all")?;
        ensure!(
            !datasets.contains("custom/"),
            "m{machine} still has {datasets}"
        );
    }
    Ok(())
}
