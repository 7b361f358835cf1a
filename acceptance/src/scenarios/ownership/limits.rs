//! Tests what an apply must not change: workloads of another fleet or Incus project, apps whose stored spec the
//! provider can't read, and apps that agents manage.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::lab::{VERSION_1, VERSION_2};
use crate::observer::Observer;
use crate::scenario::Context;
use crate::scenarios::{expect_serving, provider_for, quick_app};

/// Checks that an apply leaves a workload alone if another fleet project owns it, or if its app's records are lost.
pub(super) fn strays(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let (first, second) = (
        context.workspace("ownership-strays-1")?,
        context.workspace("ownership-strays-2")?,
    );
    let declare = |fleet| provider_for(&lab, fleet);
    let (ours, theirs) = (declare("validate-strays-1"), declare("validate-strays-2"));
    first.deploy(&format!("{ours}{}", quick_app("stray", 1, VERSION_1)))?;
    let before = expect_serving(&observer, "stray", 1, VERSION_1)?;
    let untouched = || -> Result<()> {
        let now = expect_serving(&observer, "stray", 1, VERSION_1)?;
        ensure!(now == before, "the refused apply changed {now:#?}");
        Ok(())
    };
    second.main(&format!("{theirs}{}", quick_app("stray", 1, VERSION_2)))?;
    let refused = second.apply()?.failed()?;
    let place = format!("carry its keys: {}", before[0].name);
    refused.says(&place)?.says("tofu import ADDRESS stray=")?;
    untouched()?;
    let fleets = observer.list("/1.0/projects")?;
    ensure!(
        !fleets
            .iter()
            .any(|project| project.to_string().contains("validate-strays-2")),
        "something was published: {fleets:?}"
    );
    first.expect_empty_plan()?;
    // Delete the fleet project's records, then the OpenTofu state. The apply must not adopt the leftover workload.
    for name in observer.profile_names("validate-strays-1")? {
        if name != "default" {
            let path = format!("/1.0/profiles/{name}?project=validate-strays-1");
            observer.remove(&path)?;
        }
    }
    first.plan_fails_with(&before[0].name)?;
    first.forget("homelab_app.stray")?;
    first.apply_fails_with(&place)?;
    untouched()?;
    // Follow the error's advice: remove the instance's `user.homelab-ops.*` keys, then import the instance.
    let keys = observer.instance(&before[0].name)?;
    let keys = keys["config"].as_object().context("no keys")?.keys();
    let ours = keys.filter(|key| key.starts_with("user.homelab-ops."));
    let removed: serde_json::Map<String, Value> =
        ours.map(|key| (key.clone(), json!(""))).collect();
    observer.set_instance_keys(&before[0].name, &Value::Object(removed))?;
    let id = format!("stray={}", before[0].name);
    first.import("homelab_app.stray", &id)?.succeeded()?;
    first.apply()?.succeeded()?;
    expect_serving(&observer, "stray", 1, VERSION_1)?;
    first.destroy_after_empty_plan()
}

/// Checks that the provider doesn't change an app if a newer provider stored its spec, or if agents manage the app.
pub(super) fn not_understood(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let fleet = "validate-later";
    let workspace = context.workspace_on(&lab, "ownership-later", fleet)?;
    let hcl = |image| quick_app("later", 1, image);
    workspace.deploy(&hcl(VERSION_1))?;
    let before = expect_serving(&observer, "later", 1, VERSION_1)?;
    let (revision, written) = observer.latest_entry(fleet, "app.later")?;
    let spec = written["user.homelab-ops.spec"].as_str();
    let spec = spec.context("no document")?;
    let later = spec.replacen('{', "{\"later\":true,", 1);
    let named = format!("app.later.r{revision}");
    for (key, value, told, warned) in [
        (
            "spec",
            later.as_str(),
            "Upgrade the provider",
            Some(named.as_str()),
        ),
        ("executor", "agent", "agents of the fleet", None),
    ] {
        let key = format!("user.homelab-ops.{key}");
        set(&observer, fleet, &named, &key, value)?;
        workspace.main(&hcl(VERSION_1))?;
        let plan = workspace.expect_empty_plan()?;
        if let Some(warned) = warned {
            plan.says(warned)?.says("later")?;
        }
        workspace.main(&hcl(VERSION_2))?;
        workspace.apply_fails_with(told)?;
        workspace.destroy()?.failed()?.says(told)?;
        let now = expect_serving(&observer, "later", 1, VERSION_1)?;
        ensure!(
            now == before,
            "{key}: a refused change has changed {now:#?}"
        );
        let (highest, _) = observer.latest_entry(fleet, "app.later")?;
        ensure!(highest == revision, "{key}: r{highest} was published");
        let was = written[&key].as_str().context("no such key")?;
        set(&observer, fleet, &named, &key, was)?;
    }
    workspace.apply()?.succeeded()?;
    expect_serving(&observer, "later", 1, VERSION_2)?;
    workspace.destroy()?.succeeded().map(drop)
}

fn set(observer: &Observer, fleet: &str, profile: &str, key: &str, value: &str) -> Result<()> {
    let path = format!("/1.0/profiles/{profile}?project={fleet}");
    let keys = json!({ "config": { key: value } });
    observer
        .request_and_wait("PATCH", &path, Some(&keys))
        .map(drop)
}

/// Checks that changing `project` in the provider block is refused, and leaves the workloads where they are.
pub(super) fn other_project(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace("ownership-project")?;
    let fleet = "validate-project";
    let block = provider_for(&lab, fleet);
    let other = "validate-elsewhere";
    let moved = block.replacen('{', &format!("{{\n  project       = \"{other}\""), 1);
    let features = ["images", "networks", "profiles", "storage.volumes"];
    let off = features.map(|feature| (format!("features.{feature}"), json!("false")));
    let project = json!({ "name": other, "config": serde_json::Map::from_iter(off) });
    observer.post("/1.0/projects", &project)?;
    let declare =
        |block: &str, image| workspace.main(&format!("{block}{}", quick_app("moved", 1, image)));
    declare(&block, VERSION_1)?;
    workspace.apply()?.succeeded()?;
    let before = expect_serving(&observer, "moved", 1, VERSION_1)?;
    let told = "are in the project default";
    declare(&moved, VERSION_2)?;
    workspace.plan_fails_with(told)?;
    let blind = ["apply", "-no-color", "-auto-approve", "-refresh=false"];
    workspace.run(&blind)?.failed()?.says(told)?;
    let blind = ["destroy", "-no-color", "-auto-approve", "-refresh=false"];
    workspace.run(&blind)?.failed()?.says(told)?;
    let now = expect_serving(&observer, "moved", 1, VERSION_1)?;
    ensure!(now == before, "a refused change has changed {now:#?}");
    // Follow the error's advice: destroy with the old project, then apply with the new one.
    declare(&block, VERSION_1)?;
    workspace.destroy_after_empty_plan()?;
    declare(&moved, VERSION_1)?;
    workspace.apply()?.succeeded()?;
    ensure!(
        observer.workloads("moved")?.is_empty() && observer.instances(other)?.len() == 1,
        "the app is not in the project {other}"
    );
    workspace.destroy()?.succeeded()?;
    let path = format!("/1.0/projects/{other}");
    observer.remove(&path)
}
