//! Measures the provider's memory while it imports a disk image of 4 GiB into a real Incus.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::lab::{Disks, Lab};
use crate::scenario::Context;
use crate::scenarios::appliances::{NOWHERE, appliance, imported, workspace};

const LIMIT_MIB: f64 = 100.0;

/// Makes a raw disk without a cluster of zeros, and its xz file. Both repeat one part, because xz would take minutes.
const MAKE_DISKS: &str = r"truncate -s 510 part; printf '\125\252' >>part; cat /guest/boot/vmlinuz-* >>part
    yes | head -c 32M >>part; truncate -s 32M part
    xz -6 -k part; for _ in $(seq 128); do cat part >>disk.raw; cat part.xz >>disk.raw.xz; done";

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up_with_guests("benchdisk", 1, &[])?;
    let (disks, mut workspace) = (Disks::new(&lab)?, workspace(context, &lab)?);
    workspace.set_timeout(Duration::from_secs(30 * 60));
    disks.sh(MAKE_DISKS)?;
    for (name, source) in [
        (
            "disk.raw.xz",
            format!("url = \"{}/disk.raw.xz\"", Disks::URL),
        ),
        ("disk.raw", format!("file = {:?}", disks.path("disk.raw"))),
    ] {
        workspace.main(&appliance(
            &source,
            &disks.checksum("sha256", name)?,
            NOWHERE,
        ))?;
        let (since, mut apply, mut peak) = (Instant::now(), workspace.start_apply()?, 0.0);
        while !apply.has_ended()? {
            peak = super::size::processes_of(&context.programs.provider())
                .into_iter()
                .fold(peak, f64::max);
            std::thread::sleep(Duration::from_millis(100));
        }
        let took = since.elapsed();
        apply.wait()?.failed()?.says_not("disk image")?;
        let fingerprint = imported(&lab)?.concat();
        disks.expect_stored(&lab, &fingerprint, "disk.raw")?;
        lab.observer()
            .remove(&format!("/1.0/images/{fingerprint}"))?;
        println!(
            "import of 4 GiB      {peak:.1} MiB of memory (aim: below {LIMIT_MIB}) for {name}, in {took:.0?}"
        );
        ensure!(
            peak > 0.0 && peak < LIMIT_MIB,
            "the provider has needed {peak:.1} MiB"
        );
    }
    lab.down()
}
