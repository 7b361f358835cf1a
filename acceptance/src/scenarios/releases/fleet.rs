//! Tests the current provider against a cluster that an earlier release of the provider set up.

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::super::adoption::InstanceSnapshot;
use super::super::agent::site::AGENT_TIMEOUT;
use super::super::endpoint;
use super::super::service::client::Client;
use super::super::service::site::forwards;
use super::restore::{restore, upload};
use super::servers::Servers;
use super::{Content, Release, features, points, project};
use crate::lab::{Incus, Lab, POOL};
use crate::observer::{Observer, Workload};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::workspace::Workspace;

const LEFT: &str = "/data/left";

/// A lab with a release's fleet, after the first apply of the current build.
struct Fleet {
    workspace: Workspace,
    servers: Option<Servers>,
    lab: Lab,
    /// The content of `main.tf`.
    text: String,
}

/// Checks only the upgrade, without later changes.
pub(super) fn upgraded(context: &Context, release: &Release) -> Result<()> {
    let Fleet { servers, lab, .. } = upgrade(context, release)?;
    drop(servers);
    lab.down()
}

fn upgrade(context: &Context, release: &Release) -> Result<Fleet> {
    let incus = if release.has_oci_images() {
        Incus::V7
    } else {
        Incus::V6
    };
    let lab = Lab::up_with(release.folder.trim_end_matches("-release"), 3, incus)?;
    let servers = release
        .has_oci_images()
        .then(|| Servers::start(&lab, release))
        .transpose()?;
    let observer = lab.observer();
    let instances = restore(context, &lab, release)?;
    let db = observer.only_workload("db")?;
    leave(&observer, &db.name)?;
    let mut names: Vec<&str> = instances.iter().map(String::as_str).collect();
    names.retain(|name| !release.replaces.contains(name));
    let before = InstanceSnapshot::of(&observer, &names)?;

    let mut workspace = context.workspace(release.folder)?;
    // The fleets of all releases run at the same time, and each upgrades three agents in turn.
    workspace.set_timeout(Duration::from_secs(600));
    workspace.enter(&lab);
    workspace.set("HOMELAB_ENDPOINTS", &endpoint(&lab.first().socket()));
    // The fixture's state pins the certificate of the cluster on which it was recorded. Pin the lab's instead.
    let server = observer.server_info("certificate_fingerprint")?;
    workspace.set("HOMELAB_SERVER_FINGERPRINTS", &server);
    // The fleets before 0.4.0 have machines without `root_disk`, and this scenario replaces them.
    let lenient = "provider \"homelab\" { strict = false }";
    let text = release
        .configuration("fleet.tf")?
        .replace("provider \"homelab\" {}", lenient);
    workspace.write("main.tf", &text)?;
    let is_project = release.content == Content::Project;
    if is_project {
        project::open(context, &mut workspace, &observer, release)?;
    }
    workspace.run(&["get", "-no-color"])?.succeeded()?;
    fs::copy(
        release.path("state.json"),
        workspace.folder().join("terraform.tfstate"),
    )?;

    expect_changes(&workspace, release)?;
    workspace.write("terraform.tfvars", "fails = false\n")?;
    expect_changes(&workspace, release)?;
    workspace.apply()?.succeeded()?;
    if release.content == Content::Failover {
        features::use_each(context, &workspace, &observer)?;
    }
    before.is_untouched(&observer)?;
    expect_at_rest(&lab, &workspace, release)?;
    if is_project {
        project::expect_recorded(&workspace, &observer)?;
    }
    Ok(Fleet {
        workspace,
        servers,
        lab,
        text,
    })
}

/// Upgrades the fleet, and then changes, restores and destroys its apps.
pub(super) fn taken_over(context: &Context, release: &Release) -> Result<()> {
    let Fleet {
        mut workspace,
        servers,
        lab,
        text,
    } = upgrade(context, release)?;
    let observer = lab.observer();
    let db = observer.only_workload("db")?;
    let successor = |one: &Workload| format!("web-{}-g{}", one.ordinal, one.generation + 1);
    let web: Vec<String> = observer.workloads("web")?.iter().map(successor).collect();
    let rolled = text.replace("STEP = \"2\"", "STEP = \"3\"");
    workspace.write("main.tf", &rolled)?;
    workspace.apply()?.succeeded()?;
    expect_workloads(&observer, "web", &web)?;
    let db = format!("db-g{}", db.generation + 1);
    expect_workloads(&observer, "db", std::slice::from_ref(&db))?;
    let marker = observer.read_file(&db, LEFT)?;
    ensure!(marker == "kept", "the data is gone: {marker:?}");
    expect_at_rest(&lab, &workspace, release)?;

    let scaled = rolled.replace("replicas = 2", "replicas = 1");
    workspace.write("main.tf", &scaled)?;
    workspace.apply()?.succeeded()?;
    expect_workloads(&observer, "web", &web[..1])?;
    expect_at_rest(&lab, &workspace, release)?;

    if release.content == Content::Backups {
        points::restore_each(context, &workspace, &observer, release)?;
        points::delete_rescue_volumes(&observer)?;
    }
    if release.content == Content::Project {
        project::convert(context, &mut workspace)?;
        project::change_and_restore(&workspace, &observer, release)?;
        fs::remove_file(workspace.folder().join("agent.tf"))?;
    }

    // Remove only the apps. The members and the network stay.
    let (others, _) = text.split_once("locals {").context("apps come last")?;
    workspace.write("main.tf", others)?;
    workspace.write("terraform.tfvars", "")?;
    workspace.apply()?.succeeded()?;
    let mut left = observer.instances("default")?;
    // A destroy keeps an imported instance as a stopped rescue instance.
    left.retain(|one| {
        one["config"]["user.homelab-ops.rescue-of"] != "pet" || one["status"] != "Stopped"
    });
    ensure!(left.is_empty(), "instances are left: {left:#?}");
    let volumes = format!("/1.0/storage-pools/{POOL}/volumes/custom");
    let left = observer.list(&volumes)?;
    ensure!(left.is_empty(), "volumes are left: {left:#?}");
    let left = observer.list(&forwards())?;
    ensure!(left.is_empty(), "forwards are left: {left:#?}");
    workspace.expect_empty_plan()?;
    drop(servers);
    lab.down()
}

/// Writes a file into the volume of an instance.
fn leave(observer: &Observer, instance: &str) -> Result<()> {
    let path = format!("/1.0/instances/{instance}/files?path={LEFT}");
    upload(observer, &path, &[("X-Incus-type", "file")], b"kept")
}

/// Checks that a plan changes exactly the resources in [`Release::changes`], and names the workloads that it replaces.
fn expect_changes(workspace: &Workspace, release: &Release) -> Result<()> {
    let told = workspace.expect_changes()?.describe();
    let planned = workspace.planned()?;
    let changes = planned["resource_changes"].as_array();
    let changed: Vec<&Value> = changes
        .into_iter()
        .flatten()
        .filter(|one| one["change"]["actions"] != json!(["no-op"]) && one["mode"] == "managed")
        .map(|one| &one["address"])
        .collect();
    ensure!(changed == release.changes, "{changed:?} change: {told}");
    let is_named = |name: &&str| told.contains(name);
    ensure!(
        release.replaces.iter().all(is_named),
        "the plan hides a restart: {told}"
    );
    Ok(())
}

/// Checks that the plan is empty and that every address in `release.endpoints` answers.
fn expect_at_rest(lab: &Lab, workspace: &Workspace, release: &Release) -> Result<()> {
    workspace.expect_empty_plan()?.says_all(release.warnings)?;
    for endpoint in release.endpoints {
        let client = Client::new(lab, endpoint)?;
        wait_until(&format!("{endpoint} answers"), AGENT_TIMEOUT, || {
            Ok(client.answers_at_once())
        })?;
    }
    Ok(())
}

fn expect_workloads(observer: &Observer, app: &str, names: &[String]) -> Result<()> {
    let workloads = observer.workloads(app)?;
    let found: Vec<&str> = workloads.iter().map(|one| one.name.as_str()).collect();
    ensure!(
        found == names && workloads.iter().all(|one| one.is_running()),
        "{workloads:#?}"
    );
    Ok(())
}
