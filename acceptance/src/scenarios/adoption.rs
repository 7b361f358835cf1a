//! Tests the adoption of an existing cluster: importing members, pinning their addresses, and adopting instances that
//! were created by hand.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::{App, endpoint, expect_serving, provider};
use crate::lab::{Lab, POOL, VERSION_1, VERSION_2};
use crate::observer::Observer;
use crate::proxy::{Proxy, Trap, TrapTiming};
use crate::scenario::{Context, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_existing_cluster_is_adopted_as_it_runs",
        proves: "One apply imports the members, pins their addresses and adopts two existing instances, as its plan \
                 shows. It restarts nothing and leaves other instances alone. The next plan is empty, and a new image \
                 rolls out. The adopted instances then stay, stopped.",
        group: "adoption",
        needs: &[],
        seconds: 60,
        tier: Tier::Test,
        run: existing_cluster,
    },
    Scenario {
        name: "unsuitable_instances_are_not_adopted",
        proves: "The import refuses an instance that is missing, stopped, listed twice or owned by an app. The plan \
                 refuses more instances than replicas. Nothing changes.",
        group: "adoption",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: refused,
    },
    Scenario {
        name: "an_adoption_survives_kills_after_its_writes",
        proves: "The provider is killed after every third write of an adoption. The next apply finishes it, even if \
                 the state was lost, without restarting or creating an instance.",
        group: "adoption",
        needs: &[],
        seconds: 35,
        tier: Tier::Scenarios,
        run: killed,
    },
];

/// Returns the configuration that adopts an existing cluster, with the lab's endpoint, address range and image.
fn program(lab: &Lab) -> Result<String> {
    let address = lab.first().address();
    let (net, _) = address.rsplit_once('.').context("an IPv4 address")?;
    let endpoint = endpoint(&lab.first().socket());
    let names: Vec<&str> = lab.members().iter().map(|member| member.name()).collect();
    Ok(format!(
        r#"
provider "homelab" {{
  endpoints    = ["{endpoint}"]
  storage_pool = "{POOL}"
}}

data "homelab_cluster" "this" {{}}

import {{
  for_each = toset({names:?})
  to       = homelab_cluster_member.node[each.key]
  id       = each.key
}}

resource "homelab_cluster_member" "node" {{
  for_each = {{ for m in data.homelab_cluster.this.members : m.name => m }}
  name     = each.key
  address  = each.value.address
}}

resource "homelab_network" "lan" {{
  name         = "lan"
  cidr         = "{net}.0/24"
  gateway      = "{net}.254"
  dns          = ["{net}.254"]
  static_range = "{net}.1-{net}.239"
  claims       = {{ for m in data.homelab_cluster.this.members : m.name => split(":", m.address)[0] }}
}}

import {{
  to = homelab_app.web
  id = "web=web-1,web-2"
}}

resource "homelab_app" "web" {{
  name     = "web"
  type     = "generic-stateless"
  replicas = 2
  image    = {{ alias = "{VERSION_1}" }}
  health   = {{ check = {{ running = {{}} }}, min_healthy_time = "3m", healthy_deadline = "5m" }}
}}
"#
    ))
}

fn existing_cluster(context: &Context) -> Result<()> {
    let lab = Lab::up("adopt", 3)?;
    let observer = lab.observer();
    for (name, member) in [("web-1", "m2"), ("web-2", "m1"), ("pet", "m3")] {
        launch(&observer, name, Some(member))?;
    }
    let before = InstanceSnapshot::of(&observer, &["web-1", "web-2"])?;
    let pet = observer.get("/1.0/instances/pet")?;
    let workspace = context.workspace("adoption-existing")?;
    let program = program(&lab)?;
    workspace.main(&program)?;
    workspace.expect_changes()?.says("4 to import")?;
    let steps = workspace.planned_change("homelab_app.web")?["after"]["rollout_steps"].take();
    ensure!(
        steps == json!(["replica 0: adopt web-1", "replica 1: adopt web-2"]),
        "the plan says {steps}"
    );
    ensure!(
        observer.workloads("web")?.is_empty(),
        "the plan changed an instance"
    );

    let apply = workspace.apply()?.succeeded()?;
    ensure!(
        apply.took.as_secs() < 180,
        "the apply waited for the health window of an adopted instance: {:?}",
        apply.took
    );
    before.is_untouched(&observer)?;
    let adopted = expect_serving(&observer, "web", 2, VERSION_1)?;
    let placed: Vec<(&str, &str)> = adopted
        .iter()
        .map(|workload| (workload.ordinal.as_str(), workload.name.as_str()))
        .collect();
    ensure!(placed == [("0", "web-1"), ("1", "web-2")], "{adopted:#?}");
    ensure!(
        observer.get("/1.0/instances/pet")? == pet,
        "the unrelated instance was changed"
    );
    workspace.expect_empty_plan()?;
    workspace.apply()?.succeeded()?;
    before.is_untouched(&observer)?;

    let rolled = program
        .replace(VERSION_1, VERSION_2)
        .replace("\"3m\"", "\"1s\"");
    workspace.deploy(&rolled)?;
    let names: Vec<String> = expect_serving(&observer, "web", 2, VERSION_2)?
        .into_iter()
        .map(|workload| workload.name)
        .collect();
    ensure!(names == ["web-0-g1", "web-1-g1"], "{names:?}");
    let rescue = observer.instance("web-1")?;
    ensure!(rescue["status"] == "Stopped", "{rescue}");
    ensure!(
        observer.get("/1.0/instances/pet")? == pet,
        "the unrelated instance was changed"
    );
    workspace.expect_empty_plan()?;
    lab.down()
}

fn refused(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "adoption-refused", "validate-unfit")?;
    let app = |name, replicas| App::new(name, replicas, VERSION_1);
    workspace.main(&format!("{}{}", app("unfit", 1).hcl(), app("fit", 1).hcl()))?;
    workspace
        .run_targeted("apply", "homelab_app.fit")?
        .succeeded()?;
    launch(&observer, "unfit-a", None)?;
    launch(&observer, "unfit-b", None)?;
    launch(&observer, "unfit-halted", None)?;
    observer.stop("unfit-halted")?;
    let before = InstanceSnapshot::of(&observer, &["unfit-a", "unfit-b", "fit-g0"])?;
    for (id, parts) in [
        ("unfit=unfit-a,unfit-a", &["unfit-a is named twice"][..]),
        ("unfit=fit-g0", &["carries the keys of app fit"][..]),
        ("fit=unfit-a", &["App fit exists already"][..]),
        (
            "unfit=unfit-none,unfit-halted",
            &["no instance unfit-none", "unfit-halted does not run"][..],
        ),
    ] {
        let refused = workspace.import("homelab_app.unfit", id)?.failed()?;
        refused.says_all(parts)?;
    }
    workspace
        .import("homelab_app.unfit", "unfit=unfit-a,unfit-b")?
        .succeeded()?;
    workspace.plan_fails_with("no place for unfit-b")?;
    workspace.apply()?.failed()?;
    before.is_untouched(&observer)?;
    ensure!(
        observer.workloads("unfit")?.is_empty(),
        "the refused apply wrote the app's keys to an instance"
    );
    // A destroy right after an import removes the app from the state, but keeps the imported instances.
    workspace.main(&format!("{}{}", app("unfit", 2).hcl(), app("fit", 1).hcl()))?;
    workspace
        .run_targeted("destroy", "homelab_app.unfit")?
        .succeeded()?;
    before.is_untouched(&observer)?;
    for name in ["unfit-a", "unfit-b", "unfit-halted"] {
        observer.delete(name)?;
    }
    workspace.destroy()?.succeeded().map(drop)
}

fn killed(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let proxy = context.proxy("adoption-killed", &lab)?;
    for loses_state in [false, true] {
        for nth in (1..).step_by(context.kill_every) {
            ensure!(nth < 40, "the adoption needs 40 writes or more");
            let name = format!("ad{}{nth}", if loses_state { "l" } else { "k" });
            if !kill(context, &observer, &proxy, &name, nth, loses_state)
                .with_context(|| format!("killed at write {nth}, state lost: {loses_state}"))?
            {
                ensure!(nth > 1, "the adoption wrote nothing through the proxy");
                break;
            }
        }
    }
    Ok(())
}

/// Kills the provider after the `nth` write of an adoption, and checks the recovery. Returns whether it was killed.
fn kill(
    context: &Context,
    observer: &Observer,
    proxy: &Proxy,
    name: &str,
    nth: usize,
    loses_state: bool,
) -> Result<bool> {
    let names = [format!("{name}-x"), format!("{name}-y")];
    for instance in &names {
        launch(observer, instance, None)?;
    }
    let before = InstanceSnapshot::of(observer, &[names[0].as_str(), names[1].as_str()])?;
    let workspace = context.workspace(&format!("adoption-{name}"))?;
    let app = App::new(name, 2, VERSION_1);
    let id = format!("{name}={},{}", names[0], names[1]);
    let block = provider(&[proxy.endpoint()], &format!("validate-{name}"));
    workspace.main(&format!("{block}{}", app.hcl()))?;
    workspace.import(&app.address(), &id)?.succeeded()?;
    proxy.arm(Trap::kill_at_write(nth, TrapTiming::After));
    let run = workspace.apply()?;
    let fired = proxy.disarm();
    match &fired {
        None => drop(run.succeeded()?),
        Some(_) if loses_state => reimport(&workspace, &app, &id)?,
        Some(_) => drop(workspace.apply()?.succeeded()?),
    }
    before.is_untouched(observer)?;
    let adopted = expect_serving(observer, name, 2, VERSION_1)?;
    ensure!(
        adopted.iter().all(|one| names.contains(&one.name)),
        "{adopted:#?}"
    );
    workspace.destroy_after_empty_plan()?;
    Ok(fired.is_some())
}

/// Deletes the state, then repeats the import and the apply.
fn reimport(workspace: &Workspace, app: &App, id: &str) -> Result<()> {
    for file in ["terraform.tfstate", "terraform.tfstate.backup"] {
        remove(&workspace.folder().join(file))?;
    }
    workspace.import(&app.address(), id)?.succeeded()?;
    workspace.apply()?.succeeded().map(drop)
}

fn remove(file: &Path) -> Result<()> {
    if file.exists() {
        std::fs::remove_file(file).with_context(|| format!("deleting {}", file.display()))
    } else {
        Ok(())
    }
}

/// Creates an instance without the provider, like `incus launch app/v1 NAME`.
fn launch(observer: &Observer, name: &str, member: Option<&str>) -> Result<()> {
    let post = json!({
        "name": name, "type": "container", "start": true,
        "source": { "type": "image", "alias": VERSION_1 },
        "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
        "config": { "user.note": "made by hand" },
    });
    let target = member.map_or(String::new(), |member| format!("?target={member}"));
    observer.post(&format!("/1.0/instances{target}"), &post)
}

/// Records the process and settings of instances, to check later that they are unchanged. Omits the provider's keys.
pub(super) struct InstanceSnapshot(Vec<(String, Value)>);

impl InstanceSnapshot {
    pub(super) fn of(observer: &Observer, names: &[&str]) -> Result<InstanceSnapshot> {
        let one = |name: &&str| Ok(((*name).to_owned(), read_instance(observer, name)?));
        Ok(InstanceSnapshot(
            names.iter().map(one).collect::<Result<_>>()?,
        ))
    }

    pub(super) fn is_untouched(&self, observer: &Observer) -> Result<()> {
        for (name, before) in &self.0 {
            let now = read_instance(observer, name)?;
            ensure!(now == *before, "{name} was {before}, and is {now}");
        }
        Ok(())
    }
}

fn read_instance(observer: &Observer, name: &str) -> Result<Value> {
    let mut instance = observer.thawed_instance(name)?;
    for keys in ["config", "expanded_config"] {
        if let Some(keys) = instance[keys].as_object_mut() {
            keys.retain(|key, _| !key.starts_with("user.homelab-ops."));
        }
    }
    let state = observer.instance_state(name)?;
    Ok(json!({ "instance": instance, "pid": state["pid"], "started": state["started_at"] }))
}
