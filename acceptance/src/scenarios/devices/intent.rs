//! The edge cases of what the server says, or fails to say.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::apps::VOLUMES;
use super::fleet::{Fleet, NO_RESYNC, QUICK_RESYNC, TIMEOUT, container, entry, web};
use crate::process::wait_until;
use crate::scenario::Context;

impl Fleet {
    fn delete_bucket(&self, name: &str) -> Result<()> {
        let answer = self
            .admin()?
            .request(&format!("$JS.API.STREAM.DELETE.KV_{name}"), "")?
            .json();
        ensure!(answer["success"] == true, "{answer}");
        Ok(())
    }

    /// Creates a bucket that announces no change.
    fn create_bucket(&self, name: &str) -> Result<()> {
        let config = json!({ "name": format!("KV_{name}"), "subjects": [format!("$KV.{name}.>")], "max_msgs_per_subject": 1, "allow_direct": true });
        let answer = self
            .admin()?
            .request(
                &format!("$JS.API.STREAM.CREATE.KV_{name}"),
                &config.to_string(),
            )?
            .json();
        ensure!(answer["error"].is_null(), "{answer}");
        Ok(())
    }

    fn expect_no_apps(&self) -> Result<()> {
        self.wait_for("the device has no apps", |status| {
            status["apps"] == json!({})
        })?;
        ensure!(
            self.containers()?.is_empty(),
            "these stay: {}",
            self.containers()?
        );
        Ok(())
    }

    fn wait_for_problem(&self, part: &str) -> Result<Value> {
        self.wait_for(part, |status| status["problems"].to_string().contains(part))
    }
}

pub(super) fn a_deleted_app_is_removed_at_once(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-delete", NO_RESYNC)?;
    let mut apps = web(2, "v1");
    apps["web"]["spec"]["containers"]["web"]["volumes"] = json!({ "data": "/data" });
    fleet.publish(apps, &[])?;
    fleet.expect_serving(2, "v1")?;
    fleet.recorder.take();
    fleet.publish(json!({}), &["web"])?;
    fleet.expect_no_apps()?;
    fleet.expect_calls(&["stop", "remove"])?;
    let left = fleet
        .device
        .shell(&format!("{VOLUMES}; podman network ls --quiet"))?;
    ensure!(left == "homelab_web_data\npodman", "the device has {left}");
    Ok(())
}

pub(super) fn an_app_deleted_while_offline_is_removed_as_an_orphan(
    context: &Context,
) -> Result<()> {
    let mut fleet = Fleet::with_web(context, "dev-orphan", NO_RESYNC)?;
    fleet.recorder.take();
    fleet.kill_agent()?;
    fleet.publish(json!({}), &[])?;
    fleet.start_agent(NO_RESYNC)?;
    fleet.wait_for_phase("web", 0, "undeclared")?;
    // An event is no snapshot.
    fleet.publish(json!({ "bad name": {} }), &[])?;
    fleet.wait_for_problem("bad name")?;
    fleet.expect_calls(&[])?;
    fleet.kill_agent()?;
    fleet.start_agent(Duration::from_secs(3))?;
    fleet.expect_no_apps()?;
    fleet.expect_calls(&["stop", "remove"])
}

pub(super) fn a_malformed_entry_is_reported_and_changes_nothing(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-malformed", QUICK_RESYNC)?;
    fleet.recorder.take();
    let mut later = web(2, "v2");
    later["web"]["spec"]["containers"]["web"]["privileged"] = true.into();
    for (apps, error) in [
        (later, "unknown field `privileged`"),
        (json!({ "web": "hunter2" }), "a value has the wrong form"),
    ] {
        fleet.publish(apps, &[])?;
        fleet.wait_for_error("web", &[error])?;
        fleet.let_snapshots_pass()?;
    }
    fleet.expect_calls(&[])?;
    fleet.expect_answer(8080, "/version", "v1")?;
    fleet.publish(web(3, "v1"), &[])?;
    fleet.expect_serving(3, "v1")
}

pub(super) fn an_invalid_key_is_reported_and_blocks_nothing(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-key", NO_RESYNC)?;
    let mut apps = web(2, "v2");
    apps["../Other"] = entry(3, json!({ "other": container("v1", 8081) }));
    fleet.publish(apps, &[])?;
    fleet.wait_for_problem("../Other")?;
    fleet.expect_serving(2, "v2")?;
    ensure!(
        fleet.containers()? == "web running",
        "{}",
        fleet.containers()?
    );
    Ok(())
}

pub(super) fn a_failed_or_incomplete_snapshot_removes_nothing(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-snapshot", QUICK_RESYNC)?;
    fleet.recorder.take();
    for document in [
        r#"{"device": "pi", "apps": {"#,
        r#"{"device": "pi"}"#,
        r#"{"device": "shed", "apps": {}, "removed": ["web"]}"#,
    ] {
        fleet.put(document)?;
        fleet.wait_for_problem("malformed")?;
        fleet.let_snapshots_pass()?;
    }
    fleet.delete_bucket("homelab_desired")?;
    fleet.let_snapshots_pass()?;
    fleet.create_bucket("homelab_desired")?;
    fleet.wait_for_problem("no document")?;
    fleet.let_snapshots_pass()?;
    fleet.expect_calls(&[])?;
    fleet.expect_serving(1, "v1")
}

pub(super) fn a_missed_event_is_repaired_by_the_next_snapshot(context: &Context) -> Result<()> {
    let mut fleet = Fleet::with_web(context, "dev-missed", QUICK_RESYNC)?;
    fleet.delete_bucket("homelab_desired")?;
    fleet.create_bucket("homelab_desired")?;
    fleet.publish(web(2, "v2"), &[])?;
    fleet.expect_serving(2, "v2")?;
    fleet.stop_nats();
    fleet.start_nats()?;
    fleet.publish(web(3, "v3"), &[])?;
    fleet.expect_serving(3, "v3")
}

pub(super) fn puts_and_deletes_around_snapshots_end_at_the_newest(context: &Context) -> Result<()> {
    const LAST: u64 = 300;
    let fleet = Fleet::with_web(context, "dev-burst", Duration::from_millis(20))?;
    for revision in 2..=LAST {
        let mut apps = web(revision, "v2");
        apps["web"]["spec"]["containers"]["web"]["environment"] =
            json!({ "REVISION": revision.to_string() });
        if revision % 7 == 0 {
            fleet.publish(json!({}), &["web"])?
        } else {
            fleet.publish(apps, &[])?
        }
    }
    fleet.expect_serving(LAST, "v2")?;
    fleet.recorder.take();
    fleet.let_snapshots_pass()?;
    fleet.expect_calls(&[])?;
    let seen = fleet
        .device
        .shell("podman exec web sh -c 'echo $REVISION'")?;
    ensure!(
        seen == LAST.to_string(),
        "the container has revision {seen}"
    );
    Ok(())
}

pub(super) fn a_failed_status_write_or_deletion_is_retried(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-status", NO_RESYNC)?;
    fleet.delete_bucket("homelab_status")?;
    fleet.publish(
        json!({ "next": entry(2, json!({ "next": container("v2", 8081) })) }),
        &["web"],
    )?;
    let has_failed = || {
        Ok(fleet
            .agent_log()
            .contains("nothing on the NATS server answers at $KV.homelab_status.pi"))
    };
    wait_until("a write has failed", TIMEOUT, has_failed)?;
    fleet.create_bucket("homelab_status")?;
    let status = fleet.wait_for_phase("next", 2, "serving")?;
    ensure!(
        status["apps"]["web"].is_null(),
        "the removed app is still listed: {status}"
    );
    Ok(())
}
