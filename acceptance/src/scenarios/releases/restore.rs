//! Restores the objects of a release fixture into a fresh cluster.

use std::thread;

use anyhow::{Result, anyhow, ensure};
use serde_json::{Value, json};

use super::super::service::site::forwards;
use super::Release;
use crate::lab::{self, POOL};
use crate::observer::Observer;
use crate::scenario::Context;

/// Recreates the Incus objects in the fixture of an earlier homelab release. Returns the non-agent instances' names.
pub(super) fn restore(
    context: &Context,
    observer: &Observer,
    release: &Release,
) -> Result<Vec<String>> {
    lab::give_image(observer, release.image, &release.path("image.tar.xz"))?;
    let kept = release.json("incus.json")?;
    let list = |kind: &str| kept[kind].as_array().cloned().unwrap_or_default();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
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
    observer.post("/1.0/projects", &kept["project"])?;
    let profiles = format!("/1.0/profiles?project={}", text(&kept["project"]["name"]));
    for profile in list("profiles") {
        observer.post(&profiles, &profile)?;
    }
    for volume in list("volumes") {
        let member = text(&volume["location"]);
        let path = format!("/1.0/storage-pools/{POOL}/volumes/custom?target={member}");
        observer.post(&path, &volume)?;
    }
    for forward in list("forwards") {
        let path = format!("{}?target={}", forwards(), text(&forward["location"]));
        observer.post(&path, &forward)?;
    }
    let image = |instance: &Value| text(&instance["config"]["user.homelab-ops.image"]);
    let instances = list("instances");
    let (apps, agents): (Vec<_>, Vec<_>) = instances
        .iter()
        .partition(|one| image(one) == release.image);
    if !agents.is_empty() {
        give_agent(context, observer, release)?;
    }
    for instance in &instances {
        ensure!(instance["status"] == "Running", "{instance}");
        let mut new = instance.clone();
        new["source"] = json!({ "type": "image", "alias": image(instance) });
        let path = format!("/1.0/instances?target={}", text(&instance["location"]));
        observer.post(&path, &new)?;
    }
    let start =
        |one: &Value| observer.change_state(&text(&one["name"]), &json!({ "action": "start" }));
    apps.iter().try_for_each(|app| start(app))?;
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
    Ok(apps.iter().map(|one| text(&one["name"])).collect())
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
