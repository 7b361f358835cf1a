//! Tests what we rely on in restic: which files it reads, which backups it keeps, and its locks.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::site::{self, PASSWORD};
use crate::lab::S3;
use crate::process::{run, tool};
use crate::scenario::Context;
use crate::scenarios::exec_in;

/// Changes a file, and keeps its size and mtime.
const HIDDEN_CHANGE: &str =
    "cd /data && touch -r note /time && echo BBBB >note && touch -r /time note";

/// Writes an old exclusive lock to the file `$0`, encrypted as restic's design document describes. Prints its id.
const WRITE_LOCK: &str = r#"
hex() { od -An -v -tx1 | tr -d ' \n'; }
key() { echo "$1" | base64 -d | hex; }
iv=0123456789abcdef
printf '{"time":"2020-01-01T00:00:00Z","exclusive":true,"hostname":"gone","pid":7}' |
    openssl enc -aes-256-ctr -K "$(key "$1")" -iv "$(printf $iv | hex)" >"$0.body"
pad=$(printf $iv | openssl enc -aes-128-ecb -nopad -K "$(key "$2")" | hex)
{ printf $iv; cat "$0.body"; openssl mac -binary -macopt "hexkey:$(key "$3")$pad" POLY1305 <"$0.body"; } >"$0"
sha256sum "$0" | cut -c -64
"#;

fn hcl(keep: &str) -> String {
    let backup = site::backup("24h", PASSWORD, 1).replace("last = 2", keep);
    site::small_app("db", &backup)
}

pub(super) fn changes_and_retention(context: &Context) -> Result<()> {
    let (site, _mirror) = site::one_server(context, "restic")?;
    let s3 = site.lab.s3(&context.file("restic.s3"))?;
    site.deploy(&hcl("daily = 1"))?;
    let exec = |script| exec_in(&site.observer, "db-g0", script);
    let restic = |line: &str| s3.restic(PASSWORD, &Vec::from_iter(line.split(' ')));
    let list =
        || Ok::<Vec<Value>, anyhow::Error>(serde_json::from_str(&restic("snapshots --json")?)?);
    let back_up = || {
        site.ctl("backup db")?;
        list()?.pop().context("the repository has no backup")
    };
    exec("echo AAAA >/data/note && echo same >/data/other")?;
    let first = back_up()?;

    exec(HIDDEN_CHANGE)?;
    leave_stale_lock(context, &s3)?;
    let second = back_up()?;
    let note = restic("dump latest /data/db-data/note")?;
    ensure!(note.trim() == "BBBB", "the backup has {note:?}");
    ensure!(
        second["summary"]["files_unmodified"].as_u64() > Some(0),
        "restic has read all files: {second}"
    );
    ensure!(
        list()?.contains(&first),
        "a backup has displaced one of the same day"
    );

    site.deploy(&hcl("last = 1"))?;
    site.ctl(&format!(
        "restore db {} --yes",
        first["short_id"].as_str().context("an id")?
    ))?;
    back_up()?;
    ensure!(
        list()?.contains(&second),
        "a restore has cost the newest backup"
    );

    for volume in site
        .observer
        .list("/1.0/storage-pools/data/volumes/custom")?
    {
        if let Some(rescue) = volume.as_str().filter(|url| url.contains(".rescue.")) {
            site.observer.remove(rescue)?;
        }
    }
    // Version 0.2 has set no such tag, and its backups may have old content.
    restic("tag --remove compared:ctime")?;
    let last = back_up()?;
    ensure!(
        last["summary"]["files_unmodified"] == 0,
        "restic has trusted a backup of version 0.2: {last}"
    );
    ensure!(list()? == [last], "the old backups don't expire");
    Ok(())
}

/// Leaves the lock of a prune that was killed long ago.
fn leave_stale_lock(context: &Context, s3: &S3) -> Result<()> {
    let key: Value = serde_json::from_str(&s3.restic(PASSWORD, &["cat", "masterkey"])?)?;
    let keys = [&key["encrypt"], &key["mac"]["k"], &key["mac"]["r"]]
        .map(|part| part.as_str().unwrap_or_default());
    let file = context.file("restic.lock");
    let id = run(tool("sh", &["-ec", WRITE_LOCK]).arg(&file).args(keys))?;
    s3.upload(&format!("backups/locks/{}", id.trim()), &file)?;
    s3.restic(PASSWORD, &["cat", "lock", id.trim()]).map(drop)
}
