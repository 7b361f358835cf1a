//! Tests the failover after a power cut, the return of the old member, and failures that need no failover.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::site::{self, HOME, STANDBY, copy_after, ctl, expect_rows, hcl, newest, standby};
use crate::lab::Member;
use crate::observer::APP_KEY;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::AGENT_TIMEOUT;
use crate::scenarios::moves::database::{Database, Inserts, now};

/// The longest time from the start of `fence-confirm` to the database's first answer.
pub(super) const LONGEST_FAILOVER: Duration = Duration::from_secs(30);

/// Cuts the power of a member. The cable goes too, because the kernel would still answer in its namespace.
pub(super) fn cut_power(db: &Database, name: &str) -> Result<()> {
    let member = db.site.lab.member(name)?;
    db.site.lab.cut(member)?;
    member.power_off()
}

pub(super) fn power_on(db: &Database, name: &str) -> Result<()> {
    let member = db.site.lab.member(name)?;
    db.site.lab.reconnect(member)?;
    member.start()?;
    member.wait_listed(&db.site.observer, "Online")
}

/// Confirms that `from` is off. Checks that the database answers on `to` within `limit`, with every insert that was confirmed
/// before the last good copy. Returns the time of that copy.
pub(super) fn fail_over(
    db: &Database,
    from: &str,
    to: &str,
    inserts: &Inserts,
    limit: Duration,
) -> Result<Duration> {
    db.site
        .lab
        .member(from)?
        .wait_listed(&db.site.observer, "Offline")?;
    let copy = newest(db, "copy")?;
    let since = Instant::now();
    let said = ctl(db, &format!("fence-confirm {from} --yes"))?;
    ensure!(
        said.contains(&format!("restarts on {to} from a copy that is")),
        "{said}"
    );
    wait_until("the database answers", AGENT_TIMEOUT, || {
        Ok(db.query("select 1").is_ok())
    })
    .with_context(|| db.site.logs())?;
    let took = since.elapsed();
    eprintln!("db answers on {to} {took:.1?} after the start of fence-confirm");
    expect_rows(db, to, &inserts.before(copy.at))?;
    ensure!(
        took <= limit,
        "the failover took {took:.1?}\n{}",
        db.site.logs()
    );
    Ok(copy.at)
}

/// Applies `text`, which adds the standby, under a stream of inserts. Cuts the power of [`HOME`] soon after the first
/// copy, and fails over. Returns the rows that were confirmed before the cut.
pub(super) fn lose_home(db: &Database, text: &str, limit: Duration) -> Result<BTreeSet<u32>> {
    let owners = db.owners()?;
    let inserts = db.record(|| {
        let since = now();
        thread::sleep(Duration::from_secs(3));
        db.site.deploy(text)?;
        copy_after(db, since)?;
        let said = ctl(db, &format!("what-if {HOME}"))?;
        ensure!(
            said.contains(&format!("restarts on {STANDBY} from a copy that is")),
            "{said}"
        );
        let said = ctl(db, &format!("what-if {STANDBY}"))?;
        ensure!(
            said.contains(&format!("The only copy of app db is on {STANDBY}")),
            "{said}"
        );
        thread::sleep(Duration::from_secs(1));
        cut_power(db, HOME)
    })?;
    fail_over(db, HOME, STANDBY, &inserts, limit)?;
    ensure!(
        db.owners()? == owners,
        "the owners {owners} have changed to {}",
        db.owners()?
    );
    Ok(inserts.all())
}

/// Powers a fenced member on, and waits until its old instance is gone and its data is a rescue volume.
pub(super) fn bring_back(db: &Database, name: &str) -> Result<()> {
    nothing_starts_on(db, name, || {
        power_on(db, name)?;
        db.site.reports("has a rescue volume")?;
        db.site.until("the old instance is gone", || {
            Ok(db.site.observer.only_workload("db")?.location != name)
        })
    })
}

/// Runs `change`, and checks all the while that the database doesn't run on this member.
fn nothing_starts_on(db: &Database, name: &str, change: impl FnOnce() -> Result<()>) -> Result<()> {
    let (observer, is_over) = (db.site.lab.member(name)?.observer(), AtomicBool::new(false));
    let watch = || {
        while !is_over.load(Ordering::Relaxed) {
            for one in observer.instances("default").unwrap_or_default() {
                let is_ours = one["config"][APP_KEY] == "db" && one["location"] == name;
                ensure!(
                    !is_ours || one["status"] != "Running",
                    "{} has started on {name}",
                    one["name"]
                );
            }
            thread::sleep(Duration::from_millis(300));
        }
        Ok(())
    };
    thread::scope(|scope| {
        let watcher = scope.spawn(watch);
        let changed = change();
        is_over.store(true, Ordering::Relaxed);
        watcher
            .join()
            .ok()
            .context("the watcher panicked")?
            .and(changed)
    })
}

/// Starts PostgreSQL without a standby. Returns it, and the HCL that adds the standby.
fn up(context: &Context, name: &str) -> Result<(Database, String)> {
    let db = site::up(context, name, "btrfs")?;
    db.create(&hcl(&db, "17", ""))?;
    let text = hcl(&db, "17", &standby());
    Ok((db, text))
}

/// Checks that an apply, whose `placement.member` still names [`HOME`], leaves the database's process alone.
fn apply_moves_nothing(db: &Database, text: &str) -> Result<()> {
    let process = || db.site.observer.pid(&db.running("db")?.name);
    let (before, rows) = (process()?, db.add_rows()?);
    db.site
        .deploy(text)?
        .says(&format!("member = {STANDBY:?}"))?;
    ensure!(process()? == before, "the apply has restarted db");
    expect_rows(db, STANDBY, &rows)
}

pub(super) fn no_failback(context: &Context) -> Result<()> {
    let (db, text) = up(context, "data-failover")?;
    let confirmed = lose_home(&db, &text, LONGEST_FAILOVER)?;
    ensure!(
        !confirmed.is_subset(&db.rows()?),
        "the copy has every insert, so the rescue volume would show nothing"
    );
    apply_moves_nothing(&db, &text)?;
    bring_back(&db, HOME)?;
    nothing_starts_on(&db, HOME, || {
        let state = format!("/1.0/cluster/members/{HOME}/state");
        for action in ["evacuate", "restore"] {
            db.site
                .observer
                .post(&state, &json!({ "action": action }))?;
        }
        let agents = || db.site.observer.workloads("agent");
        db.site.until("all agents run", || {
            Ok(agents()?.iter().filter(|one| one.is_running()).count() == 3)
        })?;
        apply_moves_nothing(&db, &text)?;
        let copy = site::next_copy(&db)?;
        ensure!(
            copy.member.as_deref() == Some(HOME),
            "the members haven't swapped their roles: {copy:?}"
        );
        Ok(())
    })?;
    let said = ctl(&db, "move --home --dry-run")?;
    ensure!(
        said.contains(&format!("moves from {STANDBY} back to {HOME}")),
        "{said}"
    );

    ctl(
        &db,
        &format!("restore db {} --yes", newest(&db, "rescue")?.id),
    )?;
    // A restore runs the app on the member that has the data.
    expect_rows(&db, HOME, &confirmed)
}

pub(super) fn created_again(context: &Context) -> Result<()> {
    let (db, text) = up(context, "data-again")?;
    lose_home(&db, &text, LONGEST_FAILOVER)?;
    let create_again = || {
        let rows = db.add_rows()?;
        db.site
            .workspace
            .run_targeted("destroy", "homelab_app.db")?
            .succeeded()?;
        ensure!(db.rows().is_err(), "the database answers after its destroy");
        db.site.deploy(&text)?;
        expect_rows(&db, STANDBY, &rows)
    };
    create_again().context("while the old member is off")?;
    // The third member gets a copy, although two members have a volume with the live name.

    let third = db.site.lab.first().name().to_owned();
    db.site.deploy(&hcl(
        &db,
        "17",
        &format!("standby = {{ every = \"1m\", member = {third:?} }}"),
    ))?;
    db.site.until("the third member has a copy", || {
        Ok(newest(&db, "copy")?.member.as_ref() == Some(&third))
    })?;
    bring_back(&db, HOME)?;
    create_again().context("after the old member has returned")?;
    ctl(&db, &format!("delete-rescue --outage {HOME} --yes"))?;
    let volumes = db.volumes()?;
    ensure!(
        volumes.iter().all(|one| !one.contains(".rescue.")),
        "{volumes:?}"
    );
    Ok(())
}

pub(super) fn not_needed(context: &Context) -> Result<()> {
    let db = site::up(context, "data-stays", "btrfs")?;
    let lab = &db.site.lab;
    db.create(&hcl(&db, "17", &standby()))?;
    copy_after(&db, Duration::ZERO)?;

    let inserts = db.record(|| {
        thread::sleep(Duration::from_secs(3));
        lab.members().iter().try_for_each(Member::power_off)
    })?;
    // A daemon is ready only once the cluster has its quorum.
    thread::scope(|scope| {
        let starts = Vec::from_iter(lab.members().iter().map(|one| scope.spawn(|| one.start())));
        starts
            .into_iter()
            .try_for_each(|start| start.join().ok().context("a start panicked")?)
    })?;
    db.site.wait_until_settled()?;
    expect_rows(&db, HOME, &inserts.all())?;

    let home = lab.member(HOME)?;
    home.kill_daemon()?;
    home.wait_listed(&db.site.observer, "Offline")?;
    db.site.until("the database answers without incusd", || {
        Ok(db.rows().is_ok())
    })?;
    let (is_fenced, said) = db.site.try_ctl(&format!("fence-confirm {HOME} --yes"))?;
    ensure!(!is_fenced && said.contains("still answers"), "{said}");
    db.add_rows().map(drop)
}
