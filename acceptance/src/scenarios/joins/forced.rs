//! Tests the forced removal of a member that is disconnected but still running.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;

use super::site::{MemberConfig, Site};
use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;

pub(super) fn not_told(context: &Context) -> Result<()> {
    let site = Site::clustered(context, "not-told", &[Incus::V6; 3], 3)?;
    let declare = |third: &[MemberConfig]| {
        let others = [MemberConfig::first("m1"), MemberConfig::join("m2")];
        site.declare(&["m1", "m2"], &[&others, third].concat())
    };
    let third = || MemberConfig::join("m3").with("on_destroy = { force = true }");
    declare(&[third()])?;
    site.workspace.apply()?.succeeded()?;

    let member = site.lab.member("m3")?;
    site.lab.cut(member)?;
    member.wait_listed(&site.observer(), "Offline")?;
    declare(&[])?;
    site.workspace
        .apply_succeeds_with("Warning: Member m3 was removed, but may still run as a member")?
        .says("it can read and write the cluster's database")?
        .says("Switch it off, and reset or reinstall it")?;
    site.expect_members(site.lab.first(), &["m1", "m2"])?;
    site.workspace.expect_empty_plan()?;

    // As the forced removal warned, the removed machine still acts as a member once it is reconnected.
    site.lab.reconnect(member)?;
    let observer = member.observer();
    let cluster = observer.get("/1.0/cluster")?;
    ensure!(cluster["enabled"] == true, "{cluster:#}");
    let profile = json!({ "name": "from-outside" });
    wait_until(
        "the removed member writes to the cluster's database",
        Duration::from_secs(60),
        || {
            let written = observer.request("POST", "/1.0/profiles", Some(&profile));
            Ok(written.is_ok())
        },
    )?;
    let profiles = site.observer().profile_names("default")?;
    ensure!(
        profiles.contains(&"from-outside".to_owned()),
        "{profiles:?}"
    );

    // An apply that tries to join the removed machine again must fail.
    declare(&[third()])?;
    site.workspace
        .apply_fails_with("behaves like a member of this cluster")?
        .says("Switch it off and reset it")?;
    site.expect_members(site.lab.first(), &["m1", "m2"])?;

    // After a reinstall, the removed machine can join again.
    site.reinstall(member)?;
    site.apply_to_members(&["m1", "m2", "m3"])?;
    site.down()
}
