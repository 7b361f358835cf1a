//! Measures how long a move stops PostgreSQL on btrfs. The peers are an upgrade, and a move with little data.

use std::time::Duration;

use anyhow::Result;

use super::{median, ratio};
use crate::lab::Incus;
use crate::scenario::Context;
use crate::scenarios::moves::database::{DATA, Database};
use crate::scenarios::protection::site::next_copy;

pub(super) fn run(context: &Context) -> Result<()> {
    let db = Database::up(context, "bench-moves", Incus::V7, "btrfs")?;
    let upgrade = pause(&db, ["17.5", "17.6", "17.5"], |tag| apply(&db, tag, ""))?;
    let move_to = |member: &str| db.site.ctl(&format!("move db {member} --yes")).map(drop);
    let with_file = |mebibytes: u32| {
        db.exec(&format!(
            "dd if=/dev/urandom of={DATA}/ballast bs=1M count={mebibytes} && chown 999:999 {DATA}/ballast && sync"
        ))?;
        pause(&db, ["m2", "m3", "m1"], move_to)
    };
    let small = with_file(20)?;
    println!(
        "a move stops PostgreSQL for {small:.1?}, and an upgrade for {upgrade:.1?}: {:.2} times (aim: at most 2)",
        ratio(small, upgrade)
    );
    let large = with_file(2048)?;
    println!(
        "a move stops PostgreSQL for {large:.1?} with a file of 2 GiB, and for {small:.1?} with one of 20 MiB: {:.2} times",
        ratio(large, small)
    );
    apply(&db, "17.5", r#"standby = { every = "1m", member = "m2" }"#)?;
    next_copy(&db)?;
    let (_, to_standby) = db.watch(|| move_to("m2"))?;
    println!(
        "a move of 2 GiB to the standby stops PostgreSQL for {to_standby:.1?}: {:.2} times the upgrade",
        ratio(to_standby, upgrade)
    );
    Ok(())
}

fn apply(db: &Database, tag: &str, more: &str) -> Result<()> {
    let more = format!("placement = {{ member = \"m1\", allow_stop = true }}\n{more}");
    db.site.deploy(&db.hcl_with(tag, &more)).map(drop)
}

/// Returns the median time for which `change` stops the inserts.
fn pause(
    db: &Database,
    arguments: [&str; 3],
    change: impl Fn(&str) -> Result<()>,
) -> Result<Duration> {
    let pauses = arguments.map(|argument| Ok(db.watch(|| change(argument))?.1));
    pauses.into_iter().collect::<Result<_>>().map(median)
}
