//! Tests the attributes that a configuration may leave out.

use anyhow::{Result, ensure};

use crate::lab::VERSION_1;
use crate::scenario::{Context, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "only_a_written_version_replaces_a_secret",
    proves: "Without `type` and `secrets_wo_version` an app applies and imports, and deleting those lines keeps the plan \
                 empty. The plan names the secrets that differ, without their values.",
    group: "defaults",
    needs: &[],
    seconds: 15,
    tier: Tier::Test,
    run,
}];

fn app(secrets: &str, more: &str) -> String {
    format!(
        r#"resource "homelab_app" "short" {{
  name       = "short"
  image      = {{ alias = "{VERSION_1}" }}
  health     = {{ min_healthy_time = "0s", healthy_deadline = "1d" }}
  timeouts   = {{ create = "2d" }}
  secrets_wo = local.secrets
  {more}
}}
locals {{ secrets = {{ SAME = "unchanged", {secrets} }} }}
"#
    )
}

fn run(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let workspace = context.workspace_on(&lab, "defaults", "validate-defaults")?;
    let expect_token = |instance: &str, token: &str| {
        let config = lab.observer().instance(instance)?["config"].take();
        ensure!(config["environment.TOKEN"] == token, "{config}");
        Ok(())
    };
    let (old, new) = (
        r#"TOKEN = "old-value", GONE = "x""#,
        r#"TOKEN = "new-value", NEW = "y""#,
    );
    workspace.main(&app(old, ""))?;
    workspace
        .validate()?
        .failed()?
        .says("Only an app in a stack may leave it out")?;
    workspace.deploy(&app(old, "replicas = 1"))?;
    workspace.forget("homelab_app.short")?.succeeded()?;
    workspace
        .import("homelab_app.short", "short")?
        .succeeded()?;
    workspace.expect_empty_plan()?.says_not("other secrets")?;

    workspace.main(&app(new, "replicas = 1\ntype = \"generic-exclusive\""))?;
    workspace
        .expect_empty_plan()?
        .says_all(&["configuration: GONE, NEW, TOKEN", "secrets_wo_version = 1"])?
        .says_not("-value")?;
    expect_token("short-g0", "old-value")?;
    workspace
        .deploy(&app(new, "replicas = 1\nsecrets_wo_version = 1"))?
        .says_not("other secrets")?;
    expect_token("short-g1", "new-value")?;

    workspace.main(&app(old, "replicas = 1"))?;
    workspace
        .expect_empty_plan()?
        .says("secrets_wo_version = 2")?;
    workspace
        .deploy(&app(
            r#"TOKEN = "typo""#,
            "replicas = 1\nworkload = { environment = { A = 1 } }",
        ))?
        .says("other secrets")?;
    expect_token("short-g2", "new-value")?;
    workspace.destroy_after_empty_plan()
}
