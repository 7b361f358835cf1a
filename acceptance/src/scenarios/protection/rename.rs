//! Tests that a renamed app gets its data back, and that single files can be fetched. The backups are on an SFTP server.

use std::fs;

use anyhow::{Context as _, Result, ensure};

use super::site;
use crate::scenario::Context;
use crate::scenarios::agent::site::Site;
use crate::scenarios::exec_in;

/// A rename must keep the old volume even with these settings.
const RISKY: &str =
    "on_destroy = { delete_volumes = true }\nlifecycle { create_before_destroy = true }\n";

pub(super) fn run(context: &Context) -> Result<()> {
    let (site, _mirror) = site::one_server(context, "rename")?;
    let server = site.lab.sftp_server()?;
    let hcl = site::small_app("db", &(server.hcl("") + RISKY));
    let exec = |app, script| {
        exec_in(
            &site.observer,
            &site.observer.only_workload(app)?.name,
            script,
        )
    };
    site.deploy(&hcl)?;
    exec(
        "db",
        "mkdir /data/sub && echo saved >/data/sub/note && ln -s note /data/sub/link",
    )?;
    site.ctl("backup db")?;
    exec(
        "db",
        r"echo later >/data/sub/note && echo >/data/$(printf 'caf\351')",
    )?;
    let backup = newest(&site, "snapshots db", "backup")?;
    expect_files(context, &site, &format!("db {backup}"), "saved")?;

    site.deploy(&hcl.replace("= \"db\"", "= \"notes\""))?
        .says("--from db")?;
    site.until("status notes the volume", || {
        Ok(site
            .ctl("status")?
            .contains("No app uses the volume data/db-data"))
    })?;
    expect_leftovers(&site, &backup)?;
    site.ctl("restore notes --from db --yes")?;
    exec("notes", "grep -x later /data/sub/note")?;

    site.ctl(&format!(
        "restore notes {backup} --from db --keep-image --yes"
    ))?;
    exec("notes", "grep -x saved /data/sub/note")?;
    let rescue = newest(&site, "snapshots notes --local", "rescue")?;
    expect_files(context, &site, &format!("notes {rescue}"), "later")?;
    let folder = context.file("rename.all");
    let (is_complete, printed) = site.try_ctl(&format!(
        "files notes {rescue} /data -o {}",
        folder.display()
    ))?;
    ensure!(
        !is_complete && printed.contains("UTF-8") && folder.join("sub/note").exists(),
        "{printed}"
    );
    site.ctl("backup notes")?;
    let runs = site.ctl_json("history --runs notes")?;
    let last = runs.as_array().and_then(|runs| runs.last());
    ensure!(
        last.is_some_and(|run| run["kind"] == "backup" && run["result"] == "succeeded"),
        "{runs}"
    );
    site.workspace.expect_empty_plan().map(drop)
}

/// Checks that the old name still leads to its volume and its backup, and that `df` counts the volume.
fn expect_leftovers(site: &Site, backup: &str) -> Result<()> {
    let listed = site.ctl_json("snapshots --destroyed")?;
    let is_listed = listed[0]["object"] == "app db" && listed[0]["volumes"][0] == "db-data";
    ensure!(
        is_listed && listed[0]["backups"] != 0 && listed[1].is_null(),
        "{listed}"
    );
    for (point, text) in [("db", "later"), (&format!("db {backup}"), "saved")] {
        let printed = site.ctl(&format!("files {point} /data/sub/note"))?;
        ensure!(printed.starts_with(text), "{printed}");
    }
    let (has_succeeded, printed) = site.try_ctl("snapshots typo --local")?;
    ensure!(!has_succeeded && printed.contains("no app"), "{printed}");

    let space = site.ctl_json("df")?;
    let mut volumes = space["volumes"].as_array().into_iter().flatten();
    let old = volumes.find(|volume| volume["name"] == "db-data");
    ensure!(
        old.is_some_and(|old| old["purpose"] == "unused" && old["used_bytes"].is_u64())
            && space["pools"][0]["free_bytes"].is_u64(),
        "{space}"
    );
    Ok(())
}

/// Returns the id of the first point of a kind that `command` lists.
fn newest(site: &Site, command: &str, kind: &str) -> Result<String> {
    let points = site.ctl_json(command)?;
    let point = points
        .as_array()
        .into_iter()
        .flatten()
        .find(|point| point["kind"] == kind);
    let id = point.and_then(|point| point["id"].as_str());
    id.map(str::to_owned)
        .with_context(|| format!("{points} has no {kind}"))
}

/// Lists and fetches the folder `sub` of a point. Its file must have this text.
fn expect_files(context: &Context, site: &Site, point: &str, text: &str) -> Result<()> {
    let listed = site.ctl(&format!("files {point} /data/sub"))?;
    ensure!(listed.contains("link"), "{listed}");
    let printed = site.ctl(&format!("files {point} /data/sub/note"))?;
    ensure!(printed.starts_with(text), "{printed}");
    let folder = context.file(&format!("rename.{text}"));
    site.ctl(&format!("files {point} /data/sub -o {}", folder.display()))?;
    let fetched = fs::read_to_string(folder.join("link"))?;
    ensure!(fetched.trim() == text, "{point} has {fetched:?}");
    Ok(())
}
