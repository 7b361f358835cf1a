//! Tests the plans of `homelab_instance`. These scenarios need no lab.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::scenario::{Context, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "adding_a_machine_changes_no_other_machine",
        proves: "A machine accepts a whole network resource, and the plan shows its derived attributes. Respelling a \
                 MAC address is no change. Adding a machine creates only that machine and updates the network.",
        group: "machines",
        needs: &[],
        seconds: 4,
        tier: Tier::Test,
        run: one_more,
    },
    Scenario {
        name: "a_plan_reports_all_errors_of_a_machine",
        proves: "One plan reports every invalid attribute of a machine. Risky settings cause only warnings.",
        group: "machines",
        needs: &[],
        seconds: 2,
        tier: Tier::Test,
        run: faults,
    },
];

const FLEET: &str = r#"
resource "homelab_network" "lan" {
  name         = "lan"
  cidr         = "192.168.1.0/24"
  gateway      = "192.168.1.1"
  dns          = ["192.168.1.1"]
  static_range = "192.168.1.210-192.168.1.239"
  claims       = { for name, _ in local.machines : name => null }
}

resource "homelab_instance" "node" {
  for_each     = local.machines
  name         = each.key
  mac          = each.value
  role         = each.key == "a" ? "bootstrap" : "join"
  network      = homelab_network.lan
  address      = homelab_network.lan.assignments[each.key]
  install_disk = { sort_order = "smallest" }
}
"#;

fn write(workspace: &Workspace, machines: &str) -> Result<()> {
    workspace.main(&format!(
        "locals {{\n  machines = {{ {machines} }}\n}}\n{FLEET}"
    ))
}

/// Returns the address and actions of each change in the last saved plan.
pub(super) fn changes(workspace: &Workspace) -> Result<Vec<String>> {
    let planned = workspace.planned()?;
    let changes = planned["resource_changes"].as_array().context("changes")?;
    let told = |change: &Value| {
        let actions = &change["change"]["actions"];
        let address = change["address"].as_str().unwrap_or_default();
        (actions[0] != "no-op").then(|| format!("{address} {actions}"))
    };
    Ok(changes.iter().filter_map(told).collect())
}

fn one_more(context: &Context) -> Result<()> {
    let workspace = context.workspace("machines")?;
    let three = "a = \"52:54:00:00:00:0a\", b = \"52-54-00-00-00-0B\", c = \"5254.0000.000c\"";
    write(&workspace, three)?;
    workspace.expect_changes()?;
    let machine = workspace.planned_change("homelab_instance.node[\"b\"]")?;
    let after = &machine["after"];
    ensure!(
        after["address"] == "192.168.1.211"
            && after["clusterable"] == true
            && after["hostname"] == "b",
        "{after}"
    );
    workspace.apply_to_empty_plan()?;

    write(
        &workspace,
        &three.replace("52-54-00-00-00-0B", "52:54:00:00:00:0b"),
    )?;
    workspace.expect_empty_plan()?;

    write(&workspace, &format!("{three}, d = \"52:54:00:00:00:0d\""))?;
    workspace.expect_changes()?;
    let expected = [
        "homelab_instance.node[\"d\"] [\"create\"]",
        "homelab_network.lan [\"update\"]",
    ];
    let seen = changes(&workspace)?;
    ensure!(seen == expected, "{seen:#?}");
    workspace.apply()?.succeeded()?;
    workspace.destroy()?.succeeded().map(drop)
}

fn faults(context: &Context) -> Result<()> {
    let workspace = context.workspace("machines-faults")?;
    workspace.main(
        r#"
resource "homelab_instance" "wrong" {
  name         = "wrong"
  mac          = "01:00:5e:00:00:01"
  role         = "leader"
  security     = { tpm = false, secure_boot = false }
  install_disk = { id = "/dev/sda" }
}
"#,
    )?;
    workspace
        .plan_fails_with("mac")?
        .says("leader")?
        .says("neither a TPM nor Secure Boot")?
        .says("/dev/disk/by-id")?;
    let applied = workspace.deploy(
        r#"
resource "homelab_instance" "unwise" {
  name     = "unwise"
  mac      = "52:54:00:00:00:01"
  role     = "join"
  security = { tpm = false }
}
"#,
    )?;
    applied
        .says("Machine unwise has a role and no address")?
        .says("Machine unwise has no TPM")?;
    workspace.expect_empty_plan()?.says_not("Machine unwise")?;
    // An import sets only the name. The next plan fills in the rest with an update, not a replacement.
    workspace.forget("homelab_instance.unwise")?;
    workspace
        .import("homelab_instance.unwise", "unwise")?
        .succeeded()?;
    workspace.expect_changes()?;
    let expected = ["homelab_instance.unwise [\"update\"]"];
    ensure!(
        changes(&workspace)? == expected,
        "{:?}",
        changes(&workspace)?
    );
    workspace.apply_to_empty_plan().map(drop)
}
