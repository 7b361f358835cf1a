//! Measures a standby copy on btrfs after 1 MiB has changed, with little and with much data. The peer is a snapshot and
//! a refresh of an equal volume through the raw Incus API.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use serde_json::json;

use super::{median, ratio};
use crate::lab::{POOL, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::moves::database::{DATA, Database};
use crate::scenarios::protection::site::{self, HOME, STANDBY, next_copy};

/// Each round waits for a scheduled copy, so it takes a minute.
const ROUNDS: u32 = 3;

pub(super) fn run(context: &Context) -> Result<()> {
    let db = site::up(context, "bench-copies", "btrfs")?;
    db.create(&site::hcl(&db, "17", &site::standby()))?;
    let (small, large) = (measure(&db, 200)?, measure(&db, 2048)?);
    println!(
        "a copy of 2 GiB takes {:.2} times as long as one of 200 MiB",
        ratio(large, small)
    );
    Ok(())
}

/// Returns the median time of the agent's copy.
fn measure(db: &Database, mebibytes: u32) -> Result<Duration> {
    db.exec(&format!(
        "dd if=/dev/urandom of={DATA}/ballast bs=1M count={mebibytes} && chown 999:999 {DATA}/ballast && sync"
    ))?;
    let peer = Peer::create(db, format!("peer-{mebibytes}"))?;
    peer.copy(0)?;
    next_copy(db)?;
    let (mut ours, mut raw) = (Vec::new(), Vec::new());
    for round in 1..=ROUNDS {
        let change = format!(
            "dd if=/dev/urandom of={DATA}/ballast bs=1M count=1 seek={round} conv=notrunc && sync"
        );
        // The agent has just made a copy, so it doesn't disturb the peer's.
        exec_in(&db.site.observer, &peer.name, &change)?;
        raw.push(peer.copy(round)?);
        db.exec(&change)?;
        let took = next_copy(db)?.took_ms.context("the copy has no duration")?;
        ours.push(Duration::from_millis(took));
    }
    let (ours, raw) = (median(ours), median(raw));
    println!(
        "a copy of {mebibytes} MiB with 1 MiB changed takes {ours:.2?}, and the raw requests {raw:.2?}: {:.2} times",
        ratio(ours, raw)
    );
    Ok(ours)
}

/// A clone of the database's volume, attached to a running container of the same name.
struct Peer<'a> {
    db: &'a Database,
    name: String,
    volumes: String,
}

impl Peer<'_> {
    fn create(db: &Database, name: String) -> Result<Peer<'_>> {
        let volumes = format!("/1.0/storage-pools/{}/volumes/custom", db.pool);
        let source = json!({ "type": "copy", "pool": db.pool, "name": "db-data", "location": HOME, "volume_only": true });
        // Without keys of its own, the clone would inherit those that mark it as the app's volume.
        let volume = json!({ "name": name, "config": { "user.peer": "true" }, "source": source });
        db.site
            .observer
            .post(&format!("{volumes}?target={HOME}"), &volume)?;
        let container = json!({
            "name": name, "start": true, "source": { "type": "image", "alias": VERSION_1 },
            "devices": {
                "root": { "type": "disk", "path": "/", "pool": POOL },
                "data": { "type": "disk", "path": DATA, "pool": db.pool, "source": name },
            },
        });
        db.site
            .observer
            .post(&format!("/1.0/instances?target={HOME}"), &container)?;
        Ok(Peer { db, name, volumes })
    }

    /// Takes a snapshot and refreshes the copy. Returns how long both took.
    fn copy(&self, round: u32) -> Result<Duration> {
        let Peer { db, name, volumes } = self;
        let since = Instant::now();
        let snapshot = json!({ "name": format!("round-{round}") });
        db.site.observer.post(
            &format!("{volumes}/{name}/snapshots?target={HOME}"),
            &snapshot,
        )?;
        let source = json!({ "type": "copy", "pool": db.pool, "name": name, "location": HOME, "refresh": round > 0 });
        let copy = json!({ "name": format!("{name}-copy"), "source": source });
        db.site
            .observer
            .post(&format!("{volumes}?target={STANDBY}"), &copy)?;
        Ok(since.elapsed())
    }
}
