//! Tests backups with the real restic and a real S3 server: the restore on a new cluster, and backups that fail.

use std::collections::BTreeSet;
use std::thread;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::site::{self, HOME, INTERVAL, PASSWORD, backup, ctl, expect_rows, hcl, points};
use crate::lab::{S3, VERSION_1};
use crate::process::{run, tool};
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::moves::database::Database;

/// A script that fills the stack's volumes with files of several kinds, owners and modes.
const FILL: &str = "cd /files && mkdir -p private/empty && dd if=/dev/urandom of=private/photo bs=1M count=5 && \
    echo text >'a page' && echo true >tool && ln -s private/photo link && chown -R 1000:1001 private && \
    chown 33:34 tool && chmod 2750 private && chmod 600 private/photo && chmod 4755 tool && \
    chown 1000:1000 . && chmod 775 . && echo stale >/cache/thumbnail";

/// A script that prints the owner, type, mode and checksum of everything in the current folder.
const DESCRIBE: &str = "{ find . -exec stat -c '%n %u:%g %f' {} + && find . -type f -exec sha256sum {} + && \
    readlink link; } | LC_ALL=C sort";

/// Returns the HCL of a stack with PostgreSQL, and a second app that has the shared volumes.
fn stack(db: &Database) -> String {
    let (pool, backup) = (db.pool, backup("1m", PASSWORD, 1));
    let web = App {
        more: r#"  stack   = homelab_stack.wiki.name
  volumes = { files = { from_stack = "files", path = "/files" }, cache = { from_stack = "cache", path = "/cache" } }
"#
        .to_owned(),
        ..App::new("web", 1, VERSION_1)
    };
    format!(
        r#"
resource "homelab_stack" "wiki" {{
  name    = "wiki"
  volumes = {{ files = {{ pool = "{pool}" }}, cache = {{ pool = "{pool}", backup = false }} }}
  {backup}
}}
{}{}"#,
        db.hcl_with("17", "stack = homelab_stack.wiki.name"),
        web.exclusive_hcl()
    )
}

/// Returns the ids of the snapshots in the repository.
fn snapshots(s3: &S3, host: &str) -> Result<BTreeSet<String>> {
    let listed = s3.restic(PASSWORD, &["snapshots", "--json", "--host", host])?;
    let listed: Vec<Value> = serde_json::from_str(&listed)?;
    ensure!(
        !listed.is_empty(),
        "the repository has no snapshot of {host}"
    );
    Ok(listed.iter().map(|one| one["id"].to_string()).collect())
}

pub(super) fn lost_cluster(context: &Context) -> Result<()> {
    let folder = context.file("data-lost.s3");
    let describe = |db: &Database| db.output("web", &format!("cd /files && {DESCRIBE}"));
    let (rows, owners, files) = {
        let db = site::up(context, "data-lost", "btrfs")?;
        let _s3 = db.site.lab.s3(&folder)?;
        db.create(&stack(&db))?;
        db.output("web", FILL)?;
        let rows = db.add_rows()?;
        ctl(&db, "backup wiki --stack")?;
        (rows, db.owners()?, describe(&db)?)
    };

    let db = site::up(context, "data-new", "dir")?;
    let s3 = db.site.lab.s3(&folder)?;
    let before = snapshots(&s3, "stack-wiki")?;
    db.site.deploy(&stack(&db))?;
    thread::sleep(2 * INTERVAL + INTERVAL / 6);
    db.site.reports("The backup of stack wiki has failed")?;
    db.site.reports("backups of other data")?;
    let after = snapshots(&s3, "stack-wiki")?;
    ensure!(
        after == before,
        "the empty stack has changed the backups {before:?} to {after:?}"
    );
    let listed = points(&db, "wiki --stack", "backup")?;
    ensure!(
        listed.len() == before.len(),
        "restic lists {before:?}, and homelabctl {listed:?}"
    );

    let alone = open_with_restic(context, &s3)?;
    ensure!(
        alone == files,
        "restic alone restores\n{alone}instead of\n{files}"
    );

    ctl(&db, "restore wiki --stack --yes")?;
    let found = site::wait_for_rows(&db)?;
    ensure!(found == rows, "db has the rows {found:?}, not {rows:?}");
    ensure!(
        db.owners()? == owners,
        "the owners {owners} have changed to {}",
        db.owners()?
    );
    db.site
        .until("web runs", || Ok(db.running("web").is_ok()))?;
    let found = describe(&db)?;
    ensure!(found == files, "the stack has\n{found}instead of\n{files}");

    // The restore has adopted the backups, so they go on.
    ctl(&db, "backup wiki --stack")?;
    ensure!(
        !snapshots(&s3, "stack-wiki")?.is_subset(&before),
        "the restored stack has made no backup"
    );
    site::delete_rescue_volumes(&db)
}

/// Restores the newest backup on this machine, and describes its volume `files`.
fn open_with_restic(context: &Context, s3: &S3) -> Result<String> {
    let folder = context.file("data-lost.restored");
    let target = folder.to_string_lossy();
    s3.restic(
        PASSWORD,
        &[
            "restore",
            "latest",
            "--host",
            "stack-wiki",
            "--target",
            &target,
        ],
    )?;
    let shell = |script: &str| run(tool("sh", &["-ec", script]).current_dir(&folder));
    shell("test -s data/db-data/PG_VERSION").context("the backup lacks the database")?;
    ensure!(
        shell("find . -name thumbnail")?.is_empty(),
        "the backup has the cache"
    );
    shell(&format!("cd data/*files*; {DESCRIBE}"))
}

pub(super) fn failures(context: &Context) -> Result<()> {
    const FAILED: &str = "The backup of app db has failed";
    let db = site::up(context, "data-failures", "btrfs")?;
    let folder = context.file("data-failures.s3");
    let text = |password, version| hcl(&db, "17", &backup("1m", password, version));
    let s3 = db.site.lab.s3(&folder)?;
    db.create(&text(PASSWORD, 1))?;
    ctl(&db, "backup db")?;
    let process = || db.site.observer.pid(&db.running("db")?.name);
    let first_process = process()?;

    let inserts = db.record(|| {
        db.site.deploy(&text("another-password", 2))?;
        db.site.reports(FAILED)?;
        let before = snapshots(&s3, "app-db")?;
        db.site.reports("wrong password")?;
        let (has_succeeded, said) = db.site.try_ctl("backup db")?;
        ensure!(
            !has_succeeded && said.contains("wrong password") && !said.contains("another-password"),
            "{said}"
        );
        ensure!(
            snapshots(&s3, "app-db")? == before,
            "a failed backup has changed the repository"
        );
        db.site.deploy(&text(PASSWORD, 3))?;
        ctl(&db, "backup db")?;
        db.site.wait_until_settled()?;

        drop(s3);
        db.site.reports(FAILED)?;
        db.site.reports("connection refused")?;
        let s3 = db.site.lab.s3(&folder)?;
        db.site.wait_until_settled()?;
        s3.restic(PASSWORD, &["check", "--read-data"]).map(drop)
    })?;
    eprintln!("the longest pause of db was {:.1?}", inserts.longest_pause);
    ensure!(process()? == first_process, "db has restarted");
    expect_rows(&db, HOME, &inserts.all())
}
