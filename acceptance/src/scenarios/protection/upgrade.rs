//! Tests the restore after a bad upgrade. The same lab then makes one backup and one failover.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};

use super::failover::{bring_back, lose_home};
use super::site::{self, HOME, PASSWORD, STANDBY, backup, ctl, hcl, newest, standby};
use crate::scenario::Context;
use crate::scenarios::agent::site::AGENT_TIMEOUT;
use crate::scenarios::moves::database::Database;

const SNAPSHOTS: &str = "snapshot_before_upgrade = true\n";

pub(super) fn and_power_cut(context: &Context) -> Result<()> {
    let db = site::up(context, "data", "btrfs")?;
    let s3 = db.site.lab.s3(&context.file("data.s3"))?;
    db.create(&hcl(&db, "17.5", SNAPSHOTS))?;
    let unknown = "standby = { every = \"5m\", member = \"m9\" }";
    db.site
        .declare(&hcl(&db, "17.5", unknown))?
        .plan()?
        .failed()?
        .says("The member m9 does not exist")?;
    restore_and_undo(&db)?;

    let settings = SNAPSHOTS.to_owned() + &backup("24h", PASSWORD, 1);
    db.site.deploy(&hcl(&db, "17.6", &settings))?;
    let made = db.site.ctl_json("backup db")?;
    ensure!(made["kind"] == "backup" && made["id"].is_string(), "{made}");
    let files = s3.restic(PASSWORD, &["ls", "--host", "app-db", "latest"])?;
    ensure!(
        files
            .lines()
            .any(|file| file.starts_with("/data/") && file.ends_with("/PG_VERSION")),
        "the backup lacks the database: {files}"
    );

    // Many labs share the machine here, so only the long scenarios check the time of a failover.
    lose_home(
        &db,
        &hcl(&db, "17.6", &(settings + &standby())),
        AGENT_TIMEOUT,
    )?;
    let rows = db.add_rows()?;
    bring_back(&db, HOME)?;
    site::expect_rows(&db, STANDBY, &rows)
}

fn restore_and_undo(db: &Database) -> Result<()> {
    let intact = db.add_rows()?;
    db.site.deploy(&hcl(db, "17.6", SNAPSHOTS))?;
    // This stands for a faulty migration of the new version.
    site::wait_for_rows(db)?;
    db.query("delete from rows")?;
    let damaged = db.add_rows()?;

    let planned = db.site.ctl_json("restore db --dry-run")?;
    ensure!(
        planned["object"] == "app db" && planned["point"]["id"].is_string(),
        "{planned}"
    );
    ctl(db, "restore db --yes")?;
    expect(db, "17.5", &intact)?;
    db.site
        .workspace
        .apply_fails_with("homelabctl allow-image")?;
    ctl(db, "allow-image db")?;

    ctl(
        db,
        &format!("restore db {} --yes", newest(db, "rescue")?.id),
    )?;
    expect(db, "17.6", &damaged)?;
    db.site.reports("has a rescue volume")?;
    site::delete_rescue_volumes(db)
}

/// Checks that the database runs from the image with this tag, and has exactly these rows.
fn expect(db: &Database, tag: &str, rows: &BTreeSet<u32>) -> Result<()> {
    let found = site::wait_for_rows(db)?;
    ensure!(found == *rows, "db has the rows {found:?}, not {rows:?}");
    let found = db.output("db", "cat /etc/image-tag")?;
    ensure!(found.trim() == tag, "db has the tag {found}, not {tag}");
    Ok(())
}
