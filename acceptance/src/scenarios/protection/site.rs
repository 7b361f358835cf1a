//! The fixture of the data scenarios: PostgreSQL on btrfs or dir, its settings, and what `homelabctl` lists about it.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Deserializer, de};
use serde_json::json;

use crate::lab::{Incus, Lab, Mirror, S3, VERSION_1};
use crate::process::{run, tool};
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::moves::database::{Database, now};

/// The database's first member. It isn't m1, because the scenarios watch the cluster through m1.
pub(crate) const HOME: &str = "m3";
pub(crate) const STANDBY: &str = "m2";

pub(crate) const PASSWORD: &str = "password-of-the-backups";

/// The shortest interval of copies and backups.
pub(super) const INTERVAL: Duration = Duration::from_secs(60);

/// Starts three members, and applies nothing.
pub(crate) fn up(context: &Context, name: &str, driver: &str) -> Result<Database> {
    let mut db = Database::empty(context, name, Incus::V7, driver)?;
    db.site.observer = db.site.lab.observer();
    db.site.lab.connect_default_profile()?;
    Ok(db)
}

/// Starts one server with the btrfs pool `data`, whose workloads reach the LAN. Applies nothing.
pub(crate) fn one_server(context: &Context, name: &str) -> Result<(Site, Mirror)> {
    let lab = Lab::up_with(name, 1, Incus::V7)?;
    lab.connect_default_profile()?;
    lab.enable_nat()?;
    lab.add_pool("data", "btrfs", &json!({ "size": "2GiB" }))?;
    let mirror = lab.mirror()?;
    let mut site = Site::empty(context, lab)?;
    site.workspace.enter(&site.lab);
    Ok((site, mirror))
}

/// Returns the HCL of the agent and of a small app with a volume at `/data`, for [`one_server`].
pub(crate) fn small_app(name: &str, more: &str) -> String {
    let app = App {
        more: format!("{more}volumes = {{ data = {{ path = \"/data\", pool = \"data\" }} }}\n"),
        ..App::new(name, 1, VERSION_1)
    };
    quick_agent() + &app.exclusive_hcl()
}

/// Returns the HCL of the agent and of PostgreSQL on [`HOME`], with further attributes.
pub(crate) fn hcl(db: &Database, tag: &str, more: &str) -> String {
    db.hcl_with(
        tag,
        &format!("placement = {{ member = {HOME:?}, allow_stop = true }}\n{more}"),
    )
}

pub(crate) fn standby() -> String {
    format!("standby = {{ every = \"1m\", member = {STANDBY:?} }}\n")
}

/// Returns the attributes of a backup that keeps the last two. `version` must change with the password.
pub(crate) fn backup(every: &str, password: &str, version: u32) -> String {
    let (repository, id, key) = (S3::repository(), S3::KEY_ID, S3::SECRET_KEY);
    format!(
        r#"backup = {{
    repository = "{repository}"
    every      = "{every}"
    keep       = {{ last = 2 }}
    image      = {{ reference = "docker.io/restic/restic:0.18.0" }}
  }}
  backup_secrets_wo         = {{ RESTIC_PASSWORD = "{password}", AWS_ACCESS_KEY_ID = "{id}", AWS_SECRET_ACCESS_KEY = "{key}" }}
  backup_secrets_wo_version = {version}
"#
    )
}

pub(super) fn ctl(db: &Database, line: &str) -> Result<String> {
    let (has_succeeded, printed) = db.site.try_ctl(line)?;
    ensure!(
        has_succeeded,
        "homelabctl {line}: {printed}\n{}",
        db.site.logs()
    );
    Ok(printed)
}

/// An entry of `homelabctl snapshots`.
#[derive(Debug, Deserialize)]
pub(crate) struct Point {
    pub(super) id: String,
    pub(super) kind: String,
    /// When the snapshot was taken, as a time of [`now`].
    #[serde(deserialize_with = "since_1970")]
    pub(super) at: Duration,
    pub(super) member: Option<String>,
    pub(crate) took_ms: Option<u64>,
}

fn since_1970<'a, D: Deserializer<'a>>(from: D) -> Result<Duration, D::Error> {
    let text = String::deserialize(from)?;
    let millis = run(&mut tool("date", &["--date", &text, "+%s%3N"])).map_err(de::Error::custom)?;
    millis
        .trim()
        .parse()
        .map(Duration::from_millis)
        .map_err(de::Error::custom)
}

/// Lists the points of one kind, newest first. `subject` is `db`, or a stack's name with `--stack`.
pub(super) fn points(db: &Database, subject: &str, kind: &str) -> Result<Vec<Point>> {
    let local = if kind == "backup" { "" } else { " --local" };
    let printed = ctl(db, &format!("snapshots {subject} --json{local}"))?;
    // Warnings may follow the document.
    let first = serde_json::Deserializer::from_str(&printed)
        .into_iter()
        .next();
    let mut points: Vec<Point> = first
        .context("`snapshots` has printed nothing")?
        .with_context(|| format!("reading {printed}"))?;
    points.retain(|point| point.kind == kind);
    Ok(points)
}

pub(super) fn newest(db: &Database, kind: &str) -> Result<Point> {
    let newest = points(db, "db", kind)?.into_iter().next();
    newest.with_context(|| format!("db has no point of the kind {kind}"))
}

/// Waits for a good copy of a snapshot that is taken from now on.
pub(crate) fn next_copy(db: &Database) -> Result<Point> {
    copy_after(db, now())
}

pub(super) fn copy_after(db: &Database, time: Duration) -> Result<Point> {
    db.site
        .until("a new copy is good", || Ok(newest(db, "copy")?.at > time))?;
    newest(db, "copy")
}

/// Waits until the database answers, and returns its rows.
pub(super) fn wait_for_rows(db: &Database) -> Result<BTreeSet<u32>> {
    db.site
        .until("the database answers", || Ok(db.rows().is_ok()))?;
    db.rows()
}

/// Checks that the database runs on `member`, and has all of `rows`.
pub(super) fn expect_rows(db: &Database, member: &str, rows: &BTreeSet<u32>) -> Result<()> {
    let lost = Vec::from_iter(rows.difference(&wait_for_rows(db)?).copied());
    ensure!(
        lost.is_empty() && rows.len() > 5,
        "of {} confirmed inserts, these are lost: {lost:?}",
        rows.len()
    );
    let found = db.running("db")?.location;
    ensure!(found == member, "db is on {found}, not on {member}");
    Ok(())
}

/// Deletes the rescue volumes as a person would, and waits until `status` has no problem.
pub(super) fn delete_rescue_volumes(db: &Database) -> Result<()> {
    for volume in db.volumes()? {
        let (name, member) = volume
            .split_once(" on ")
            .context("a volume has no member")?;
        if name.starts_with("homelab.rescue.") && !name.contains('/') {
            let path = format!(
                "/1.0/storage-pools/{}/volumes/custom/{name}?target={member}",
                db.pool
            );
            db.site.observer.remove(&path)?;
        }
    }
    db.site.wait_until_settled()
}
