//! Measures how long a move stops PostgreSQL on btrfs, with little and with much data.

use anyhow::Result;

use super::{median, ratio};
use crate::lab::Incus;
use crate::scenario::Context;
use crate::scenarios::moves::database::{DATA, Database};

pub(super) fn run(context: &Context) -> Result<()> {
    let db = Database::up(context, "bench-moves", Incus::V7, "btrfs")?;
    let pause = |mebibytes: u32| {
        db.exec(&format!(
            "dd if=/dev/urandom of={DATA}/ballast bs=1M count={mebibytes} && chown 999:999 {DATA}/ballast && sync"
        ))?;
        let pauses = ["m2", "m3", "m1"].map(|member| {
            Ok(db
                .watch(|| db.site.ctl(&format!("move db {member} --yes")).map(drop))?
                .1)
        });
        pauses.into_iter().collect::<Result<_>>().map(median)
    };
    let (small, large) = (pause(20)?, pause(2048)?);
    println!(
        "a move stops PostgreSQL for {large:.1?} with a file of 2 GiB, and for {small:.1?} with one of 20 MiB: {:.2} times",
        ratio(large, small)
    );
    Ok(())
}
