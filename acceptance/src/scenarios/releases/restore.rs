//! Restores the objects of a release fixture into a fresh cluster.

use std::{fs, thread};

use anyhow::{Result, anyhow, ensure};
use serde_json::{Value, json};

use super::super::agent::site::AGENT_TIMEOUT;
use super::Release;
use crate::lab::{self, Lab, NETWORK, POOL};
use crate::observer::Observer;
use crate::process::wait_until;
use crate::scenario::Context;

/// Recreates the Incus objects in the fixture of an earlier homelab release. Returns the running workloads of its apps.
pub(super) fn restore(context: &Context, lab: &Lab, release: &Release) -> Result<Vec<String>> {
    let observer = &lab.observer();
    if !release.has_oci_images() {
        lab::give_image(observer, release.image, &release.path("image.tar.xz"))?;
    }
    let kept = objects(release)?;
    let list = |kind: &str| kept[kind].as_array().cloned().unwrap_or_default();
    for group in list("groups").iter().filter(|group| *group != "default") {
        let group = json!({ "name": group });
        observer.post("/1.0/cluster/groups", &group)?;
    }
    for member in list("members") {
        let path = format!("/1.0/cluster/members/{}", text(&member["server_name"]));
        let mut wanted = observer.get(&path)?;
        for part in ["config", "groups", "failure_domain"] {
            wanted[part] = member[part].clone();
        }
        observer.request_and_wait("PUT", &path, Some(&wanted))?;
    }
    for network in list("networks") {
        for member in list("members") {
            let path = format!("/1.0/networks?target={}", text(&member["server_name"]));
            observer.post(
                &path,
                &json!({ "name": network["name"], "type": network["type"], "config": network["member_config"] }),
            )?;
        }
        observer.post("/1.0/networks", &network)?;
    }
    for certificate in list("certificates") {
        observer.post("/1.0/certificates", &certificate)?;
    }
    for image in list("images") {
        observer.post("/1.0/images", &image)?;
    }
    observer.post("/1.0/projects", &kept["project"])?;
    let profiles = format!("/1.0/profiles?project={}", text(&kept["project"]["name"]));
    for profile in list("profiles") {
        observer.post(&profiles, &profile)?;
    }
    for volume in list("volumes") {
        let member = text(&volume["location"]);
        let path = format!("/1.0/storage-pools/{POOL}/volumes/custom?target={member}");
        match volume["export"].as_str() {
            Some(export) => upload(observer, &path, &[], &fs::read(release.path(export))?)?,
            None => observer.post(&path, &volume)?,
        }
    }
    for forward in list("forwards") {
        let network = forward["network"].as_str().unwrap_or(NETWORK);
        let path = format!(
            "/1.0/networks/{network}/forwards?target={}",
            text(&forward["location"])
        );
        observer.post(&path, &forward)?;
    }
    let image = |instance: &Value| text(&instance["config"]["user.homelab-ops.image"]);
    let instances = list("instances");
    let (apps, agents): (Vec<_>, Vec<_>) = instances
        .iter()
        .partition(|one| !image(one).starts_with("homelab-agent/"));
    if !agents.is_empty() {
        give_agent(context, observer, release)?;
    }
    for instance in &instances {
        let mut new = instance.clone();
        if new["source"].is_null() {
            new["source"] = json!({ "type": "image", "alias": image(instance) });
        }
        let path = format!("/1.0/instances?target={}", text(&instance["location"]));
        observer.post(&path, &new)?;
        if let Some(keys) = instance.get("root_volume") {
            let (name, member) = (text(&instance["name"]), text(&instance["location"]));
            let path =
                format!("/1.0/storage-pools/{POOL}/volumes/container/{name}?target={member}");
            observer.request("PUT", &path, Some(&json!({ "config": keys })))?;
        }
        for file in instance["files"].as_array().into_iter().flatten() {
            write_file(observer, &text(&instance["name"]), file)?;
        }
        let logs = lab
            .member(&text(&instance["location"]))?
            .directory()
            .join("logs")
            .join(text(&instance["name"]));
        for (name, content) in instance["logs"].as_object().into_iter().flatten() {
            fs::create_dir_all(&logs)?;
            fs::write(logs.join(name), text(content))?;
        }
    }
    start_all(observer, &apps, &agents)
}

/// Brings the instances into their recorded state. Returns the names of the running `apps`.
fn start_all(observer: &Observer, apps: &[&Value], agents: &[&Value]) -> Result<Vec<String>> {
    let start =
        |one: &Value| observer.change_state(&text(&one["name"]), &json!({ "action": "start" }));
    for app in apps {
        start(app)?;
        // Without its lease, a guarded workload gets no address. The agent starts it, as after a boot.
        let (name, is_guarded) = (
            text(&app["name"]),
            text(&app["config"]["raw.lxc"]).contains("homelab-lease"),
        );
        if is_guarded || app["status"] == "Stopped" {
            observer.change_state(&name, &json!({ "action": "stop", "force": true }))?;
        }
        if is_guarded {
            let mark = json!({ "config": { "volatile.last_state.power": "RUNNING" }, "description": app["description"] });
            observer.request("PATCH", &format!("/1.0/instances/{name}"), Some(&mark))?;
        }
    }
    // Start the agents last and together. An agent that runs earlier would repair the instances that are still stopped.
    thread::scope(|scope| {
        let starts: Vec<_> = agents
            .iter()
            .map(|agent| scope.spawn(|| start(agent)))
            .collect();
        starts
            .into_iter()
            .try_for_each(|start| start.join().map_err(|_| anyhow!("a start panicked"))?)
    })?;
    let running = apps.iter().filter(|one| one["status"] == "Running");
    let names = Vec::from_iter(running.map(|one| text(&one["name"])));
    for name in &names {
        wait_until(&format!("{name} runs"), AGENT_TIMEOUT, || {
            Ok(observer.get(&format!("/1.0/instances/{name}"))?["status"] == "Running")
        })?;
    }
    Ok(names)
}

/// Reads the fixture's objects. Each build of the lab's images gives restic another digest, so this puts in today's.
fn objects(release: &Release) -> Result<Value> {
    let kept = release.json("incus.json")?;
    let Some(recorded) = kept["restic"].as_str() else {
        return Ok(kept);
    };
    let tag = "registry/docker/registry/v2/repositories/restic/restic/_manifests/tags/0.18.0/current/link";
    let today = fs::read_to_string(lab::images().join(tag))?;
    Ok(serde_json::from_str(
        &kept.to_string().replace(recorded, &today),
    )?)
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Creates a file or a folder that the release had put into a workload.
fn write_file(observer: &Observer, instance: &str, file: &Value) -> Result<()> {
    let [path, kind, uid, gid, mode, content] =
        ["path", "type", "uid", "gid", "mode", "content"].map(|key| text(&file[key]));
    let headers = [
        ("X-Incus-type", kind.as_str()),
        ("X-Incus-uid", &uid),
        ("X-Incus-gid", &gid),
        ("X-Incus-mode", &mode),
    ];
    let path = format!("/1.0/instances/{instance}/files?path={path}");
    upload(observer, &path, &headers, content.as_bytes())
}

pub(super) fn upload(
    observer: &Observer,
    path: &str,
    headers: &[(&str, &str)],
    content: &[u8],
) -> Result<()> {
    let headers = [headers, &[("Content-Type", "application/octet-stream")]].concat();
    let (status, answer) = observer.exchange("POST", path, &headers, content)?;
    let answer: Value = serde_json::from_slice(&answer)?;
    ensure!(status < 300, "{path}: {status} {answer}");
    observer.wait_for_operation(answer).map(drop)
}

/// Imports the current agent image under the alias that `release` used, because the old image is too large for a
/// fixture. As a side effect, this tests that the current agent can read the records that `release` wrote.
fn give_agent(context: &Context, observer: &Observer, release: &Release) -> Result<()> {
    context.programs.agent()?;
    let alias = format!("homelab-agent/{}", release.version);
    lab::give_image(
        observer,
        &alias,
        &context.file("agent/homelab-agent_x86_64.tar.gz"),
    )
}
