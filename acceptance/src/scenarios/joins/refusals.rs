//! Tests that unsuitable machines are refused with a clear error and without any change.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::site::{MemberConfig, Site, resource, tokens};
use crate::lab::{Incus, Member};
use crate::process::wait_until;
use crate::scenario::Context;

/// An environment variable that makes Incus report more API extensions, so that it looks like a newer release.
const BUMP: &str = "INCUS_ARTIFICIALLY_BUMP_API_EXTENSIONS";

/// Returns a snapshot of everything that a join changes on the machine and in the cluster.
fn snapshot(site: &Site, machine: &Member) -> Result<Value> {
    let (observer, cluster) = (machine.observer(), site.observer());
    let part = |path: &str| observer.get(path);
    let mut members = cluster.get("/1.0/cluster/members?recursion=1")?;
    for member in members.as_array_mut().into_iter().flatten() {
        // These fields change on their own.
        member["roles"] = Value::Null;
        member["message"] = Value::Null;
    }
    // Incus lists certificates in any order.
    let mut trusted = cluster.list("/1.0/certificates")?;
    trusted.sort_by_key(Value::to_string);
    Ok(json!({
        "config": part("/1.0")?["config"],
        "cluster": part("/1.0/cluster")?,
        "certificates": part("/1.0/certificates?recursion=1")?,
        "pools": observer.list("/1.0/storage-pools?recursion=1")?,
        "members": members,
        "trusted": trusted,
        "tokens": tokens(&cluster)?,
    }))
}

impl Site {
    /// Checks that applying `member` fails with all of `words` in the output, and changes nothing.
    fn refuses(&self, member: MemberConfig, machine: &str, words: &[&str]) -> Result<()> {
        let machine = self.lab.member(machine)?;
        let before = snapshot(self, machine)?;
        self.declare(&["m1"], &[member])?;
        self.workspace.apply()?.failed()?.says_all(words)?;
        let after = snapshot(self, machine)?;
        ensure!(
            before == after,
            "the refused apply changed the machine or the cluster: {before:#}\n{after:#}"
        );
        let state = self.workspace.state()?;
        let resources = &state["values"]["root_module"]["resources"];
        ensure!(resources.is_null(), "the state has {resources:#}");
        Ok(())
    }
}

pub(super) fn all(context: &Context) -> Result<()> {
    let releases = [Incus::V6, Incus::V6, Incus::V6, Incus::V7, Incus::V6];
    let site = Site::clustered(context, "refused", &releases, 2)?;
    let fresh = site.lab.member("m3")?;

    site.refuses(
        MemberConfig::join("m4"),
        "m4",
        &["its own major version", "7.0"],
    )?;
    site.refuses(
        MemberConfig::join("m2").at("m3"),
        "m3",
        &[
            "name is taken",
            "a member of this name at 10.99.0.12:8443",
            "the machine at 10.99.0.13:8443 is another one",
        ],
    )?;
    let pinned = format!("server_fingerprint = \"{}\"", "0".repeat(64));
    site.refuses(
        MemberConfig::join("m3").with(&pinned),
        "m3",
        &[
            "it is another machine, or it was reinstalled",
            "server_fingerprint",
        ],
    )?;

    let pool = json!({ "name": "mine", "driver": "dir" });
    let observer = fresh.observer();
    observer.post("/1.0/storage-pools", &pool)?;
    let volume = json!({ "name": "precious", "type": "custom", "content_type": "filesystem" });
    observer.post("/1.0/storage-pools/mine/volumes/custom", &volume)?;
    site.refuses(
        MemberConfig::join("m3"),
        "m3",
        &["is not empty", "mine/precious", "storage pool mine"],
    )?;
    observer.remove("/1.0/storage-pools/mine/volumes/custom/precious")?;
    observer.remove("/1.0/storage-pools/mine")?;

    elsewhere(&site)?;
    unreachable(&site, fresh)?;

    // With the correct fingerprint, the machine joins, even with the role of the first member.
    fresh.start()?;
    let seen = fresh.observer().server_info("certificate_fingerprint")?;
    let pinned = format!("server_fingerprint = \"{seen}\"");
    site.declare(&["m1"], &[MemberConfig::first("m3").with(&pinned)])?;
    site.apply_to_members(&["m1", "m2", "m3"])?;

    // Reinstall m3 without removing it from the cluster. Its name is then taken, so a new join must fail.
    site.workspace.forget(&resource("m3"))?;
    site.reinstall(fresh)?;
    fresh.wait_listed(&site.observer(), "Offline")?;
    site.refuses(
        MemberConfig::join("m3"),
        "m3",
        &["has a member of this name already", "reinstalled"],
    )?;
    site.down()
}

/// Checks that a join fails if the machine already belongs to another cluster.
fn elsewhere(site: &Site) -> Result<()> {
    let machine = site.lab.member("m5")?;
    let enable = json!({ "server_name": "other", "enabled": true });
    machine
        .observer()
        .request_and_wait("PUT", "/1.0/cluster", Some(&enable))?;
    site.refuses(
        MemberConfig::first("m5"),
        "m5",
        &["There is a cluster already"],
    )?;
    site.refuses(
        MemberConfig::join("m5"),
        "m5",
        &["already a member of another cluster", "\"other\""],
    )
}

/// Checks that joining an unreachable machine fails when `timeouts.create` expires. The error must name the machine and
/// the timeout.
fn unreachable(site: &Site, machine: &Member) -> Result<()> {
    machine.kill_daemon()?;
    let member = MemberConfig::join("m3").with("timeouts = { create = \"5s\" }");
    site.declare(&["m1"], &[member])?;
    let since = Instant::now();
    site.workspace
        .apply_fails_with("does not answer")?
        .says("5s")?
        .says("m3")?;
    let took = since.elapsed();
    ensure!(
        took < Duration::from_secs(20),
        "an apply with a timeout of 5s took {took:?}"
    );
    Ok(())
}

/// Checks that a join waits until the machine runs the same Incus version as the cluster.
pub(super) fn waits_for_the_version(context: &Context) -> Result<()> {
    let site = Site::clustered(context, "bumped", &[Incus::V6; 2], 1)?;
    let joiner = site.lab.member("m2")?;
    joiner.kill_daemon()?;
    joiner.set_env(BUMP, Some("1"));
    joiner.start()?;
    let impatient = MemberConfig::join("m2").with("timeouts = { create = \"8s\" }");
    site.declare(&["m1"], &[impatient])?;
    let refused = site.workspace.apply()?.failed()?;
    // Look for "version" only in the error message, because the plan that OpenTofu prints has that word too.
    ensure!(
        refused.error().contains("version"),
        "{}",
        refused.describe()
    );

    site.declare(&["m1"], &[MemberConfig::join("m2")])?;

    let mut apply = site.workspace.start_apply()?;
    let since = Instant::now();
    wait_until(
        "the apply has waited for six seconds",
        Duration::from_secs(90),
        || {
            ensure!(
                !apply.has_ended()?,
                "the apply ended instead of waiting: {}",
                apply.printed()
            );
            Ok(since.elapsed() > Duration::from_secs(6))
        },
    )?;
    joiner.kill_daemon()?;
    joiner.set_env(BUMP, None);
    joiner.start()?;
    apply.wait()?.succeeded()?;
    site.expect_members(site.lab.first(), &["m1", "m2"])?;
    site.workspace.expect_empty_plan()?;
    site.down()
}
