//! Tests that a plan shows a member's missing or changed settings, and that the next apply repairs them.

use anyhow::{Result, bail, ensure};
use serde_json::{Value, json};

use super::site::{MemberConfig, Site, expect_daemon_volumes, metrics, resource};
use crate::lab::Incus;
use crate::pair::ClientCertificate;
use crate::scenario::Context;

/// The storage attribute of both members.
const POOL: &str = "storage = { pool = \"local\", driver = \"dir\" }";

pub(super) fn restored(context: &Context) -> Result<()> {
    let site = Site::fresh(context, "parity", &[Incus::V7; 2])?;
    site.workspace
        .write("metrics.crt", &ClientCertificate::new(2200)?.certificate)?;
    let second = MemberConfig::join("m2")
        .with(POOL)
        .with("metrics_certificate = file(\"metrics.crt\")")
        .with("groups = [\"default\", \"fast\"]")
        .with("failure_domain = \"rack-2\"")
        .with("config = { \"user.rack\" = \"2\" }");
    site.declare(
        &["m1", "m2"],
        &[MemberConfig::first("m1").with(POOL), second],
    )?;
    site.apply_to_members(&["m1", "m2"])?;
    expect_whole(&site)?;

    let observer = site.observer();
    let unset = json!({ "config": { "storage.backups_volume": "", "storage.images_volume": "" } });
    observer.request("PATCH", "/1.0?target=m2", Some(&unset))?;
    let volume = "/1.0/storage-pools/local/volumes/custom/backups?target=m2";
    observer.remove(volume)?;
    let metrics = only_metrics(&site)?;
    observer.remove(&format!("/1.0/certificates/{metrics}"))?;
    site.workspace.expect_changes()?;
    let missing = site.workspace.planned_change(&resource("m2"))?["before"]["missing"].to_string();
    for part in ["backups", "storage.images_volume", "metrics"] {
        ensure!(missing.contains(part), "{part} is not among {missing}");
    }
    site.workspace.apply()?.succeeded()?;
    expect_whole(&site)?;
    site.workspace.expect_empty_plan()?;

    drifts(&site)?;
    a_replaced_metrics_certificate_is_revoked(&site)?;
    site.down()
}

fn a_replaced_metrics_certificate_is_revoked(site: &Site) -> Result<()> {
    let old = only_metrics(site)?;
    site.workspace
        .write("metrics.crt", &ClientCertificate::new(2200)?.certificate)?;
    site.workspace.apply_to_empty_plan()?;
    ensure!(
        only_metrics(site)? != old,
        "Incus trusts the old certificate"
    );
    Ok(())
}

fn only_metrics(site: &Site) -> Result<String> {
    let found = metrics(&site.observer())?;
    let [only] = found.as_slice() else {
        bail!("trusted for metrics: {found:?}");
    };
    Ok(only.clone())
}

/// Checks that the members have all declared volumes, certificates and settings.
fn expect_whole(site: &Site) -> Result<()> {
    let observer = site.observer();
    only_metrics(site)?;
    let mut members = site.lab.members().iter();
    members.try_for_each(|member| expect_daemon_volumes(&observer, member))?;
    expect_settings(&member(site)?)
}

fn member(site: &Site) -> Result<Value> {
    site.observer().get("/1.0/cluster/members/m2")
}

fn expect_settings(member: &Value) -> Result<()> {
    let groups = &member["groups"];
    let has = |group: &str| {
        groups
            .as_array()
            .is_some_and(|groups| groups.contains(&json!(group)))
    };
    ensure!(has("default") && has("fast"), "{groups}");
    ensure!(
        member["failure_domain"] == "rack-2" && member["config"]["user.rack"] == "2",
        "{member:#}"
    );
    Ok(())
}

/// Checks that an apply reverts manual changes to declared settings, and keeps undeclared ones.
fn drifts(site: &Site) -> Result<()> {
    let mut changed = member(site)?;
    changed["failure_domain"] = json!("cellar");
    changed["groups"] = json!(["default"]);
    changed["config"] = json!({ "user.rack": "3", "user.other": "kept" });
    site.observer()
        .request("PUT", "/1.0/cluster/members/m2", Some(&changed))?;
    let plan = site.workspace.expect_changes()?;
    plan.says("cellar")?.says("fast")?.says("user.rack")?;
    site.workspace.apply()?.succeeded()?;
    let member = member(site)?;
    expect_settings(&member)?;
    ensure!(member["config"]["user.other"] == "kept", "{member:#}");
    site.workspace.expect_empty_plan().map(drop)
}
