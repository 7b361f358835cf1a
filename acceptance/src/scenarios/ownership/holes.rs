//! Between two owners, and between a destroy and what it did not see: each hole that somebody could fall through.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::lab::{VERSION_1, VERSION_2};
use crate::observer::{APP_KEY, Observer};
use crate::process::wait_until;
use crate::proxy::{Counted, Deed, Moment, Proxy, Seen, Trap};
use crate::scenario::Context;
use crate::scenarios::{App, endpoint, expect_serving, provider};
use crate::workspace::{Run, Started, Workspace};

/// Long enough for a destroy to have found nothing, and shorter than it goes on looking.
const LATE: Duration = Duration::from_secs(3);

/// Where workloads are made, and everything that is on record.
const INSTANCES: &str = "/1.0/instances";
pub(super) const PROFILES: &str = "/1.0/profiles";

/// More writes than a destroy makes.
const MOST_WRITES: usize = 40;

fn kill_after(nth: usize) -> Trap {
    Trap {
        counted: Counted::Mutating,
        nth,
        moment: Moment::After,
        deed: Deed::KillClient,
    }
}

fn quick(name: &str, replicas: u32) -> String {
    let app = App {
        min_healthy_time: "1s",
        ..App::new(name, replicas, VERSION_1)
    };
    app.hcl()
}

/// A destroy that is cut off at any write is taken back by an apply.
pub(super) fn taken_back(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let proxy = context.proxy("ownership-back", &lab)?;
    let workspace = context.workspace("ownership-back")?;
    let block = provider(&[proxy.endpoint()], "validate-back");
    workspace.main(&format!("{block}{}", quick("back", 2)))?;
    workspace.apply()?.succeeded()?;
    for nth in 1..MOST_WRITES {
        proxy.arm(kill_after(nth));
        let destroy = workspace.destroy()?;
        let fired = proxy.fired();
        proxy.clear();
        let Some(at) = fired else {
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

/// A create that was decided before a destroy, and reaches Incus while that looks for what is left, leaves nothing behind.
pub(super) fn destroyed_under_way(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let proxy = context.proxy("ownership-way", &lab)?;
    let (one, other) = (
        context.workspace("ownership-way-1")?,
        context.workspace("ownership-way-2")?,
    );
    let declare = |workspace: &Workspace, endpoint: String, replicas| {
        let block = provider(&[endpoint], "validate-way");
        workspace.main(&format!("{block}{}", quick("way", replicas)))
    };
    declare(&one, proxy.endpoint(), 1)?;
    one.apply()?.succeeded()?;
    observer.delete(&observer.workloads("way")?[0].name)?;
    let state = one.folder().join("terraform.tfstate");
    std::fs::copy(&state, other.folder().join("terraform.tfstate"))?;
    declare(&other, endpoint(&lab.first().socket()), 1)?;
    proxy.arm(Trap {
        counted: Counted::Below(INSTANCES),
        nth: 1,
        moment: Moment::Before,
        deed: Deed::Delay(LATE),
    });
    let mut late = one.start_apply()?;
    expect_caught(&proxy, &mut late)?;
    other.destroy()?.succeeded()?;
    late.wait()?.failed()?;
    let left = observer.workloads("way")?;
    ensure!(left.is_empty(), "the destroy has left {left:#?}");
    Ok(())
}

/// Waits until an apply makes the request for which the proxy is armed.
pub(super) fn expect_caught(proxy: &Proxy, apply: &mut Started) -> Result<Seen> {
    let caught = "the request is made, or never will be";
    wait_until(caught, Duration::from_secs(60), || {
        Ok(proxy.fired().is_some() || apply.has_ended()?)
    })?;
    let told = || format!("the apply did not make it:\n{}", apply.printed());
    proxy.fired().with_context(told)
}

/// Holds the first write below a path.
pub(super) fn hold_at(path: &'static str) -> Trap {
    Trap {
        counted: Counted::Below(path),
        nth: 1,
        moment: Moment::Before,
        deed: Deed::Hold,
    }
}

/// Somebody with a folder, whose requests can be held.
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
        let app = quick("race", 2).replace(VERSION_1, image);
        self.workspace
            .main(&format!("{block}{}", app.replace("1s", time)))
    }

    /// Starts an apply, and returns when its first write below a path is held.
    fn start_held(&self, path: &'static str) -> Result<(Started, Seen)> {
        self.proxy.arm(hold_at(path));
        let mut held = self.workspace.start_apply()?;
        let at = expect_caught(&self.proxy, &mut held)?;
        Ok((held, at))
    }
}

/// Two applies of one state at once: one of them goes on, and the other one says what is true.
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
    // What arrived late may have made a workload too many, and the next apply tidies it up.
    let set_right = |image: &str| -> Result<()> {
        one.workspace.apply()?.succeeded()?;
        expect_serving(&observer, "race", 2, image)?;
        one.workspace.expect_empty_plan().map(drop)
    };
    one.declare(VERSION_1, "1s")?;
    one.workspace.apply()?.succeeded()?;
    // A declaration, and a step of a rollout: each is decided before the other apply begins, and arrives after its end.
    for (path, image) in [(PROFILES, VERSION_2), (INSTANCES, VERSION_1)] {
        declare(image)?;
        let (held, at) = one.start_held(path)?;
        let told = || format!("while {at} was held");
        other.workspace.apply()?.succeeded().with_context(told)?;
        one.proxy.clear();
        stopped(held.wait()?)?;
        set_right(image)?;
    }
    // Both have decided on the same next revision, and their declarations arrive together.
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
    ensure!(gone_on > 0, "both stopped");
    set_right(VERSION_2)?;
    one.workspace.destroy()?.succeeded().map(drop)
}

/// A copy made by hand carries our keys; it is neither taken for the workload nor deleted, whatever becomes of that.
pub(super) fn copies_are_theirs(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace("ownership-copy")?;
    let fleet = "validate-copy";
    let block = provider(&[endpoint(&lab.first().socket())], fleet);
    workspace.main(&format!("{block}{}", quick("orig", 1)))?;
    workspace.apply()?.succeeded()?;
    let copy = json!({ "name": "mine", "type": "container", "source": { "type": "copy", "source": "orig-g0", "instance_only": true } });
    observer.finish("POST", "/1.0/instances", Some(&copy))?;
    let before = observer.get("/1.0/instances/mine")?;
    ensure!(
        before["config"][APP_KEY] == "orig",
        "the copy has no keys: {before}"
    );
    workspace.expect_empty_plan()?;
    // The original goes, and so does the record: nothing but the names is left to tell.
    observer.delete("orig-g0")?;
    lose_records(&observer, fleet)?;
    workspace.expect_changes()?;
    workspace.apply()?.succeeded()?;
    let standing = |observer: &Observer| -> Result<()> {
        let now = observer.get("/1.0/instances/mine")?;
        ensure!(now == before, "the copy was touched: {now}");
        Ok(())
    };
    standing(&observer)?;
    let serving = observer.workloads("orig")?;
    ensure!(
        serving.len() == 2,
        "one of ours beside the copy: {serving:#?}"
    );
    workspace.expect_empty_plan()?;
    workspace.destroy()?.succeeded()?;
    standing(&observer)?;
    let left = observer.workloads("orig")?;
    ensure!(left.len() == 1, "only the copy is left: {left:#?}");
    // It keeps nobody from making the app again, either.
    workspace.apply()?.succeeded()?;
    standing(&observer)?;
    workspace.destroy()?.succeeded()?;
    observer.delete("mine")
}

fn lose_records(observer: &Observer, fleet: &str) -> Result<()> {
    for name in observer.profile_names(fleet)? {
        if name.starts_with("work.") {
            observer.finish(
                "DELETE",
                &format!("/1.0/profiles/{name}?project={fleet}"),
                None,
            )?;
        }
    }
    Ok(())
}

/// What an executor says of an app is there while the app is, and tells its failures.
pub(super) fn status(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace("ownership-status")?;
    let fleet = "validate-status";
    let block = provider(&[endpoint(&lab.first().socket())], fleet);
    let path = format!("/1.0/profiles/status.told?project={fleet}");
    let told = || -> Result<serde_json::Value> {
        let profile = observer.get(&path)?;
        let text = profile["config"]["user.homelab-ops.status"].as_str();
        Ok(serde_json::from_str(text.context("no status in it")?)?)
    };
    workspace.main(&format!("{block}{}", quick("told", 1)))?;
    workspace.apply()?.succeeded()?;
    ensure!(
        !observer.exists(&path)?,
        "the app has a status although its apply succeeded"
    );
    let broken = quick("told", 1).replace(VERSION_1, crate::lab::BROKEN);
    workspace.main(&format!("{block}{broken}"))?;
    workspace.apply()?.failed()?;
    let bad = told()?;
    ensure!(
        bad["phase"] == "reverted" && bad["revision"] == 2 && bad["last_error"].is_string(),
        "{bad}"
    );
    workspace.main(&format!("{block}{}", quick("told", 1)))?;
    workspace.apply()?.succeeded()?;
    ensure!(
        !observer.exists(&path)?,
        "the successful apply did not delete the status"
    );
    workspace.main(&format!("{block}{broken}"))?;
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
