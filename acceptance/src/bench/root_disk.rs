//! Measures what a second backup of a virtual machine adds to the repository, after a change of 1 % of its data.

use std::path::Path;

use anyhow::{Context as _, Result};

use crate::process::{run as run_tool, tool};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::root_disks::machine::{Guest, Machine};

/// The place of the data on the disk, in blocks of 4 KiB: 400 MiB behind the guest's partitions.
const FIRST_BLOCK: u32 = 40_000;
const BLOCKS: u32 = 102_400;

pub(super) fn run(context: &Context) -> Result<()> {
    let mut machine = Machine::new(Guest::Appliance);
    let lab = machine.lab("bench-disk", 1)?;
    lab.enable_nat()?;
    let (_mirror, folder) = (lab.mirror()?, tempfile::tempdir()?);
    let server = lab.rest_server_in(folder.path())?;
    let mut site = Site::empty(context, lab)?;
    site.workspace.enter(&site.lab);
    (machine.size, machine.more) = ("640MiB", server.hcl(""));
    site.deploy(&(machine.hcl() + &quick_agent()))?;
    // This waits for the scheduled first backup.
    site.ctl("backup box")?;

    let disk = site
        .lab
        .first()
        .directory()
        .join("storage-pools/local/virtual-machines/box-g0/root.img");
    let back_up = |blocks: u32, places: u32| {
        for place in 0..places {
            let (seek, count) = (FIRST_BLOCK + place * (BLOCKS / places), blocks / places);
            let operands = [
                format!("of={}", disk.display()),
                format!("seek={seek}"),
                format!("count={count}"),
            ];
            run_tool(
                tool(
                    "dd",
                    &["if=/dev/urandom", "bs=4096", "conv=notrunc,nocreat"],
                )
                .args(operands),
            )?;
        }
        site.ctl("backup box")?;
        megabytes(folder.path())
    };
    let first = back_up(BLOCKS, 1)?;
    let mut before = first;
    for places in [1, 4, 64] {
        let after = back_up(BLOCKS / 100, places)?;
        let share = (after - before) / first * 100.0;
        println!(
            "a change of 1 % in {places} places adds {share:.1} % to the {first:.0} MB of the first backup"
        );
        before = after;
    }
    Ok(())
}

fn megabytes(folder: &Path) -> Result<f64> {
    let printed = run_tool(tool("du", &["--summarize", "--bytes"]).arg(folder))?;
    let bytes: f64 = printed
        .split_whitespace()
        .next()
        .context("du has printed nothing")?
        .parse()?;
    Ok(bytes / 1e6)
}
