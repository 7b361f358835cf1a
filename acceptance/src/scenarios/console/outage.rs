//! Tests the console on the day on which a member dies.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::json;

use super::client::{Console, agent_with_console, lan, url_of};
use crate::lab::VERSION_1;
use crate::process::{in_network, wait_until};
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::{AGENT_TIMEOUT, quick_agent};
use crate::scenarios::protection::site::{self, HOME, STANDBY};
use crate::scenarios::status_page::browser::Browser;

pub(super) fn run(context: &Context) -> Result<()> {
    let db = site::up(context, "console-outage", "btrfs")?;
    let (site, lab) = (&db.site, &db.site.lab);
    let notes = App {
        more: "  placement = { member = \"m2\" }\n  volumes = { data = { path = \"/data\", pool = \"data\" } }\n".to_owned(),
        ..App::new("notes", 1, VERSION_1)
    };
    let hcl =
        site::hcl(&db, "17", &site::standby()).replace(&quick_agent(), &agent_with_console("", ""));
    db.create(&(hcl + &notes.exclusive_hcl()))?;
    site.incus("exec notes-g0 -- busybox touch /data/kept")?;
    let rows = db.add_rows()?;
    site::next_copy(&db)?;
    let (console, dying) = (Console::new(context, lab)?, lab.member(HOME)?);
    let key = console.key("laptop", "operate")?;

    let action = json!({ "move": { "unit": { "app": "notes" }, "member": "m1" } });
    let dry_run = console.run(&key, &action)?;
    ensure!(
        dry_run.exit == Some(0) && dry_run.stdout.contains("dry run"),
        "{dry_run:?}"
    );
    let request = json!({ "run": { "action": action, "typed": "notes" } });
    let command = console.command(&format!("{}/api", url_of(dying)), &key, &request)? + " >move";
    let _moving = console
        .workspace
        .start_program(Path::new("sh"), &["-c", &command])?;
    wait_until("the move is on record", AGENT_TIMEOUT, || {
        let profiles = site.observer.list("/1.0/profiles?project=homelab")?;
        Ok(profiles
            .iter()
            .any(|url| url.to_string().contains("move.app-notes")))
    })
    .map_err(|error| error.context(console.read("move")))?;
    lab.cut_power(&[dying])?;
    ensure!(
        !console.read("move").contains("has moved"),
        "the move was too quick"
    );

    in_network(&lan(lab)?, || {
        let browser = Browser::start()?;
        browser.use_phone()?;
        dying.wait_listed(&site.observer, "Offline")?;
        browser.visit(&console.link("phone --role fence")?)?;
        browser.click("Sign in on this device")?;
        browser.wait_for(&["This browser has its key"])?;
        browser.click("Sign in")?;
        browser.wait_for(&[&format!("Member {HOME} is not online")])?;
        browser.check_screens("console-outage")?;
        browser.use_phone()?;
        let button = format!("Confirm that {HOME} is off");
        browser.click(&button)?;
        browser.wait_for(&[
            &format!("restarts on {STANDBY} from a copy that is"),
            "to continue",
        ])?;
        browser.expect("$('#dialog-confirm').disabled")?;
        browser.fill("to continue", HOME)?;
        browser.check_screens("console-confirm")?;
        browser.use_phone()?;
        browser.click(&button)?;
        browser.wait_for(&["is fenced", "Done."])
    })?;
    site.until("the database has its rows", || {
        Ok(db.rows()?.is_superset(&rows))
    })?;
    console.expect_audited("phone", &format!("fence-confirm {HOME}"), "succeeded")?;

    site.until("the agent has finished the move", || {
        let is_moving = site.ctl_json("status")?["changes"]
            .to_string()
            .contains("app notes");
        Ok(db.running("notes")?.location == "m1" && !is_moving)
    })?;
    site.incus(&format!(
        "exec {} -- busybox test -e /data/kept",
        db.running("notes")?.name
    ))
    .map(drop)
}
