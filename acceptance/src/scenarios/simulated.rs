//! Tests the real provider against the simulator, with large clusters, virtual machines and shared pools. The simulated
//! virtual machines and shared pools follow the Incus source, and were never compared with a real Incus.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::{App, endpoint, provider};
use crate::lab::{VERSION_1, VERSION_2};
use crate::observer::{APP_KEY, GENERATION_KEY, Observer};
use crate::proxy::Proxy;
use crate::scenario::{Context, Scenario, Tier};
use crate::simulator::Simulator;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "twenty_apps_live_on_five_simulated_members",
        proves: "Twenty apps of three replicas are created, updated and destroyed on five members, with empty plans \
                 in between. A plan sends the same requests for twenty apps as for one.",
        group: "simulator",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: twenty,
    },
    Scenario {
        name: "a_first_apply_that_ran_out_of_time_is_taken_up_by_the_next",
        proves: "A create that times out leaves the app tainted. The replacing apply keeps its workloads and \
                 finishes. A destroy deletes them, also after a refused apply.",
        group: "simulator",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: slow_start,
    },
    Scenario {
        name: "virtual_machines_roll_on_a_simulated_shared_pool",
        proves: "An app of virtual machines on a shared pool is created, updated and destroyed. A live-migrated \
                 machine stays on its new member.",
        group: "simulator",
        needs: &[],
        seconds: 15,
        tier: Tier::Test,
        run: machines,
    },
    Scenario {
        name: "an_exclusive_virtual_machine_keeps_its_shared_volume",
        proves: "An exclusive virtual machine has its root disk and its replicated volume in the shared pool. It \
                 stays where it was live-migrated, and its next generation gets the same volume.",
        group: "simulator",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: exclusive_machine,
    },
];

fn slow_start(context: &Context) -> Result<()> {
    let simulator = Simulator::start(context, "slow", &["--latency", "5ms"])?;
    let observer = simulator.observer();
    let workspace = context.workspace("simulator-slow")?;
    let block = provider(&[endpoint(&simulator.socket())], "validate-slow");
    let hcl = |create: &str| {
        let app = App {
            min_healthy_time: "8s",
            more: format!("  timeouts = {{ create = \"{create}\" }}\n"),
            ..App::new("slow", 2, VERSION_1)
        };
        format!("{block}{}", app.hcl())
    };
    let made = || -> Result<Vec<Value>> {
        let instances = observer.instances("default")?;
        let known = |one: &Value| json!([one["name"], one["config"]["volatile.uuid"]]);
        Ok(instances.iter().map(known).collect())
    };
    workspace.main(&hcl("5s"))?;
    workspace
        .apply_fails_with("took too long")?
        .says("goes on from here")?;
    let before = made()?;
    ensure!(!before.is_empty(), "the timed-out create left no instance");
    workspace.expect_changes()?.says("must be replaced")?;
    // One apply times out before the app is healthy. A retry succeeds only if it reuses the existing workloads.
    for _ in 0..4 {
        let again = workspace.apply()?;
        if again.code == Some(0) {
            break;
        }
    }
    workspace.expect_empty_plan()?;
    let after = made()?;
    ensure!(
        after.len() == 2 && before.iter().all(|one| after.contains(one)),
        "the existing workloads were recreated: {before:?} {after:?}"
    );
    workspace.destroy()?.succeeded()?;
    ensure!(made()?.is_empty(), "instances are left: {:?}", made()?);
    // If a create times out, a destroy must delete the workloads that the create left behind.
    workspace.apply()?.failed()?;
    ensure!(!made()?.is_empty(), "the timed-out create left no instance");
    // The state also keeps them if the next create is refused.
    workspace.main(&hcl("5s").replace(VERSION_1, "missing"))?;
    workspace.apply_fails_with("missing")?;
    workspace.destroy()?.succeeded()?;
    ensure!(made()?.is_empty(), "instances are left: {:?}", made()?);
    Ok(())
}

fn twenty(context: &Context) -> Result<()> {
    let options = ["--members", "5", "--latency", "20ms"];
    let simulator = Simulator::start(context, "twenty", &options)?;
    let observer = simulator.observer();
    let proxy = Proxy::start(&context.file("twenty-proxy.socket"), &simulator.socket())?;
    let workspace = context.workspace("simulator-twenty")?;
    let hcl = |count, image| provider(&[proxy.endpoint()], "validate-twenty") + &apps(count, image);
    let requests_of_a_plan = || -> Result<Vec<String>> {
        proxy.clear();
        workspace.expect_empty_plan()?;
        let mut seen: Vec<String> = proxy.seen().iter().map(ToString::to_string).collect();
        seen.sort();
        Ok(seen)
    };
    workspace.deploy(&hcl(1, VERSION_1))?;
    let for_one = requests_of_a_plan()?;
    for image in [VERSION_1, VERSION_2] {
        workspace.deploy(&hcl(20, image))?;
        expect_spread(&observer, image)?;
        let for_twenty = requests_of_a_plan()?;
        ensure!(
            for_twenty == for_one,
            "a plan of one app sends {for_one:?}, and one of twenty {for_twenty:?}"
        );
    }
    workspace.destroy()?.succeeded()?;
    let left = observer.instances("default")?;
    ensure!(left.is_empty(), "instances are left: {left:?}");
    Ok(())
}

fn apps(count: usize, image: &'static str) -> String {
    let app = |number| App {
        min_healthy_time: "0s",
        ..App::new(&format!("app{number:02}"), 3, image)
    };
    (0..count).map(|number| app(number).hcl()).collect()
}

/// Checks that each app has three running workloads on three different members.
fn expect_spread(observer: &Observer, image: &str) -> Result<()> {
    let instances = observer.instances("default")?;
    ensure!(instances.len() == 60, "{} workloads", instances.len());
    for number in 0..20 {
        let app = format!("app{number:02}");
        let ours = instances
            .iter()
            .filter(|one| one["config"][APP_KEY] == *app);
        let mut members = BTreeSet::new();
        for workload in ours {
            let key = workload["config"]["user.homelab-ops.image"].as_str();
            ensure!(
                workload["status"] == "Running" && key.is_some_and(|key| key.contains(image)),
                "{workload:#}"
            );
            members.insert(workload["location"].to_string());
        }
        ensure!(members.len() == 3, "{app} is on {members:?}");
    }
    Ok(())
}

fn machines(context: &Context) -> Result<()> {
    let options = ["--shared-pool", "shared", "--latency", "20ms"];
    let simulator = Simulator::start(context, "machines", &options)?;
    let observer = simulator.observer();
    let workspace = context.workspace("simulator-machines")?;
    let block = provider(&[endpoint(&simulator.socket())], "validate-machines").replace(
        "  fleet_project",
        "  storage_pool  = \"shared\"\n  shared_pool   = \"shared\"\n  fleet_project",
    );
    for (generation, image) in [("0", "vm/v1"), ("1", "vm/v2")] {
        simulator.give_disk(context, image)?;
        let app = App {
            min_healthy_time: "0s",
            more:
                "  workload = { kind = \"vm\", config = { \"migration.stateful\" = \"true\" } }\n"
                    .to_owned(),
            ..App::new("desk", 2, image)
        };
        workspace.deploy(&format!("{block}{}", app.hcl()))?;
        let instances = observer.instances("default")?;
        ensure!(instances.len() == 2, "{instances:#?}");
        for machine in &instances {
            ensure!(
                machine["type"] == "virtual-machine"
                    && machine["status"] == "Running"
                    && machine["devices"]["root"]["pool"] == "shared"
                    && machine["config"][GENERATION_KEY] == generation,
                "{machine:#}"
            );
        }
        workspace.expect_empty_plan()?;
    }
    let before = observer.workloads("desk")?;
    let moved = before.first().context("a workload")?;
    let elsewhere = ["m1", "m2", "m3"];
    let mut elsewhere = elsewhere
        .iter()
        .filter(|one| before.iter().all(|other| other.location != **one));
    let target = elsewhere.next().context("a member without one")?;
    let path = format!("/1.0/instances/{}?target={target}", moved.name);
    let live = json!({ "migration": true, "live": true });
    observer.post(&path, &live)?;
    workspace.expect_empty_plan()?;
    workspace.apply()?.succeeded()?;
    let after = observer.workloads("desk")?;
    ensure!(
        after[0].name == moved.name && after[0].location == *target,
        "{before:#?} {after:#?}"
    );
    workspace.destroy()?.succeeded()?;
    let left = observer.instances("default")?;
    ensure!(left.is_empty(), "instances are left: {left:?}");
    Ok(())
}

/// The pool that all simulated members share.
const SHARED: &str = "shared";

fn exclusive_machine(context: &Context) -> Result<()> {
    let options = ["--shared-pool", SHARED, "--latency", "20ms"];
    let simulator = Simulator::start(context, "desk", &options)?;
    let observer = simulator.observer();
    let workspace = context.workspace("simulator-desk")?;
    let block = provider(&[endpoint(&simulator.socket())], "validate-desk").replace(
        "  fleet_project",
        &format!("  shared_pool   = \"{SHARED}\"\n  fleet_project"),
    );
    let apply = |image| {
        simulator.give_disk(context, image)?;
        let more = "  workload = { kind = \"vm\" }\n  live_migration = true\n  \
                    volumes = { data = { class = \"replicated\", path = \"/data\", size = \"1GiB\" } }\n";
        let app = App {
            min_healthy_time: "0s",
            more: more.to_owned(),
            ..App::new("desk", 1, image)
        };
        let app = app.exclusive_hcl();
        workspace.deploy(&format!("{block}{app}"))?;
        workspace.expect_empty_plan()?;
        only(&observer)
    };
    let first = apply("vm/v1")?;
    expect_shared(&observer, &first)?;
    // Incus can live-migrate the VM, which has no local volume. The next plan must not move the VM back.
    let target = match first["location"].as_str() {
        Some("m1") => "m2",
        _ => "m1",
    };
    let path = format!("/1.0/instances/desk-g0?target={target}");
    let live = json!({ "migration": true, "live": true });
    observer.post(&path, &live)?;
    workspace.expect_empty_plan()?;
    ensure!(
        only(&observer)?["location"] == *target,
        "the machine was moved back"
    );
    let second = apply("vm/v2")?;
    ensure!(second["config"][GENERATION_KEY] == "1", "{second:#}");
    expect_shared(&observer, &second)?;
    workspace.destroy()?.succeeded()?;
    let left = observer.instances("default")?;
    ensure!(left.is_empty(), "instances are left: {left:?}");
    ensure!(
        volumes(&observer)?.len() == 1,
        "the destroy should keep the volume"
    );
    Ok(())
}

/// Checks that exactly one instance exists, and returns it.
fn only(observer: &Observer) -> Result<Value> {
    let mut instances = observer.instances("default")?;
    ensure!(instances.len() == 1, "{instances:#?}");
    instances.pop().context("an instance")
}

fn volumes(observer: &Observer) -> Result<Vec<Value>> {
    observer.list(&format!(
        "/1.0/storage-pools/{SHARED}/volumes/custom?recursion=1"
    ))
}

/// Checks that the machine's root disk and its only volume are in the shared pool, and that it allows live migration.
fn expect_shared(observer: &Observer, machine: &Value) -> Result<()> {
    let (devices, config) = (&machine["devices"], &machine["config"]);
    let data = devices.as_object().context("devices")?.values();
    let data = data.filter(|device| device["source"] == "desk-data" && device["pool"] == SHARED);
    ensure!(
        machine["status"] == "Running"
            && devices["root"]["pool"] == SHARED
            && data.count() == 1
            && config["migration.stateful"] == "true"
            && config["cluster.evacuate"] == "live-migrate",
        "{machine:#}"
    );
    ensure!(
        volumes(observer)?.len() == 1,
        "all generations should share one volume"
    );
    Ok(())
}
