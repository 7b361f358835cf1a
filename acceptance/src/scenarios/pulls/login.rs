//! Tests apps from a registry that requires a password.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::super::provider_for;
use super::site::{FLEET, Site, app};
use crate::lab::{Incus, Login};
use crate::process::wait_until;
use crate::scenario::Context;

/// A word in every test password. URL and JSON escaping leave it unchanged, so a search for it finds leaks.
const WORD: &str = "sesame";

const FIRST: Login = Login {
    username: "reader",
    password: "sesame@:/%41 one",
    hash: "$2b$04$abcdefghijklmnopqrstuupeBf1TXAHfgxpOjBE1NkMkLWSNU2ARC",
};

const SECOND: Login = Login {
    username: "reader",
    password: "sesame-two",
    hash: "$2b$04$abcdefghijklmnopqrstuuow2jZPj7EnOjdCQiV4g8PvjN7x6METy",
};

const AGENT: &str = r#"
resource "homelab_app" "agent" {
  name     = "agent"
  type     = "agent"
  replicas = "per-node"
  health   = { min_healthy_time = "1s" }
}
"#;

/// Declares the agent and the app `web`. The password is an ephemeral variable.
fn declare(site: &mut Site, host: &str, password: &str, tag: &str) -> Result<()> {
    let login = format!(
        "  registries    = {{ \"{host}\" = {{ username = \"reader\", password = var.password }} }}\n}}\n"
    );
    let block = provider_for(&site.lab, FLEET).replace("}\n", &login);
    let variable = "variable \"password\" {\n  type      = string\n  ephemeral = true\n}\n";
    let image = format!(r#"server = "http://{host}", protocol = "oci", alias = "app:{tag}""#);
    site.workspace.set("TF_VAR_password", password);
    let web = app("web", 1, &image);
    site.workspace
        .main(&format!("{variable}{block}{AGENT}{web}"))
}

pub(super) fn private(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let mut site = Site::up(context, "pulls-login", Incus::V7)?;
    let mut registry = site.lab.registry()?;
    let host = registry.host();
    registry.push("app", "1", "v1", "app v1")?;
    registry.push("app", "2", "v2", "app v2")?;
    registry.require(FIRST)?;
    site.workspace.set("TF_LOG_PROVIDER", "trace");
    declare(&mut site, &host, FIRST.password, "1")?;
    site.workspace.apply()?.succeeded()?.says_not(WORD)?;
    let serving = site.expect("web", 1, "v1")?;
    site.workspace.expect_empty_plan()?;

    // A wrong password must fail the apply, both for the already pinned tag 1 and for the new tag 2.
    for tag in ["1", "2"] {
        declare(&mut site, &host, "not-sesame", tag)?;
        site.workspace
            .apply_fails_with("refused the user name or the password")?
            .says_not(WORD)?;
    }
    ensure!(
        site.expect("web", 1, "v1")? == serving,
        "the app was touched"
    );

    registry.require(SECOND)?;
    declare(&mut site, &host, SECOND.password, "1")?;
    let plan = site.workspace.expect_changes()?;
    plan.says(&format!("update the stored login for {host}"))?;
    let plan_file = site.workspace.plan_file()?;
    site.workspace.apply()?.succeeded()?.says_not(WORD)?;
    ensure!(
        site.expect("web", 1, "v1")? == serving,
        "a new password has started a rollout"
    );
    site.workspace.expect_empty_plan()?;

    agent_pulls_again(&site, &serving[0].name)?;
    let images = site.observer.list("/1.0/images?recursion=1")?;
    let marks = images.iter().map(|image| image["properties"].to_string());
    let agent = &site.observer.workloads("agent")?[0].name;
    let console = format!("/1.0/instances/{agent}/console");
    let (_, log) = site.observer.exchange("GET", &console, &[], &[])?;
    let state = std::fs::read_to_string(site.workspace.folder().join("terraform.tfstate"))?;
    for text in marks.chain([plan_file, state, String::from_utf8(log)?]) {
        ensure!(!text.contains(WORD), "the password is in {text}");
    }

    site.workspace.destroy()?.succeeded()?;
    let store = site
        .observer
        .get(&format!("/1.0/profiles?project={FLEET}&recursion=1"))?;
    ensure!(
        !store.to_string().contains(WORD),
        "the destroy has left the login"
    );
    drop(registry);
    site.lab.down()
}

/// Deletes the pulled image and the workload. To recreate them, the agent must log in with the changed password.
fn agent_pulls_again(site: &Site, workload: &str) -> Result<()> {
    let images = site.observer.list("/1.0/images?recursion=1")?;
    let pulled = images
        .iter()
        .find(|image| image["properties"]["type"] == "oci");
    let fingerprint = pulled.and_then(|image| image["fingerprint"].as_str());
    let path = format!(
        "/1.0/images/{}",
        fingerprint.context("no image was pulled")?
    );
    site.observer.remove(&path)?;
    site.observer.delete(workload)?;
    wait_until(
        "the agent has replaced the workload",
        Duration::from_secs(180),
        || {
            let workloads = site.observer.workloads("web")?;
            Ok(workloads.iter().any(|one| one.is_running()))
        },
    )?;
    site.expect("web", 1, "v1").map(drop)
}
