//! Tests the secrets file with `homelabctl secret` and OpenTofu.

use std::fs;

use anyhow::{Result, ensure};

use super::{FIRST, HEALTHY, SECOND, app, expect_no_stored_secret, token};
use crate::scenario::Context;
use crate::scenarios::provider_for;
use crate::workspace::Workspace;

const KEY: &str = "the first long passphrase";

fn project(context: &Context, name: &str) -> Result<Workspace> {
    let mut workspace = context.workspace(name)?;
    workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
    workspace.set("TF_VAR_state_key", KEY);
    Ok(workspace)
}

pub(super) fn restarts_its_apps(context: &Context) -> Result<()> {
    expect_no_backup_secret_in_plan(context)?;
    let lab = context.single()?;
    let observer = lab.observer();
    let mut workspace = project(context, "secrets-file")?;
    let trace = workspace.folder().join("trace.log");
    workspace.set("TF_LOG", "trace");
    workspace.set("TF_LOG_PATH", &trace.to_string_lossy());
    let apps = ["typed", "random"].map(|name| {
        let secret = format!("secrets_wo = {{ TOKEN = local.secrets.{name} }}\n  secrets_wo_version = local.secret_versions.{name}");
        app(name, "1", &secret, HEALTHY)
    });
    workspace.main(&(provider_for(&lab, "validate-secrets-file") + &apps.concat()))?;
    workspace
        .shell(&format!(
            "echo {FIRST} | $CTL secret set typed; $CTL secret generate random typed"
        ))?
        .says("Kept typed")?;
    workspace.apply()?.succeeded()?;
    let generated = workspace.shell("$CTL secret get random")?.output;
    ensure!(
        token(&observer, "typed-g0")? == FIRST
            && token(&observer, "random-g0")? == generated.trim(),
        "a workload lacks its secret"
    );

    workspace
        .shell(&format!("echo {SECOND} | $CTL secret set typed"))?
        .says("keeps its old password")?;
    workspace
        .expect_changes()?
        .says_all(&["homelab_app.typed will be updated", "1 to change"])?;
    workspace
        .run(&["apply", "-no-color", "plan"])?
        .succeeded()?;
    ensure!(
        token(&observer, "typed-g1")? == SECOND,
        "the workload lacks the new secret"
    );
    expect_no_stored_secret(&workspace)?;
    workspace
        .shell(&format!(
            "grep -r -e {FIRST} -e {SECOND} -e '{KEY}' . || echo found nothing"
        ))?
        .says("found nothing")?;

    workspace.set("TF_VAR_state_key", "the second long passphrase");
    workspace.plan_fails_with("homelabctl secret rekey")?;
    workspace.set("TF_VAR_old_state_key", KEY);
    workspace.shell("$CTL secret rekey")?.succeeded()?;
    workspace.destroy_after_empty_plan()
}

/// In strict mode, the plan of a new app carries its declaration to the apply.
fn expect_no_backup_secret_in_plan(context: &Context) -> Result<()> {
    let workspace = project(context, "secrets-backup")?;
    let socket = workspace.folder().join("missing");
    let provider = format!(
        "provider \"homelab\" {{\n  endpoints = [\"unix://{}\"]\n}}\n",
        socket.display()
    );
    let app = r#"resource "homelab_app" "db" {
  name     = "db"
  replicas = 1
  image    = { alias = "db" }
  volumes  = { data = { path = "/data" } }

  root_disk = { keep = false }
  backup = {
    repository         = "rest:http://127.0.0.1/db"
    every              = "1d"
    secrets_wo         = { RESTIC_PASSWORD = local.secrets.backup }
    secrets_wo_version = local.secret_versions.backup
  }
}
"#;
    workspace.main(&(provider + app))?;
    workspace
        .shell(&format!("echo {FIRST} | $CTL secret set backup"))?
        .succeeded()?;
    workspace.expect_changes()?;
    ensure!(
        !workspace.plan_file()?.contains(FIRST),
        "the saved plan has the password of the backup"
    );
    Ok(())
}

pub(super) fn survives_mistakes(context: &Context) -> Result<()> {
    let workspace = project(context, "secrets-mistakes")?;
    workspace
        .shell("$CTL secret generate a")?
        .failed()?
        .says("homelabctl init")?;
    workspace.main("locals { a = local.secrets.first }")?;
    workspace
        .shell("TF_VAR_state_key=short $CTL secret generate a")?
        .failed()?
        .says("too short")?;
    workspace.shell("$CTL secret generate first & $CTL secret generate second; wait")?;
    workspace
        .shell("TF_VAR_state_key= $CTL secret list")?
        .says_all(&["first", "main.tf", "second"])?;

    workspace
        .shell("$CTL secret get first | $CTL secret set second; echo new | $CTL secret set first")?
        .says("second still has the old value")?;

    let read = || fs::read_to_string(workspace.folder().join("secrets.json"));
    let refuses = |command: &str, reason: &str| {
        let before = read().ok();
        workspace
            .shell(command)?
            .failed()?
            .says(reason)?
            .says_not("hunter22")?;
        ensure!(read().ok() == before, "`{command}` has changed the file");
        Ok(())
    };
    refuses(
        "TF_VAR_state_key=wrong $CTL secret generate third",
        "doesn't open",
    )?;
    refuses("TF_VAR_state_key= $CTL secret get first", "read -rs")?;
    refuses("$CTL secret set first hunter22", "can see an argument")?;
    refuses("$CTL secret set first=hunter22", "letters, digits")?;
    refuses("true | $CTL secret set first", "is empty")?;
    refuses(
        "$CTL secret remove second first",
        "first is used in main.tf",
    )?;
    refuses("$CTL secret remove second third", "no secret third")?;
    workspace
        .shell("$CTL secret remove second >/dev/null; $CTL secret list")?
        .succeeded()?
        .says_not("second")?;

    workspace.write("secrets.json", &read()?.replace("\"first\"", "\"other\""))?;
    refuses("$CTL secret generate third", "is damaged")?;
    refuses("tofu plan", "is damaged")?;
    workspace.shell("rm secrets.json")?;
    refuses("$CTL secret generate first", "Restore it from git")
}
