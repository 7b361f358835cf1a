//! Tests creating a whole cluster from fresh machines in one apply.

use std::fmt::Write as _;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::site::{CLIENT, Site};
use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;

/// HCL with two provider blocks: one without endpoints for networks and machines, and the alias `cluster` for members.
const FLEET: &str = r#"
provider "homelab" {}

provider "homelab" {
  alias     = "cluster"
  endpoints = ENDPOINTS
CLIENT}

resource "homelab_network" "lan" {
  name         = "lan"
  cidr         = "10.99.0.0/24"
  gateway      = "10.99.0.1"
  dns          = ["10.99.0.1"]
  static_range = "10.99.0.11-10.99.0.19"
  claims       = { for name, m in local.machines : name => m.pin }
}

resource "homelab_instance" "node" {
  for_each = local.machines
  name     = each.key
  mac      = each.value.mac
  role     = each.value.role
  os       = "linux"
  network  = homelab_network.lan
  address  = homelab_network.lan.assignments[each.key]
}

resource "homelab_cluster_member" "node" {
  provider       = homelab.cluster
  for_each       = homelab_instance.node
  name           = each.key
  address        = each.value.address
  role           = each.value.role
  failure_domain = "rack-${each.key}"
  on_destroy     = { evacuate = true }
}
"#;

/// An HCL expression for the provider's `endpoints`. It reads the addresses from the `homelab_instance` resources.
pub(super) const FROM_PLAN: &str =
    "[for n in homelab_instance.node : \"https://${n.address}:8443\"]";

/// Provider `endpoints` that depend on no resource, for applies that remove a member. With [`FROM_PLAN`], OpenTofu
/// sometimes reports a dependency cycle: removed member -> provider -> network -> removed member.
const FROM_PINS: &str = "[for m in local.machines : \"https://${m.pin}:8443\"]";

impl Site {
    /// Writes a configuration with these machines. `m1` bootstraps the cluster.
    pub(super) fn declare_fleet(&self, endpoints: &str, names: &[&str]) -> Result<()> {
        let mut machines = String::new();
        for name in names {
            let role = if *name == "m1" { "bootstrap" } else { "join" };
            let address = self.lab.member(name)?.address();
            let _ = writeln!(
                machines,
                "    {name} = {{ mac = \"52:54:00:00:00:{}\", role = \"{role}\", pin = \"{address}\" }}",
                &address[address.len() - 2..]
            );
        }
        let fleet = FLEET
            .replace("ENDPOINTS", endpoints)
            .replace("CLIENT", CLIENT);
        self.workspace.main(&format!(
            "locals {{\n  machines = {{\n{machines}  }}\n}}\n{fleet}"
        ))
    }
}

pub(super) fn one(context: &Context) -> Result<()> {
    let site = Site::fresh(context, "one", &[Incus::V6])?;
    site.declare_fleet(FROM_PLAN, &["m1"])?;
    site.apply_to_members(&["m1"])?;
    // The last member can't leave, so the destroy only removes it from the state.
    site.workspace.destroy()?.succeeded()?.says("last member")?;
    let state = site
        .workspace
        .state_of("homelab_cluster_member.node[\"m1\"]")?;
    ensure!(state.is_none(), "m1 is still in the state: {state:?}");
    site.expect_members(site.lab.first(), &["m1"])?;
    // m1 is still a cluster member, so the next apply adds it to the state again.
    site.workspace.apply_to_empty_plan()?;
    site.down()
}

/// Creates a cluster of three in one apply. Then one member leaves and rejoins.
pub(super) fn three(context: &Context) -> Result<()> {
    let site = Site::fresh(context, "three", &[Incus::V7; 3])?;
    let all = ["m1", "m2", "m3"];
    site.declare_fleet(FROM_PLAN, &all)?;
    site.apply_to_members(&all)?;
    let domain = site.observer().get("/1.0/cluster/members/m3")?["failure_domain"].take();
    ensure!(domain == "rack-m3", "{domain}");

    site.declare_fleet(FROM_PINS, &all[..2])?;
    site.workspace.expect_changes()?.says("two members")?;
    site.apply_to_members(&all[..2])?;
    let left = site.lab.member("m3")?;
    let cluster = left.observer().get("/1.0/cluster")?;
    ensure!(cluster["enabled"] == false, "{cluster:#}");

    // Leaving the cluster cleared the trust store of m3, so add the operator's certificate again.
    left.open_to(&site.operator)?;
    site.declare_fleet(FROM_PINS, &all)?;
    site.apply_to_members(&all)?;
    site.down()
}

/// Creates a cluster of five in one apply, and removes all but one member in one destroy.
pub(super) fn five(context: &Context) -> Result<()> {
    let site = Site::fresh(context, "five", &[Incus::V6; 5])?;
    let all = ["m1", "m2", "m3", "m4", "m5"];
    site.declare_fleet(FROM_PLAN, &all)?;
    site.apply_to_members(&all)?;
    site.workspace.destroy()?.succeeded()?.says("last member")?;
    let mut remaining = Vec::new();
    for member in site.lab.members() {
        // Incus restarts on a member that was removed, so wait until it answers.
        let observer = member.observer();
        let answers = || Ok(observer.get("/1.0/cluster").is_ok());
        wait_until("the daemon responds", Duration::from_secs(90), answers)?;
        if observer.get("/1.0/cluster")?["enabled"] == true {
            remaining.push(member);
        }
    }
    let [last] = remaining.as_slice() else {
        let names: Vec<&str> = remaining.iter().map(|member| member.name()).collect();
        anyhow::bail!("expected one remaining member, found: {names:?}");
    };
    site.expect_members(last, &[last.name()])
        .context("the last member")?;
    site.down()
}
