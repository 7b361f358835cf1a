//! Tests that `homelab_network` assigns final, stable addresses at plan time. These scenarios need no lab.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::scenario::{Context, Need, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_plan_shows_final_addresses",
        proves: "The plan shows every address, the apply keeps them, and a second plan is empty.",
        group: "network",
        needs: &[],
        seconds: 2,
        tier: Tier::Test,
        run: plan_shows_final_addresses,
    },
    Scenario {
        name: "adding_and_removing_machines_moves_nobody",
        proves: "A machine keeps its address when others are added or removed, even if their names sort before its \
                 own.",
        group: "network",
        needs: &[],
        seconds: 4,
        tier: Tier::Test,
        run: adding_and_removing_moves_nobody,
    },
    Scenario {
        name: "an_overlay_keeps_its_hub_and_broadcast_free",
        proves: "An overlay assigns every address except the hub's and the last usable one.",
        group: "network",
        needs: &[],
        seconds: 2,
        tier: Tier::Test,
        run: overlay,
    },
    Scenario {
        name: "importing_a_network_is_refused_with_advice",
        proves: "Importing a network is refused, and the error suggests pinning the addresses in `claims`.",
        group: "network",
        needs: &[],
        seconds: 1,
        tier: Tier::Test,
        run: import_is_refused,
    },
    Scenario {
        name: "a_pin_that_another_machine_holds_is_refused",
        proves: "Pinning an address that another machine holds fails the plan, and the error names that machine.",
        group: "network",
        needs: &[],
        seconds: 2,
        tier: Tier::Test,
        run: pin_of_a_holder,
    },
    Scenario {
        name: "terraform_plans_the_same_addresses",
        proves: "Terraform loads the provider and plans the same addresses as OpenTofu.",
        group: "network",
        needs: &[Need::Terraform],
        seconds: 3,
        tier: Tier::Test,
        run: terraform,
    },
];

fn lan(claims: &str) -> String {
    format!(
        r#"
resource "homelab_network" "lan" {{
  name         = "lan"
  cidr         = "10.20.0.0/24"
  gateway      = "10.20.0.1"
  dns          = ["10.20.0.1"]
  static_range = "10.20.0.10-10.20.0.13"
  claims       = {claims}
}}
output "addresses" {{ value = homelab_network.lan.assignments }}
"#
    )
}

fn expect_assignments(workspace: &Workspace, expected: &Value) -> Result<()> {
    let found = workspace.attributes("homelab_network.lan")?["assignments"].take();
    ensure!(found == *expected, "the state has {found}, not {expected}");
    Ok(())
}

fn plan_shows_final_addresses(context: &Context) -> Result<()> {
    let workspace = context.workspace("network-plan")?;
    workspace.main(&lan(r#"{ c = null, a = null, b = "10.20.0.10" }"#))?;
    workspace.expect_changes()?;
    let planned = workspace.planned_change("homelab_network.lan")?["after"].take();
    let addresses = json!({ "a": "10.20.0.11", "b": "10.20.0.10", "c": "10.20.0.12" });
    ensure!(planned["assignments"] == addresses, "planned: {planned}");
    ensure!(
        planned["free"] == 1 && planned["prefix_length"] == 24,
        "planned: {planned}"
    );
    workspace.apply()?.succeeded()?;
    expect_assignments(&workspace, &addresses)?;
    workspace.expect_empty_plan().map(drop)
}

fn adding_and_removing_moves_nobody(context: &Context) -> Result<()> {
    let workspace = context.workspace("network-stability")?;
    for (claims, addresses) in [
        (
            "{ b = null, d = null }",
            json!({ "b": "10.20.0.10", "d": "10.20.0.11" }),
        ),
        (
            "{ a = null, b = null, d = null }",
            json!({ "a": "10.20.0.12", "b": "10.20.0.10", "d": "10.20.0.11" }),
        ),
        (
            "{ a = null, d = null }",
            json!({ "a": "10.20.0.12", "d": "10.20.0.11" }),
        ),
        (
            "{ a = null, c = null, d = null }",
            json!({ "a": "10.20.0.12", "c": "10.20.0.10", "d": "10.20.0.11" }),
        ),
        (
            "{ a = null, c = null, d = \"10.20.0.11\" }",
            json!({ "a": "10.20.0.12", "c": "10.20.0.10", "d": "10.20.0.11" }),
        ),
    ] {
        workspace.deploy(&lan(claims))?;
        expect_assignments(&workspace, &addresses).context(claims)?;
        workspace.expect_empty_plan()?;
    }
    Ok(())
}

fn overlay(context: &Context) -> Result<()> {
    let workspace = context.workspace("network-overlay")?;
    workspace.deploy(
        r#"
resource "homelab_network" "lan" {
  name   = "wg"
  kind   = "overlay"
  cidr   = "10.10.0.0/29"
  claims = { a = null, b = null, c = null, d = null }
}
"#,
    )?;
    let addresses =
        json!({ "a": "10.10.0.2", "b": "10.10.0.3", "c": "10.10.0.4", "d": "10.10.0.5" });
    expect_assignments(&workspace, &addresses)?;
    ensure!(
        workspace.attributes("homelab_network.lan")?["free"] == 0,
        "the full overlay should have no free address"
    );
    workspace.expect_empty_plan().map(drop)
}

fn import_is_refused(context: &Context) -> Result<()> {
    let workspace = context.workspace("network-import")?;
    workspace.main(&lan("{}"))?;
    workspace
        .import("homelab_network.lan", "lan")?
        .failed()?
        .says("claims")
        .map(drop)
}

fn pin_of_a_holder(context: &Context) -> Result<()> {
    let workspace = context.workspace("network-holder")?;
    workspace.deploy(&lan("{ holder = null }"))?;
    workspace.main(&lan(r#"{ holder = null, late = "10.20.0.10" }"#))?;
    workspace.plan_fails_with("holder")?.says("10.20.0.10")?;
    // Remove the conflicting claim `late`. The failed plan above must not block the destroy.
    workspace.main(&lan("{ holder = null }"))?;
    workspace.destroy_after_empty_plan()
}

fn terraform(context: &Context) -> Result<()> {
    let programs = context.with_terraform()?;
    let workspace = Workspace::new(&programs, "terraform")?;
    workspace.main(&lan(r#"{ b = null, a = null }"#))?;
    workspace.expect_changes()?;
    let planned = workspace.planned_change("homelab_network.lan")?["after"].take();
    ensure!(
        planned["assignments"] == json!({ "a": "10.20.0.10", "b": "10.20.0.11" }),
        "planned: {planned}"
    );
    workspace.apply_to_empty_plan()?;
    workspace.destroy()?.succeeded().map(drop)
}
