//! The moves that the scenarios make.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::database::{DATA, Database};
use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::AGENT_TIMEOUT;

pub(super) fn planned(context: &Context, incus: Incus, driver: &str) -> Result<()> {
    let db = Database::up(context, &format!("moves-{driver}"), incus, driver)?;
    let site = &db.site;
    let (_, refusal) = site.try_ctl("move db m9 --yes")?;
    ensure!(refusal.contains("The members are: m1, m2, m3"), "{refusal}");
    let refused = site.ctl_json("move db m9 --dry-run")?;
    ensure!(refused["problems"][0]["summary"].is_string(), "{refused}");
    let planned = site.ctl_json("move db m2 --dry-run")?;
    ensure!(
        planned["method"] == "copy" && planned["volumes"][0]["name"] == "db-data",
        "{planned}"
    );
    let dry_run = site.ctl("move db m2 --dry-run")?;
    ensure!(
        dry_run.contains("db-data") && db.volumes()? == ["db-data on m1"],
        "{dry_run}"
    );

    expect_move(&db, "m2", || {
        let drawn = site.ctl_in_terminal("move db m2 --yes")?;
        ensure!(
            drawn.contains("step 4 of 5: Moving app db to m2"),
            "{drawn:?}"
        );
        Ok(())
    })?;
    site.workspace
        .expect_empty_plan()?
        .says("member = \"m2\"")?;
    expect_move(&db, "m3", || site.deploy(&db.hcl("m3")).map(drop))?;
    site.workspace.expect_empty_plan()?;

    let address = site.lab.member("m3")?.address();
    let storage = if incus == Incus::Os {
        r#"storage = { pool = "local", driver = "dir" }"#
    } else {
        ""
    };
    let member = format!(
        "resource \"homelab_cluster_member\" \"m3\" {{\nname = \"m3\"\naddress = {address:?}\nstate = \"evacuated\"\n{storage}\n}}\n"
    );
    let (home, _) = db.watch(|| {
        site.deploy(&(db.hcl("m3") + &member))?
            .says_not("not complete")
            .map(drop)
    })?;
    ensure!(home != "m3", "db has stayed on its evacuated member");
    let (has_ended, said) = site.try_ctl("evacuate m3 --end --yes")?;
    ensure!(!has_ended && said.contains("is declared with"), "{said}");
    let history = site.ctl("history db")?;
    ensure!(history.matches("has moved from").count() == 3, "{history}");
    Ok(())
}

fn expect_move(db: &Database, to: &str, change: impl FnOnce() -> Result<()>) -> Result<()> {
    let (member, _) = db.watch(change)?;
    let volumes = db.volumes()?;
    ensure!(
        member == to && volumes == [format!("db-data on {to}")],
        "db is on {member}, with the volumes {volumes:?}"
    );
    Ok(())
}

pub(super) fn pulled_cable(context: &Context) -> Result<()> {
    let db = Database::up(context, "moves-cable", Incus::V7, "btrfs")?;
    let (site, target) = (&db.site, db.site.lab.member("m3")?);
    db.exec(&format!(
        "dd if=/dev/urandom of={DATA}/ballast bs=1M count=700 && chown 999:999 {DATA}/ballast && sync"
    ))?;
    let (member, _) = db.watch(|| {
        thread::scope(|scope| {
            let moving = scope.spawn(|| site.try_ctl("move db m3 --yes"));
            wait_until("the copy has begun", AGENT_TIMEOUT, || {
                Ok(db.volumes()?.iter().any(|one| one.contains("homelab.copy")))
            })?;
            site.lab.cut(target)?;
            thread::sleep(Duration::from_secs(150));
            site.lab.reconnect(target)?;
            eprintln!("{}", moving.join().ok().context("the move panicked")??.1);
            Ok(())
        })
    })?;
    site.until("only the live volume is left", || {
        Ok(db.volumes()? == [format!("db-data on {member}")])
    })?;
    db.exec(&format!(
        "test $(stat -c %s {DATA}/ballast) = {}",
        700 << 20
    ))
}
