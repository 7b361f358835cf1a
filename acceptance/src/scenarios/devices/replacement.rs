//! The edge cases of replacing containers.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::json;

use super::fleet::{Fleet, NO_RESYNC, QUICK_RESYNC, container, entry, image, web};
use crate::scenario::Context;

const NEW: [&str; 4] = ["pull", "create", "start", "inspect"];

pub(super) fn a_new_app_starts_and_an_unchanged_one_is_left_alone(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-new", QUICK_RESYNC)?;
    fleet.expect_calls(&NEW)?;
    fleet.publish(web(2, "v1"), &[])?;
    fleet.expect_serving(2, "v1")?;
    fleet.let_snapshots_pass()?;
    fleet.expect_calls(&[])
}

pub(super) fn an_upgrade_stops_before_it_replaces(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-upgrade", NO_RESYNC)?;
    fleet.expect_calls(&NEW)?;
    let mut deaf = web(2, "v2");
    // The first process of a container ignores each signal that it has no handler for. 28 is SIGWINCH.
    deaf["web"]["spec"]["containers"]["web"]["process"] = json!({ "stop_signal": 28 });
    fleet.publish(deaf, &[])?;
    fleet.expect_serving(2, "v2")?;
    fleet.expect_calls(&["pull", "stop", "remove", "create", "start", "inspect"])?;
    let since = Instant::now();
    fleet.publish(web(3, "v3"), &[])?;
    fleet.expect_serving(3, "v3")?;
    ensure!(
        since.elapsed() >= Duration::from_secs(30),
        "the container was killed after {:?}",
        since.elapsed()
    );
    Ok(())
}

pub(super) fn a_failed_preflight_leaves_the_old_version_running(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-preflight", NO_RESYNC)?;
    fleet.expect_calls(&NEW)?;
    fleet.device.shell("nats-server --port 9000 >/dev/null 2>&1 & until ss -ltn | grep -q :9000; do sleep 0.1; done")?;
    let mut second = container("missing", 9000);
    second["mounts"] =
        json!({ "media": { "source": "/nowhere", "path": "/media", "read_only": true } });
    fleet.publish(
        json!({ "web": entry(2, json!({ "web": container("v2", 8080), "worker": second })) }),
        &[],
    )?;
    fleet.wait_for_error(
        "web",
        &[
            "port 9000/tcp is not free",
            "the mount /nowhere",
            "can't pull 10.99.0.254:5000/web:missing",
        ],
    )?;
    let calls = fleet.recorder.take();
    ensure!(
        calls.iter().all(|call| *call == "pull"),
        "the agent has called {calls:?}"
    );
    fleet.expect_answer(8080, "/version", "v1")
}

pub(super) fn a_kill_at_each_point_of_a_replacement_is_repaired(context: &Context) -> Result<()> {
    interrupt_each_point(Fleet::with_web(context, "dev-kill", NO_RESYNC)?, |_| Ok(()))
}

pub(super) fn a_power_loss_at_each_point_of_a_replacement_is_repaired(
    context: &Context,
) -> Result<()> {
    interrupt_each_point(Fleet::with_web(context, "dev-power", NO_RESYNC)?, |fleet| {
        fleet.device.cut_power()?;
        fleet.device.boot()
    })
}

/// Kills the agent before each call of a replacement, which is also after the call before it.
fn interrupt_each_point(mut fleet: Fleet, also: fn(&mut Fleet) -> Result<()>) -> Result<()> {
    for (revision, point) in (2..).zip(["stop", "remove", "create", "copy", "start", "inspect"]) {
        let tag = ["v2", "v1"][usize::from(revision % 2 == 1)];
        let mut apps = web(revision, tag);
        let file = json!({ "source": { "text": point }, "mode": 0o644, "owner": { "uid": 0 } });
        apps["web"]["spec"]["containers"]["web"]["files"] = json!({ "/www/point": file });
        fleet.recorder.hold(point, || fleet.publish(apps, &[]))?;
        fleet.kill_agent()?;
        fleet.recorder.release(false);
        also(&mut fleet)?;
        fleet.start_agent(NO_RESYNC)?;
        fleet.expect_serving(revision, tag)?;
        fleet.expect_answer(8080, "/point", point)?;
        ensure!(
            fleet.containers()? == "web running",
            "before {point}: {}",
            fleet.containers()?
        );
    }
    Ok(())
}

pub(super) fn a_partial_failure_keeps_the_changed_containers(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-partial", NO_RESYNC)?;
    let publish = |revision, program: &str| {
        let mut worker = container("v2", 8081);
        worker["process"] = json!({ "entrypoint": [program] });
        fleet.publish(json!({ "web": entry(revision, json!({ "web": container("v2", 8080), "worker": worker })) }), &[])
    };
    publish(2, "/missing")?;
    fleet.wait_for_error("web", &["can't start container worker", "/missing"])?;
    fleet.expect_answer(8080, "/version", "v2")?;
    let run = || {
        fleet
            .device
            .shell("podman inspect --format '{{.Id}} {{.State.StartedAt}}' --type container web")
    };
    let before = run()?;
    publish(3, "/sbin/init")?;
    fleet.expect_serving(3, "v2")?;
    fleet.expect_answer(8081, "/version", "v2")?;
    ensure!(run()? == before, "the first container was changed again");
    fleet.publish(web(4, "v2"), &[])?;
    fleet.expect_serving(4, "v2")?;
    ensure!(
        fleet.containers()? == "web running",
        "a dropped container stays"
    );
    Ok(())
}

pub(super) fn a_failed_version_is_rolled_back_and_old_images_are_deleted(
    context: &Context,
) -> Result<()> {
    const RETURNED: &str = "has returned to the last healthy version";
    let mut fleet = Fleet::with_web(context, "dev-rollback", QUICK_RESYNC)?;
    let expect_images = |fleet: &Fleet, tags: &str| {
        let list = "podman images --format '{{.Tag}}' | sort | xargs";
        let has_them = |_: &_| fleet.device.shell(list).is_ok_and(|found| found == tags);
        fleet.wait_for(&format!("the images are {tags}"), has_them)
    };
    (fleet.device).shell(&format!(
        "podman pull --quiet --tls-verify=false {}",
        image("v3").replace("http://", "")
    ))?;
    let mut unhealthy = web(2, "v2");
    unhealthy["web"]["spec"]["containers"]["web"]["process"] =
        json!({ "entrypoint": ["busybox", "false"] });
    fleet.publish(unhealthy, &[])?;
    fleet.wait_for_error("web", &[RETURNED, "has exited with code 1"])?;
    fleet.expect_answer(8080, "/version", "v1")?;
    expect_images(&fleet, "v1 v2 v3")?;

    fleet.recorder.take();
    fleet.reboot()?;
    fleet.expect_answer(8080, "/version", "v1")?;
    fleet.let_snapshots_pass()?;
    fleet.wait_for_error("web", &[RETURNED])?;
    fleet.expect_calls(&["start"])?;

    fleet.publish(web(3, "v3"), &[])?;
    fleet.expect_serving(3, "v3")?;
    expect_images(&fleet, "v3")?;
    fleet.publish(web(4, "v1"), &[])?;
    fleet.expect_serving(4, "v1")?;
    fleet.let_snapshots_pass()?;
    expect_images(&fleet, "v1 v3").map(drop)
}

pub(super) fn a_newer_revision_during_a_pass_wins(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-newer", NO_RESYNC)?;
    fleet.expect_calls(&NEW)?;
    let mut statuses = fleet.admin()?;
    statuses.subscribe("$KV.homelab_status.pi")?;
    fleet
        .recorder
        .hold("stop", || fleet.publish(web(2, "v2"), &[]))?;
    let mut reads = fleet.admin()?;
    reads.subscribe("_INBOX.device-pi.>")?;
    reads.request("$JS.API.INFO", "")?;
    fleet.publish(web(3, "v3"), &[])?;
    while reads.receive()?.json()["apps"]["web"]["revision"] != 3 {}
    // The device answers the ping after it has got the document.
    fleet.admin()?.request("homelab.ping.pi", "")?;
    fleet.recorder.release(true);
    fleet.expect_serving(3, "v3")?;
    fleet.expect_calls(&[
        "pull", "stop", "pull", "stop", "remove", "create", "start", "inspect",
    ])?;
    let first = statuses.receive()?.json();
    ensure!(
        first["apps"]["web"]["revision"] == 3,
        "the device has published {first}"
    );
    Ok(())
}
