//! Tests the edge cases of ownership: interrupted destroys, racing applies, manual copies, and an app's status.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::lab::{VERSION_1, VERSION_2};
use crate::observer::{APP_KEY, Observer};
use crate::process::wait_until;
use crate::proxy::{Fault, Proxy, RecordedRequest, Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::{endpoint, expect_serving, provider, quick_app};
use crate::workspace::{Run, RunningCommand, Workspace};

/// How long a create request is delayed. It reaches Incus while the destroy is still polling for late workloads.
const LATE: Duration = Duration::from_secs(3);

/// The API paths for workloads and for the records in the fleet project.
const INSTANCES: &str = "/1.0/instances";
pub(super) const PROFILES: &str = "/1.0/profiles";

/// An upper bound on the writes of a destroy.
const MOST_WRITES: usize = 40;

/// Checks that an apply restores the app after a destroy was killed at any write.
pub(super) fn taken_back(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let proxy = context.proxy("ownership-back", &lab)?;
    let workspace = context.workspace_via(&proxy, "ownership-back", "validate-back")?;
    workspace.deploy(&quick_app("back", 2, VERSION_1))?;
    for nth in 1..MOST_WRITES {
        proxy.arm(Trap::kill_at_write(nth, TrapTiming::After));
        let destroy = workspace.destroy()?;
        let Some(at) = proxy.disarm() else {
            destroy.succeeded()?;
            ensure!(nth > 1, "the destroy wrote nothing through the proxy");
            let left = lab.observer().workloads("back")?;
            ensure!(left.is_empty(), "the destroy has left {left:#?}");
            return Ok(());
        };
        let told = || format!("the destroy was killed after write {nth}: {at}");
        workspace.apply()?.succeeded().with_context(told)?;
        expect_serving(&lab.observer(), "back", 2, VERSION_1).with_context(told)?;
        workspace.expect_empty_plan().with_context(told)?;
    }
    anyhow::bail!("a destroy does not end within {MOST_WRITES} writes")
}

/// Checks that a destroy also deletes a workload whose create request reaches Incus during the destroy.
pub(super) fn destroyed_under_way(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let proxy = context.proxy("ownership-way", &lab)?;
    let (one, other) = (
        context.workspace("ownership-way-1")?,
        context.workspace("ownership-way-2")?,
    );
    let hcl = |endpoint: String, replicas| {
        let block = provider(&[endpoint], "validate-way");
        format!("{block}{}", quick_app("way", replicas, VERSION_1))
    };
    one.deploy(&hcl(proxy.endpoint(), 1))?;
    observer.delete(&observer.workloads("way")?[0].name)?;
    let state = one.folder().join("terraform.tfstate");
    std::fs::copy(&state, other.folder().join("terraform.tfstate"))?;
    other.main(&hcl(endpoint(&lab.first().socket()), 1))?;
    let trap = Trap::first_write(INSTANCES, TrapTiming::Before, Fault::Delay(LATE));
    proxy.arm(trap);
    let mut late = one.start_apply()?;
    expect_caught(&proxy, &mut late)?;
    other.destroy()?.succeeded()?;
    late.wait()?.failed()?;
    let left = observer.workloads("way")?;
    ensure!(left.is_empty(), "the destroy has left {left:#?}");
    Ok(())
}

/// Waits until `apply` sends the request that triggers the proxy's trap, and returns that request.
pub(super) fn expect_caught(proxy: &Proxy, apply: &mut RunningCommand) -> Result<RecordedRequest> {
    let caught = "the apply sends the trapped request or exits";
    wait_until(caught, Duration::from_secs(60), || {
        Ok(proxy.fired().is_some() || apply.has_ended()?)
    })?;
    let told = || {
        format!(
            "the apply exited without sending the trapped request:\n{}",
            apply.printed()
        )
    };
    proxy.fired().with_context(told)
}

/// Returns a trap that holds the first write below `path`.
pub(super) fn hold_at(path: &'static str) -> Trap {
    Trap::first_write(path, TrapTiming::Before, Fault::Hold)
}

/// A workspace with its own proxy, which can hold its requests.
struct Writer {
    proxy: Proxy,
    workspace: Workspace,
}

impl Writer {
    fn new(context: &Context, name: &str) -> Result<Writer> {
        let lab = context.single()?;
        Ok(Writer {
            proxy: context.proxy(name, &lab)?,
            workspace: context.workspace(name)?,
        })
    }

    fn declare(&self, image: &str, time: &str) -> Result<()> {
        let block = provider(&[self.proxy.endpoint()], "validate-race");
        let app = quick_app("race", 2, VERSION_1).replace(VERSION_1, image);
        self.workspace
            .main(&format!("{block}{}", app.replace("1s", time)))
    }

    /// Starts an apply, and returns once the proxy has paused its first write request to this API path.
    fn start_held(&self, path: &'static str) -> Result<(RunningCommand, RecordedRequest)> {
        self.proxy.arm(hold_at(path));
        let mut held = self.workspace.start_apply()?;
        let at = expect_caught(&self.proxy, &mut held)?;
        Ok((held, at))
    }
}

/// Runs two applies at once from copies of one state file. One must succeed, and the other must report the conflict.
pub(super) fn two_at_once(context: &Context) -> Result<()> {
    let observer = context.single()?.observer();
    let one = Writer::new(context, "ownership-race-1")?;
    let other = Writer::new(context, "ownership-race-2")?;
    let declare = |image: &str| -> Result<()> {
        let state = one.workspace.folder().join("terraform.tfstate");
        std::fs::copy(&state, other.workspace.folder().join("terraform.tfstate"))?;
        one.declare(image, "1s")?;
        other.declare(image, "2s")
    };
    let stopped = |run: Run| run.failed()?.says("change of app race was published");
    // A late request may have created a surplus workload, which the next apply deletes.
    let set_right = |image: &str| -> Result<()> {
        one.workspace.apply()?.succeeded()?;
        expect_serving(&observer, "race", 2, image)?;
        one.workspace.expect_empty_plan().map(drop)
    };
    one.declare(VERSION_1, "1s")?;
    one.workspace.apply()?.succeeded()?;
    // Pause one apply until the other has finished: once before it stores its revision, once before a rollout step.
    for (path, image) in [(PROFILES, VERSION_2), (INSTANCES, VERSION_1)] {
        declare(image)?;
        let (held, at) = one.start_held(path)?;
        let told = || format!("while {at} was held");
        other.workspace.apply()?.succeeded().with_context(told)?;
        one.proxy.clear();
        stopped(held.wait()?)?;
        set_right(image)?;
    }
    // Both applies have chosen the same next revision. Release their writes together.
    declare(VERSION_2)?;
    let held = [one.start_held(PROFILES)?, other.start_held(PROFILES)?];
    one.proxy.clear();
    other.proxy.clear();
    let mut gone_on = 0;
    for (apply, _) in held {
        let run = apply.wait()?;
        if run.code == Some(0) {
            gone_on += 1;
        } else {
            stopped(run)?;
        }
    }
    ensure!(gone_on > 0, "both applies failed");
    set_right(VERSION_2)?;
    one.workspace.destroy()?.succeeded().map(drop)
}

/// Checks that the provider neither adopts nor deletes a user's copy of a workload, which has the same config keys.
pub(super) fn copies_are_theirs(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let fleet = "validate-copy";
    let workspace = context.workspace_on(&lab, "ownership-copy", fleet)?;
    workspace.deploy(&quick_app("orig", 1, VERSION_1))?;
    let copy = json!({ "name": "mine", "type": "container", "source": { "type": "copy", "source": "orig-g0", "instance_only": true } });
    observer.post("/1.0/instances", &copy)?;
    let before = observer.get("/1.0/instances/mine")?;
    ensure!(
        before["config"][APP_KEY] == "orig",
        "the copy has no keys: {before}"
    );
    workspace.expect_empty_plan()?;
    // Delete the original and the rollout record. Now only the copy's name, `mine`, shows that it isn't a workload.
    observer.delete("orig-g0")?;
    lose_records(&observer, fleet)?;
    workspace.apply_changes()?;
    let standing = |observer: &Observer| -> Result<()> {
        let now = observer.get("/1.0/instances/mine")?;
        ensure!(now == before, "the copy was touched: {now}");
        Ok(())
    };
    standing(&observer)?;
    let serving = observer.workloads("orig")?;
    ensure!(
        serving.len() == 2,
        "expected the copy and one new workload: {serving:#?}"
    );
    workspace.destroy_after_empty_plan()?;
    standing(&observer)?;
    let left = observer.workloads("orig")?;
    ensure!(left.len() == 1, "only the copy should remain: {left:#?}");
    // The copy doesn't prevent creating the app again.
    workspace.apply()?.succeeded()?;
    standing(&observer)?;
    workspace.destroy()?.succeeded()?;
    observer.delete("mine")
}

fn lose_records(observer: &Observer, fleet: &str) -> Result<()> {
    for name in observer.profile_names(fleet)? {
        if name.starts_with("work.") {
            observer.remove(&format!("/1.0/profiles/{name}?project={fleet}"))?;
        }
    }
    Ok(())
}

/// Checks that a failed rollout writes a status, and that a successful apply or a destroy deletes it.
pub(super) fn status(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let fleet = "validate-status";
    let workspace = context.workspace_on(&lab, "ownership-status", fleet)?;
    let path = format!("/1.0/profiles/status.told?project={fleet}");
    let told = || -> Result<serde_json::Value> {
        let profile = observer.get(&path)?;
        let text = profile["config"]["user.homelab-ops.status"].as_str();
        Ok(serde_json::from_str(
            text.context("the profile has no status key")?,
        )?)
    };
    workspace.deploy(&quick_app("told", 1, VERSION_1))?;
    ensure!(
        !observer.exists(&path)?,
        "the app has a status although its apply succeeded"
    );
    let broken = quick_app("told", 1, crate::lab::BROKEN);
    workspace.main(&broken)?;
    workspace.apply()?.failed()?;
    let bad = told()?;
    ensure!(
        bad["phase"] == "reverted" && bad["revision"] == 2 && bad["last_error"].is_string(),
        "{bad}"
    );
    workspace.deploy(&quick_app("told", 1, VERSION_1))?;
    ensure!(
        !observer.exists(&path)?,
        "the successful apply did not delete the status"
    );
    workspace.main(&broken)?;
    workspace.apply()?.failed()?;
    ensure!(
        told()?["heartbeat"].as_i64() > bad["heartbeat"].as_i64(),
        "{bad}"
    );
    workspace.destroy()?.succeeded()?;
    let names = observer.profile_names(fleet)?;
    ensure!(
        !names.iter().any(|name| name.starts_with("status.")),
        "{names:?}"
    );
    Ok(())
}
