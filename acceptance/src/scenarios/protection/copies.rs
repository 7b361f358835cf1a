//! Tests power cuts in the middle of a copy. Incus then lists a snapshot whose data never arrived.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::failover::{LONGEST_FAILOVER, bring_back, cut_power, fail_over, power_on};
use super::site::{self, HOME, STANDBY, hcl, next_copy, standby};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::AGENT_TIMEOUT;
use crate::scenarios::moves::database::{DATA, Database, now};

/// The size of a file whose copy takes several seconds.
const MEBIBYTES: u32 = 700;

/// A large file in the database's volume. It is named after its checksum, and gets that name when it is complete.
struct Ballast {
    name: String,
    written_at: Duration,
}

impl Ballast {
    fn write(db: &Database) -> Result<Ballast> {
        let script = format!(
            "cd {DATA} && dd if=/dev/urandom of=part bs=1M count={MEBIBYTES} && chown 999:999 part && \
             name=ballast-$(md5sum <part | cut -c -32) && mv part $name && sync && echo $name"
        );
        Ok(Ballast {
            name: db.output("db", &script)?.trim().to_owned(),
            written_at: now(),
        })
    }

    /// Checks that the file is complete. Only a copy that is older than the file may lack it.
    fn check(&self, db: &Database, copied_at: Duration) -> Result<()> {
        let name = &self.name;
        let sum = db.output(
            "db",
            &format!("cd {DATA} && test ! -e {name} || md5sum <{name}"),
        )?;
        let is_right = match sum.split_whitespace().next() {
            Some(sum) => name.ends_with(sum),
            None => copied_at < self.written_at,
        };
        ensure!(
            is_right,
            "after the failover {name} has the checksum {sum:?}"
        );
        Ok(())
    }
}

pub(super) fn power_cuts(context: &Context, driver: &str) -> Result<()> {
    let db = site::up(context, &format!("data-{driver}"), driver)?;
    db.create(&hcl(&db, "17", &standby()))?;

    // The source fails as soon as the target is back, so that the broken copy is still the newest one there.
    story(&db, HOME, STANDBY, || {
        cut_power(&db, STANDBY)?;
        db.site
            .reports(&format!("The copy of app db waits for member {STANDBY}"))?;
        db.site
            .until("the database takes inserts", || Ok(db.add_rows().is_ok()))?;
        power_on(&db, STANDBY)?;
        cut_power(&db, HOME)
    })
    .context("after a power cut of the target")?;

    bring_back(&db, HOME)?;
    site::delete_rescue_volumes(&db)?;
    story(&db, STANDBY, HOME, || cut_power(&db, STANDBY)).context("after a power cut of the source")
}

/// Waits for a good copy, and runs `cut` in the middle of the next one. `cut` leaves `source` off. Then fails over.
fn story(
    db: &Database,
    source: &str,
    target: &str,
    cut: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let mut ballast = None;
    let inserts = db.record(|| {
        thread::sleep(Duration::from_secs(3));
        next_copy(db)?;
        ballast = Some(Ballast::write(db)?);
        wait_until("a copy has run for a second", AGENT_TIMEOUT, || {
            Ok(is_copying(db)? && {
                thread::sleep(Duration::from_secs(1));
                is_copying(db)?
            })
        })?;
        cut()
    })?;
    let copied_at = fail_over(db, source, target, &inserts, LONGEST_FAILOVER)?;
    ballast.context("no file was written")?.check(db, copied_at)
}

/// Whether Incus sends a volume from one member to another.
fn is_copying(db: &Database) -> Result<bool> {
    let operations = db.site.observer.get("/1.0/operations?recursion=1")?;
    let mut running = operations["running"].as_array().into_iter().flatten();
    Ok(running.any(|one| one["description"] == "Migrating storage volume"))
}
