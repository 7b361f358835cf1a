//! Fills a volume on btrfs, and then takes the pool's disk away.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::site::Site;
use crate::lab::{Incus, Lab, VERSION_1};
use crate::process::{self, tool};
use crate::scenario::Context;
use crate::scenarios::{App, exec_in};

/// Shrinks the loop device of the file `$0` to nothing, so that each read and write fails.
const BREAK_DISK: &str = r#"device=$(losetup --noheadings --output NAME --associated "$0")
truncate --size 0 "$0"; losetup --set-capacity "$device""#;

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::empty(context, Lab::up_with("dead-disk", 1, Incus::V7)?)?;
    site.incus("storage create second btrfs size=1GiB")?;
    let app = App {
        more: "  volumes = { data = { path = \"/data\", pool = \"second\", size = \"32MiB\" } }\n"
            .to_owned(),
        ..App::new("db", 1, VERSION_1)
    };
    site.deploy(&app.exclusive_hcl())?;
    let write = |megabytes: u32| {
        let script = format!(
            "busybox dd if=/dev/urandom of=/data/{megabytes} bs=1M count={megabytes}; busybox sync -f /data; echo >/data/end"
        );
        exec_in(&site.observer, "db-g0", &script)
    };
    write(29)?;
    site.incus("storage volume snapshot create second db-data")?;
    let status = site.ctl("status")?;
    ensure!(
        status.contains("The volume db-data is 90 % full"),
        "{status}"
    );

    let disk = site.lab.first().directory().join("disks/second.img");
    process::run(tool("sh", &["-ec", BREAK_DISK]).arg(disk))?;
    ensure!(write(1).is_err(), "the disk still works");
    expect_failure(&site, "has become read-only")?;
    site.lab.first().reboot(Duration::from_secs(1))?;
    expect_failure(&site, "Incus can't mount it")
}

fn expect_failure(site: &Site, reason: &str) -> Result<()> {
    let (is_fine, status) = site.try_ctl("status")?;
    ensure!(
        !is_fine
            && status.contains("The storage pool second has failed")
            && status.contains(reason),
        "{status}"
    );
    Ok(())
}
