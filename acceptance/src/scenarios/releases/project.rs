//! Uses what the fifth release has left of its new features: a project of `init` with its secrets, a private network,
//! `subpath`, `write_once`, a kept root disk, and backups that hold their secrets.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::super::agent::site::AGENT_TIMEOUT;
use super::Release;
use crate::observer::Observer;
use crate::process::{run, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::workspace::Workspace;

const PASSPHRASE: &str = "the passphrase of the fifth release";

/// The value of the secret `token`.
const TOKEN: &str = "token-of-the-fifth-release";

/// Copies the files that `homelabctl` has written, and points them to the lab. `$CTL` is today's `homelabctl`.
pub(super) fn open(
    context: &Context,
    workspace: &mut Workspace,
    observer: &Observer,
    release: &Release,
) -> Result<()> {
    run(tool("cp", &["-rT"])
        .arg(release.path("project"))
        .arg(workspace.folder()))?;
    let connection = release.text("project/homelab.json")?;
    let socket = observer.socket().to_string_lossy();
    workspace.write(
        "homelab.json",
        &connection.replace("/var/lib/incus/unix.socket", &socket),
    )?;
    workspace.set("TF_VAR_state_key", PASSPHRASE);
    workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
    Ok(())
}

/// Checks that the apps have what the release has left in them.
pub(super) fn expect_recorded(workspace: &Workspace, observer: &Observer) -> Result<()> {
    workspace
        .shell("$CTL secret get token")?
        .succeeded()?
        .says(TOKEN)?;
    let db = observer.only_workload("db")?.name;
    exec_in(observer, &db, &format!("test \"$TOKEN\" = {TOKEN}"))?;
    expect_files(observer, "live")?;
    // A replica of web runs on another member than db.
    for web in observer.workloads("web")? {
        wait_until(&format!("{} reaches db", web.name), AGENT_TIMEOUT, || {
            Ok(exec_in(
                observer,
                &web.name,
                "timeout 3 wget -qO /dev/null http://database/version",
            )
            .is_ok())
        })?;
    }
    Ok(())
}

/// Gives the project a key, which must change nothing in its plan.
pub(super) fn convert(context: &Context, workspace: &mut Workspace) -> Result<()> {
    let tofu = context.programs.tofu.display();
    workspace
        .shell(&format!("$CTL key new --tofu {tofu}"))?
        .succeeded()?;
    let key = workspace.shell(&format!("HOMELAB_PASSPHRASE='{PASSPHRASE}' $CTL key"))?;
    workspace.set("TF_VAR_state_key", key.succeeded()?.output.trim());
    workspace.expect_empty_plan().map(drop)
}

/// Edits the kept machine, and restores both backups. Call it after db has got a new workload.
pub(super) fn change_and_restore(
    workspace: &Workspace,
    observer: &Observer,
    release: &Release,
) -> Result<()> {
    workspace
        .shell(r#"sed -i 's/"100"/"200"/' main.tf; tofu apply"#)?
        .succeeded()?;
    let machine = observer.instance("box-g0")?;
    ensure!(machine["config"]["limits.processes"] == "200", "{machine}");
    expect_recorded(workspace, observer)?;

    let points = release.json("points.json")?;
    for (unit, argument) in [("wiki", "--stack wiki"), ("box", "box")] {
        let id = points[unit].as_str().context(unit)?;
        workspace
            .shell(&format!("$CTL restore {argument} {id} --yes"))?
            .succeeded()?;
    }
    expect_files(observer, "backup")?;
    delete_rescues(workspace)
}

/// Checks the edited file, and that each file that has changed after the backups has the text `point`.
fn expect_files(observer: &Observer, point: &str) -> Result<()> {
    for (app, file, expected) in [
        ("db", "/data/settings", "edited"),
        ("db", "/data/point", point),
        ("db", "/pages/point", point),
        ("box", "/note", point),
    ] {
        let workload = observer.only_workload(app)?.name;
        exec_in(
            observer,
            &workload,
            &format!("test \"$(cat {file})\" = {expected}"),
        )?;
    }
    Ok(())
}

/// A destroy keeps the data that the restores have replaced.
fn delete_rescues(workspace: &Workspace) -> Result<()> {
    for argument in ["--stack wiki", "box"] {
        let listed = workspace.shell(&format!(
            "$CTL snapshots {argument} --local --json 2>/dev/null"
        ))?;
        let points: Vec<Value> = serde_json::from_str(&listed.succeeded()?.output)?;
        for rescue in points.iter().filter(|point| point["kind"] == "rescue") {
            let id = rescue["id"].as_str().context("a rescue has no id")?;
            workspace
                .shell(&format!("$CTL delete-rescue {id} --yes"))?
                .succeeded()?;
        }
    }
    Ok(())
}
