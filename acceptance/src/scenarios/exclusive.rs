//! Tests exclusive apps, whose old workload must stop before the new one starts: volumes, rollbacks and interruptions.

mod addresses;
mod away;
mod boot;
mod interrupted;

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::{App, MIN_HEALTHY_TIME, exec_in, expect_serving};
use crate::lab::{BROKEN, POOL, VERSION_1, VERSION_2};
use crate::observer::Observer;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::watch::watch;
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_exclusive_app_is_replaced_in_place",
        proves: "An exclusive app never runs twice. Its data survives an update, a rollback, a replacement and a \
                 plain destroy, and `delete_volumes` deletes it. The apply refuses another pool for the volume, and \
                 leaves backups alone.",
        group: "exclusive",
        needs: &[],
        seconds: 40,
        tier: Tier::Test,
        run: in_place,
    },
    Scenario {
        name: "a_workload_stays_with_its_volume",
        proves: "In a cluster, each replica's volume is on its member, and every generation of the replica runs \
                 there.",
        group: "exclusive",
        needs: &[],
        seconds: 40,
        tier: Tier::Scenarios,
        run: pinned,
    },
    Scenario {
        name: "a_fixed_address_goes_from_generation_to_generation",
        proves: "Incus refuses the same IP or MAC address on two instances, even if one is stopped. An upgrade moves \
                 both addresses to the new generation, and a rollback moves them back. If a copy has them too, the \
                 apply fails before it stops anything.",
        group: "exclusive",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: addresses::follow,
    },
    Scenario {
        name: "an_exclusive_app_without_a_service_needs_no_dhcp_client",
        proves: "An exclusive app that takes no address from its bridge is created and upgraded.",
        group: "exclusive",
        needs: &[],
        seconds: 10,
        tier: Tier::Test,
        run: addresses::without_dhcp,
    },
    Scenario {
        name: "ctrl_c_restarts_a_stopped_exclusive_app",
        proves: "Ctrl-C arrives after an exclusive app was stopped for its successor. The apply restarts the old \
                 workload, and the next apply replaces it.",
        group: "exclusive",
        needs: &[],
        seconds: 30,
        tier: Tier::Scenarios,
        run: interrupted::ctrl_c,
    },
    Scenario {
        name: "an_apply_outlives_a_restart_of_the_only_server",
        proves: "An apply survives a restart of the only server during a rollout. A new app still starts, and a \
                 failed update still restarts the old workload.",
        group: "exclusive",
        needs: &[],
        seconds: 70,
        tier: Tier::Scenarios,
        run: interrupted::restarted,
    },
    Scenario {
        name: "an_exclusive_app_waits_for_its_member",
        proves: "While a member is off, its replica is not replaced, and an update stops no other replica. When the \
                 member returns, the update succeeds and the data is intact.",
        group: "exclusive",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: away::waits,
    },
    Scenario {
        name: "a_boot_during_an_upgrade_starts_one_generation",
        proves: "After a power cut during an upgrade, Incus starts only the new workload of an exclusive app. This holds \
                 with `boot.autostart=true`, which a rollback gives back, and in a restricted project.",
        group: "exclusive",
        needs: &[Need::Incus7],
        seconds: 45,
        tier: Tier::Scenarios,
        run: boot::starts_one_generation,
    },
];

const DELETE_VOLUMES: &str = "  on_destroy = { delete_volumes = true }\n";

/// Returns the HCL of an exclusive app with a volume inside its web root.
pub(super) fn app(name: &str, replicas: u32, image: &'static str, more: &str) -> String {
    let mut app = App::new(name, replicas, image);
    app.more = format!(
        "  volumes = {{\n    data = {{ class = \"local\", path = \"/www/data\", size = \"64MiB\" }}\n  }}\n{more}"
    );
    app.exclusive_hcl()
}

/// Writes a marker file into the volume, from inside the workload.
pub(super) fn write_marker(observer: &Observer, workload: &str, what: &str) -> Result<()> {
    exec_in(observer, workload, &format!("echo {what} >/www/data/left"))
}

fn volumes(observer: &Observer, app: &str) -> Result<Vec<Value>> {
    let path = format!("/1.0/storage-pools/{POOL}/volumes/custom?recursion=1");
    let of_app = |volume: &Value| {
        let is_snapshot = volume["name"]
            .as_str()
            .is_some_and(|name| name.contains('/'));
        !is_snapshot && volume["config"]["user.homelab-ops.app"] == app
    };
    let all = observer.list(&path)?;
    Ok(all.into_iter().filter(of_app).collect())
}

fn in_place(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "exclusive-volume", "validate-exclusive")?;
    let write = |image, more: &str| workspace.main(&app("data", 1, image, more));
    write(VERSION_1, "")?;
    workspace.apply()?.succeeded()?;
    let first = expect_serving(&observer, "data", 1, VERSION_1)?;
    write_marker(&observer, &first[0].name, "kept")?;
    workspace.expect_empty_plan()?;

    write(VERSION_2, "")?;
    workspace.expect_changes()?;
    let planned = workspace.planned_change("homelab_app.data")?["after"]["rollout_steps"].take();
    let expected = json!([
        "replica 0: stop generation 0",
        "replica 0: detach the volumes of generation 0",
        format!("replica 0: create generation 1 from {VERSION_2}"),
        "replica 0: promote generation 1, remove generation 0",
    ]);
    ensure!(planned == expected, "{planned}");
    let (apply, seen) = watch(&observer, "data", || workspace.apply())?;
    apply.succeeded()?;
    seen.expect_most(1)?;
    expect_marker(&observer, VERSION_2)?;
    workspace.expect_empty_plan()?;

    write(BROKEN, "")?;
    let (apply, seen) = watch(&observer, "data", || workspace.apply())?;
    apply.failed()?.says("cannot open /etc/app.conf")?;
    seen.expect_most(1)?;
    expect_marker(&observer, VERSION_2)?;
    workspace.expect_changes()?;
    write(VERSION_2, "")?;
    workspace.apply()?.succeeded()?;
    expect_marker(&observer, VERSION_2)?;
    workspace.expect_empty_plan()?;

    stays_in_its_pool(&workspace, &observer, write)?;
    // The app must not mount a copy of its volume, although the copy has the same config keys and sorts first by name.
    let copy = json!({
        "name": "backup", "type": "custom", "content_type": "filesystem",
        "source": { "type": "copy", "pool": POOL, "name": "data-data" },
    });
    let in_pool = format!("/1.0/storage-pools/{POOL}/volumes/custom");
    observer.post(&in_pool, &copy)?;
    write(VERSION_1, "")?;
    workspace.apply()?.succeeded()?;
    let serving = expect_serving(&observer, "data", 1, VERSION_1)?;
    let path = format!("/1.0/instances/{}", serving[0].name);
    let devices = observer.get(&path)?["devices"].take();
    ensure!(devices["data"]["source"] == "data-data", "{devices}");
    write(VERSION_2, "")?;
    workspace.apply()?.succeeded()?;

    workspace.destroy()?.succeeded()?;
    ensure!(volumes(&observer, "data")?.len() == 2, "the data is gone");
    workspace.apply()?.succeeded()?;
    expect_marker(&observer, VERSION_2)?;
    destroy_with_volumes(&workspace, &observer, || write(VERSION_2, DELETE_VOLUMES))
}

/// Checks that the app serves `image` and that the marker file is still in its volume.
fn expect_marker(observer: &Observer, image: &str) -> Result<()> {
    let serving = expect_serving(observer, "data", 1, image)?;
    let left = observer.http_get(&serving[0].name, "/data/left")?;
    ensure!(left == "kept", "{} has {left:?}", serving[0].name);
    Ok(())
}

/// Checks that a destroy deletes the volumes once `delete_volumes` has been applied.
fn destroy_with_volumes(
    workspace: &Workspace,
    observer: &Observer,
    declare: impl FnOnce() -> Result<()>,
) -> Result<()> {
    declare()?;
    workspace.apply()?.succeeded()?;
    // `-replace` must keep the volume, even with `delete_volumes`.
    let replace = ["apply", "-no-color", "-input=false", "-auto-approve"];
    let replace = [&replace[..], &["-replace=homelab_app.data"]].concat();
    workspace.run(&replace)?.succeeded()?;
    expect_marker(observer, VERSION_2)?;
    // Copy the volume to another pool under the same name. The destroy must not delete this copy.
    let other = json!({ "name": "vault", "driver": "dir" });
    observer.post("/1.0/storage-pools", &other)?;
    let copy = json!({
        "name": "data-data", "type": "custom", "content_type": "filesystem",
        "source": { "type": "copy", "pool": POOL, "name": "data-data" },
    });
    let vault = "/1.0/storage-pools/vault";
    observer.post(&format!("{vault}/volumes/custom"), &copy)?;
    workspace
        .destroy()?
        .succeeded()?
        .says("undeclared pool: vault/data-data")?;
    let left = volumes(observer, "data")?;
    ensure!(left.len() == 1 && left[0]["name"] == "backup", "{left:#?}");
    let backups = [
        format!("/1.0/storage-pools/{POOL}/volumes/custom/backup"),
        format!("{vault}/volumes/custom/data-data"),
        vault.to_owned(),
    ];
    for path in backups {
        observer.remove(&path)?;
    }
    Ok(())
}

/// Checks that an apply refuses to change a volume's `pool`, because the app would get an empty volume there.
fn stays_in_its_pool(
    workspace: &Workspace,
    observer: &Observer,
    write: impl Fn(&'static str, &str) -> Result<()>,
) -> Result<()> {
    let other = json!({ "name": "spare", "driver": "dir" });
    observer.post("/1.0/storage-pools", &other)?;
    write(VERSION_2, "")?;
    let text = fs::read_to_string(workspace.folder().join("main.tf"))?;
    let moved = text.replace(
        "path = \"/www/data\"",
        "pool = \"spare\", path = \"/www/data\"",
    );
    workspace.write("main.tf", &moved)?;
    workspace.apply_fails_with("The volume data-data is in the pool local")?;
    expect_marker(observer, VERSION_2)?;
    let spare = observer.list("/1.0/storage-pools/spare/volumes/custom")?;
    ensure!(spare.is_empty(), "{spare:?}");
    write(VERSION_2, "")?;
    workspace.expect_empty_plan()?;
    observer.remove("/1.0/storage-pools/spare")
}

fn pinned(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "exclusive-pinned", "validate-pinned")?;
    let hcl = |image| app("pinned", 2, image, DELETE_VOLUMES);
    workspace.deploy(&hcl(VERSION_1))?;
    let first = expect_serving(&observer, "pinned", 2, VERSION_1)?;
    let volumes_before = volumes(&observer, "pinned")?;
    for workload in &first {
        let ordinal = &workload.ordinal;
        let volume = volumes_before
            .iter()
            .find(|volume| volume["config"]["user.homelab-ops.member"] == ordinal.as_str());
        let location = volume.context("a volume of each replica")?["location"].clone();
        ensure!(
            location == workload.location.as_str(),
            "{} is on {}, its volume on {location}",
            workload.name,
            workload.location
        );
    }
    workspace.main(&hcl(VERSION_2))?;
    let (apply, seen) = watch(&observer, "pinned", || workspace.apply())?;
    apply.succeeded()?;
    seen.expect_served(1, MIN_HEALTHY_TIME)?;
    let second = expect_serving(&observer, "pinned", 2, VERSION_2)?;
    for workload in &second {
        let before = first.iter().find(|one| one.ordinal == workload.ordinal);
        let before = &before.context("the same replica")?.location;
        ensure!(*before == workload.location, "{} has moved", workload.name);
    }
    ensure!(
        volumes(&observer, "pinned")?.len() == 2,
        "expected exactly one volume per replica"
    );
    workspace.destroy_after_empty_plan()?;
    let left = volumes(&observer, "pinned")?;
    ensure!(left.is_empty(), "{left:#?}");
    Ok(())
}
