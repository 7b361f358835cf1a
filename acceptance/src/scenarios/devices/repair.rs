//! The edge cases of containers that fail, vanish or belong to others.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::fleet::{Fleet, NO_RESYNC, QUICK_RESYNC, TIMEOUT, container, entry, image, web};
use crate::process::{self, run, tool, wait_until};
use crate::scenario::Context;

pub(super) fn an_exited_container_is_reported_with_its_exit_details(
    context: &Context,
) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-exit", QUICK_RESYNC)?;
    let mut crashing = container("v1", 8080);
    crashing["process"] =
        json!({ "entrypoint": ["sh", "-c", "sleep 1; echo no login with $TOKEN; exit 7"] });
    crashing["secrets"] = json!({ "TOKEN": "hunter2" });
    crashing["health"]["min_healthy_time"] = 30_000.into();
    fleet.publish(json!({ "web": entry(2, json!({ "web": crashing })) }), &[])?;
    let status = fleet.wait_for_error(
        "web",
        &[
            "exited with code 7 (restarts by Podman: 3)",
            "no login with (secret)",
        ],
    )?;
    ensure!(
        !format!("{status}{}", fleet.agent_log()).contains("hunter2"),
        "a secret has leaked: {status}"
    );
    Ok(())
}

pub(super) fn a_container_that_is_stopped_or_deleted_by_hand_comes_back(
    context: &Context,
) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-by-hand", QUICK_RESYNC)?;
    fleet.recorder.take();
    fleet.device.shell("podman stop web")?;
    fleet.expect_serving(1, "v1")?;
    fleet.expect_calls(&["start"])?;
    fleet.device.shell("podman rm --force web")?;
    fleet.expect_serving(1, "v1")?;
    ensure!(
        fleet.recorder.take().contains(&"create"),
        "the container was not created again"
    );
    Ok(())
}

pub(super) fn a_container_that_cannot_start_again_is_reported(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-no-start", QUICK_RESYNC)?;
    fleet.device.shell("mkdir /run/disk")?;
    let mut mounting = container("v2", 8080);
    mounting["mounts"] =
        json!({ "disk": { "source": "/run/disk", "path": "/disk", "read_only": true } });
    fleet.publish(json!({ "web": entry(2, json!({ "web": mounting })) }), &[])?;
    fleet.expect_serving(2, "v2")?;
    fleet
        .device
        .shell("mv /run/disk /run/away; podman stop web")?;
    fleet.wait_for_error("web", &["Podman can't start container web", "/run/disk"])?;
    fleet.device.shell("mv /run/away /run/disk")?;
    fleet.expect_serving(2, "v2")
}

pub(super) fn a_restart_of_the_agent_or_the_device_keeps_the_apps(context: &Context) -> Result<()> {
    let mut fleet = Fleet::with_web(context, "dev-reboot", NO_RESYNC)?;
    fleet.recorder.take();
    fleet.kill_agent()?;
    fleet.publish(web(2, "v1"), &[])?;
    fleet.start_agent(NO_RESYNC)?;
    fleet.expect_serving(2, "v1")?;
    fleet.expect_calls(&[])?;

    fleet.stop_nats();
    fleet.kill_agent()?;
    fleet.device.cut_power()?;
    fleet.device.boot()?;
    fleet.start_agent(QUICK_RESYNC)?;
    fleet.expect_answer(8080, "/version", "v1")?;
    fleet.start_nats()?;
    fleet.publish(web(3, "v1"), &[])?;
    fleet.expect_serving(3, "v1")?;
    fleet.expect_calls(&["start"])
}

pub(super) fn two_apps_with_the_same_name_or_port_fail_alone(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-twice", NO_RESYNC)?;
    let mut apps = web(1, "v1");
    apps["name"] = entry(2, json!({ "web": container("v2", 8081) }));
    apps["port"] = entry(3, json!({ "port": container("v2", 8080) }));
    apps["other"] = entry(4, json!({ "other": container("v3", 8082) }));
    fleet.publish(apps, &[])?;
    fleet.wait_for_error("name", &["app web also declares the container name web"])?;
    fleet.wait_for_error("port", &["app web also declares port 8080/tcp"])?;
    fleet.wait_for_error("web", &["app name also declares", "app port also declares"])?;
    fleet.expect_answer(8082, "/version", "v3")?;
    fleet.expect_answer(8080, "/version", "v1")
}

pub(super) fn a_container_of_another_owner_is_never_touched(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-foreign", NO_RESYNC)?;
    fleet.recorder.take();
    fleet.device.shell(&format!(
        "podman run --detach --name mine {}",
        image("v1").trim_start_matches("http://")
    ))?;
    let apps = json!({ "a": entry(2, json!({ "mine": container("v2", 8081) })), "b": entry(3, json!({ "web": container("v2", 8080) })) });
    fleet.publish(apps.clone(), &[])?;
    fleet.wait_for_error(
        "a",
        &["container mine has the container name mine, and homelab has not created it"],
    )?;
    fleet.wait_for_error("b", &["container web of app web has port 8080/tcp"])?;
    fleet.expect_calls(&[])?;
    // The removal of the old app frees the name for the new one.
    fleet.publish(apps, &["web"])?;
    fleet.wait_for_phase("b", 3, "serving")?;
    fleet.expect_calls(&["stop", "remove", "pull", "create", "start", "inspect"])?;
    ensure!(
        fleet.containers()? == "mine running,web running",
        "{}",
        fleet.containers()?
    );
    Ok(())
}

pub(super) fn an_unavailable_podman_is_reported_and_retried(context: &Context) -> Result<()> {
    let mut fleet = Fleet::with_web(context, "dev-podman", NO_RESYNC)?;
    fleet.device.stop_podman()?;
    fleet.publish(web(2, "v2"), &[])?;
    fleet.wait_for_error("web", &["Podman can't list the containers"])?;
    fleet.device.start_podman()?;
    fleet.expect_serving(2, "v2")
}

pub(super) fn only_one_agent_manages_a_device(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-one", NO_RESYNC)?;
    let status = fleet.spawn_agent(&fleet.device, json!({}))?.wait()?;
    ensure!(
        status.code() == Some(1)
            && fleet
                .agent_log()
                .contains("another homelab-device is running"),
        "{}",
        fleet.agent_log()
    );

    let clone = fleet.lab.device(1)?;
    let mut second = fleet.spawn_agent(
        &clone,
        json!({ "podman_socket": clone.socket(), "resync_interval": 1000 }),
    )?;
    std::thread::spawn(move || second.wait());
    let log = || fs::read_to_string(clone.folder().with_extension("agent"));
    wait_until("the clone notices the first agent", TIMEOUT, || {
        Ok(log()?.contains("another agent manages device pi"))
    })?;
    ensure!(
        clone.shell("podman ps --all --quiet")?.is_empty(),
        "the clone runs the app too"
    );
    fleet.wait_for("the status names the clone", |status| {
        status["has_rival"] == true
    })?;
    fleet
        .shell("homelabctl device status")?
        .says("Two machines use the name of device pi")?;

    let signal = |name| run(&mut tool("kill", &[name, &fleet.agent_pid()?.to_string()]));
    // nsenter stops when its child does.
    let outside = process::parent(fleet.agent_pid()?).context("the agent has no parent")?;
    signal("-STOP")?;
    wait_until("the clone takes over", TIMEOUT, || {
        Ok(!clone.shell("podman ps --quiet")?.is_empty())
    })?;
    run(&mut tool("kill", &["-CONT", &outside.to_string()]))?;
    signal("-CONT")?;
    wait_until("the clone gives way", TIMEOUT, || {
        Ok(log()?.matches("another agent manages").count() == 2)
    })?;
    fleet.publish(web(2, "v2"), &[])?;
    fleet.expect_serving(2, "v2")?;
    ensure!(
        !clone.shell("podman images")?.contains("v2"),
        "the clone has taken the change too"
    );
    Ok(())
}

pub(super) fn a_health_check_that_hangs_leaves_no_processes(context: &Context) -> Result<()> {
    let fleet = Fleet::with_web(context, "dev-hang", QUICK_RESYNC)?;
    let mut apps = web(2, "v1");
    let check = json!({ "exec": { "command": ["sh", "-c", "echo >>/checks; exec sleep 9999"], "timeout": 1000 } });
    apps["web"]["spec"]["containers"]["web"]["health"]["check"] = check;
    fleet.publish(apps, &[])?;
    let count = |command: &str| {
        anyhow::Ok(
            fleet
                .device
                .shell(&format!("podman exec web {command} | wc -l"))?
                .parse::<u32>()?,
        )
    };
    wait_until("four checks have run", TIMEOUT, || {
        Ok(count("cat /checks")? >= 4)
    })?;
    let left = count("busybox ps | grep 'sleep 9999'")?;
    ensure!(left <= 1, "{left} checks still run");
    Ok(())
}
