//! Tests the edits after which an app could start without its data: a first volume, and a renamed resource.

use anyhow::{Result, ensure};

use super::strict::{expect_refusal, workspace};
use crate::lab::{Incus, Kind, Lab};
use crate::scenario::Context;
use crate::scenarios::exec_in;

const WRITE: &str = "busybox mkdir -p /srv && cd /srv && busybox mkdir -p -m 700 a/b && echo one >'a/b/c d' && busybox ln -s a/b link \
    && busybox dd if=/dev/urandom of=large bs=1M count=20 && busybox chown -R 70:71 a large && busybox chmod 4750 large \
    && busybox mkdir -p /opt/app && echo two >/opt/app/notes";

const READ: &str = "cd /srv && busybox find a large | busybox sort | while read -r path; do \
    busybox stat -c '%n %u:%g %a %Y' \"$path\"; done && busybox md5sum large 'link/c d' /opt/app/notes";

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up_with("first-volume", 1, Incus::V7)?;
    lab.connect_default_profile()?;
    let (registry, observer, workspace) =
        (lab.registry()?, lab.observer(), workspace(context, &lab)?);
    registry.push_as("db", "1", Kind::WithVolume("/srv"), "v1")?;
    let app = |name: &str, more: &str| {
        format!(
            r#"resource "homelab_app" "{name}" {{
  name     = "{name}"
  replicas = 1
  image    = {{ reference = "{}/db:1" }}
  health   = {{ min_healthy_time = "1s", healthy_deadline = "5s" }}
  workload = {{ stop_grace_period = "1s" }}
  {more}
}}
"#,
            registry.server()
        )
    };
    let sh = |script: &str| {
        let name = observer.only_workload("db")?.name;
        exec_in(&observer, &name, &format!("({script}) >/output"))?;
        observer.read_file(&name, "/output")
    };
    workspace.deploy(&app("db", r#"start_without = ["/srv"]"#))?;
    sh(WRITE)?;
    let volumes = r#"volumes = { data = { path = "/srv" }, notes = { path = "/opt/app" } }"#;
    let kept = app("db", volumes);

    let tried = kept
        .replace("data =", "old =")
        .replace("notes =", "older =");
    workspace.main(&tried.replace(
        "health   = {",
        "health   = { check = { tcp = { port = 9 } },",
    ))?;
    workspace.apply()?.failed()?;
    sh("echo later >>/opt/app/notes")?;
    let before = sh(READ)?;
    expect_refusal(&workspace, &tried, "another name")?;
    workspace.deploy(&kept)?;
    workspace.deploy(
        &kept
            .replace("\"1s\" }", "\"2s\" }")
            .replace("workload = {", "workload = { environment = { A = \"b\" },"),
    )?;
    let after = sh(READ)?;
    ensure!(
        after == before && after.contains("70:71 4750"),
        "{before} became {after}"
    );

    expect_refusal(
        &workspace,
        &app("pg", volumes),
        r#"start_without = ["db-data", "db-notes"]"#,
    )?;
    ensure!(sh(READ)? == before, "the refusal has changed the app");
    ensure!(observer.workloads("pg")?.is_empty(), "an empty twin runs");
    workspace.main(&kept.replace("db:1", "db:typo"))?;
    workspace.apply()?.failed()?.says_not("start_without")?;
    workspace.destroy()?.succeeded()?;
    expect_refusal(
        &workspace,
        &kept.replace("data =", "files ="),
        r#"["db-data", "db-old"]"#,
    )
}
