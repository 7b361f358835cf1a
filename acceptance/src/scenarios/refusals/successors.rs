//! Tests the creates that follow a destroy, in the same apply or in a later one.

use anyhow::{Result, ensure};

use super::strict::{expect_refusal, replace, workspace};
use crate::lab::{Incus, Kind, Lab, Registry, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::workspace::Workspace;

const DATA: &str = r#"volumes = { data = { path = "/srv" } }"#;
const NO_DATA: &str = r#"start_without = ["/srv"]"#;

struct Site {
    workspace: Workspace,
    registry: Registry,
    lab: Lab,
}

impl Site {
    /// Starts a server whose registry has the programs `db` and `web`.
    fn up(context: &Context, id: &str) -> Result<Self> {
        let lab = Lab::up_with(id, 1, Incus::Os)?;
        lab.connect_default_profile()?;
        let registry = lab.registry()?;
        for program in ["db", "web"] {
            registry.push_as(program, "1", Kind::WithVolume("/srv"), program)?;
        }
        Ok(Self {
            workspace: workspace(context, &lab)?,
            registry,
            lab,
        })
    }

    /// Declares the app `name` as the resource `label`.
    fn app(&self, label: &str, name: &str, image: &str, more: &str) -> String {
        format!(
            r#"resource "homelab_app" "{label}" {{
  name     = "{name}"
  type     = "generic-exclusive"
  replicas = 1
  image    = {{ reference = "{}/{image}" }}
  health   = {{ min_healthy_time = "1s" }}
  workload = {{ stop_grace_period = "1s" }}
  {more}
}}
"#,
            self.registry.server()
        )
    }

    fn pid(&self, app: &str) -> Result<u32> {
        let observer = self.lab.observer();
        observer.pid(&observer.only_workload(app)?.name)
    }
}

pub(super) fn returning(context: &Context) -> Result<()> {
    let site = Site::up(context, "returning")?;
    let workspace = &site.workspace;
    let stacks = ["a", "b"].map(|name| {
        format!(
            "resource \"homelab_stack\" \"{name}\" {{\n  name = \"{name}\"\n  volumes = {{ media = {{}}, films = {{}} }}\n}}\n"
        )
    });
    let stacks = stacks.concat();
    let mounts = r#"stack = homelab_stack.a.name
  volumes = { data = { path = "/srv" }, media = { path = "/media", from_stack = "media" } }"#;
    let db = site.app("db", "db", "db:1", mounts);
    workspace.deploy(&(stacks.clone() + &db))?;
    workspace.deploy(&stacks)?;
    for (old, new, data) in [
        ("= \"db\"", "= \"pg\"", "db-data"),
        ("stack.a.", "stack.b.", "stack.a.media"),
        ("= \"media\"", "= \"films\"", "stack.a.media"),
        ("{ data =", r#"{ x = { path = "/srv/x" }, data ="#, "/srv/x"),
    ] {
        let line = format!("start_without = [{data:?}]");
        expect_refusal(workspace, &(stacks.clone() + &db.replace(old, new)), &line)?;
    }
    let stacks = stacks + &site.app("web", "web", "web:1", DATA);
    workspace.deploy(&stacks)?;
    let pg =
        |more: &str| stacks.clone() + &site.app("pg", "pg", "db:1", &format!("{DATA}\n{more}"));
    workspace.deploy(&pg(r#"start_without = ["db-data"]"#))?;
    workspace.deploy(&stacks)?;
    workspace.deploy(&pg(""))?;
    workspace.destroy()?.succeeded().map(drop)
}

pub(super) fn forced_rename(context: &Context) -> Result<()> {
    let site = Site::up(context, "forced-rename")?;
    let first = format!("{DATA}\nlifecycle {{ create_before_destroy = true }}");
    site.workspace
        .deploy(&site.app("db", "db", "db:1", &first))?;
    let before = site.pid("db")?;
    site.workspace.main(&site.app("db", "pg", "db:1", &first))?;
    replace(&site.workspace, "homelab_app.db")?.says(r#"start_without = ["db-data"]"#)?;
    let twins = site.lab.observer().workloads("pg")?;
    ensure!(twins.is_empty(), "an empty twin runs");
    ensure!(site.pid("db")? == before, "the refusal has changed the app");
    site.workspace.destroy()?.succeeded().map(drop)
}

/// Returns a resource that passes `create_before_destroy` to the app `label`.
fn dependent(label: &str) -> String {
    format!(
        r#"resource "terraform_data" "record" {{
  input = homelab_app.{label}.type
  lifecycle {{ create_before_destroy = true }}
}}
"#
    )
}

pub(super) fn unseen_rename(context: &Context) -> Result<()> {
    const LINE: &str = r#"start_without = ["db-data"]"#;
    let site = Site::up(context, "unseen-rename")?;
    let workspace = &site.workspace;
    let own = |name, trigger: u8| {
        let lifecycle = "lifecycle {\ncreate_before_destroy = true\nreplace_triggered_by = [terraform_data.trigger]\n}";
        let app = site.app("db", name, "db:1", &format!("{DATA}\n{lifecycle}"));
        format!("{app}resource \"terraform_data\" \"trigger\" {{ input = {trigger} }}\n")
    };
    let inherited = |name| site.app("db", name, "db:1", DATA) + &dependent("db");
    workspace.deploy(&own("db", 1))?;
    let before = site.pid("db")?;
    expect_refusal(workspace, &own("pg", 2), LINE)?;
    workspace.run(&["taint", "homelab_app.db"])?.succeeded()?;
    expect_refusal(workspace, &own("pg", 2), LINE)?;
    expect_refusal(workspace, &inherited("pg"), LINE)?;
    let twins = site.lab.observer().workloads("pg")?;
    ensure!(twins.is_empty(), "an empty twin runs");
    ensure!(site.pid("db")? == before, "the refusal has changed the app");
    workspace.run(&["untaint", "homelab_app.db"])?.succeeded()?;
    // An app that is still declared has no successor.
    let second = site.app("two", "two", "db:1", DATA) + &dependent("two");
    workspace.deploy(&(site.app("db", "db", "db:1", DATA) + &second))?;
    workspace.run(&["taint", "homelab_app.db"])?.succeeded()?;
    workspace.main(&inherited("pg"))?;
    workspace.destroy()?.succeeded().map(drop)
}

pub(super) fn created_first(context: &Context) -> Result<()> {
    const CAUSE: &str = "from terraform_data.record";
    let site = Site::up(context, "created-first")?;
    let workspace = &site.workspace;
    workspace.deploy(&(site.app("db", "db", "db:1", DATA) + &dependent("db")))?;
    workspace.expect_empty_plan()?.says_not(CAUSE)?;
    let plan = ["plan", "-no-color", "-replace=homelab_app.db"];
    workspace.run(&plan)?.failed()?.says(CAUSE)?;
    workspace.run(&["taint", "homelab_app.db"])?.succeeded()?;
    workspace.expect_changes()?.says(CAUSE)?;
    // The cure that the message names.
    let targeted = workspace.run_targeted("apply", "homelab_app.db")?;
    targeted.succeeded()?;
    workspace.destroy()?.succeeded().map(drop)
}

pub(super) fn returning_machine(context: &Context) -> Result<()> {
    const LINE: &str = r#"start_without = ["home-root_disk"]"#;
    let lab = Lab::up_with("returning-machine", 1, Incus::V7)?;
    let workspace = &workspace(context, &lab)?;
    let machine = |name: &str, more: &str| {
        format!(
            r#"resource "homelab_app" "{name}" {{
  name      = "{name}"
  replicas  = 1
  image     = {{ alias = "{VERSION_1}" }}
  root_disk = {{ keep = true }}
  health    = {{ min_healthy_time = "1s" }}
  workload  = {{ stop_grace_period = "1s" }}
  {more}
}}
"#
        )
    };
    workspace.deploy(&machine("home", ""))?;
    workspace.deploy("")?;
    expect_refusal(workspace, &machine("house", ""), LINE)?;
    let twins = lab.observer().workloads("house")?;
    ensure!(twins.is_empty(), "an empty machine runs");
    workspace.deploy(&machine("house", LINE))?;
    workspace.destroy()?.succeeded().map(drop)
}

pub(super) fn edited_file(context: &Context) -> Result<()> {
    let site = Site::up(context, "replaced-file")?;
    let observer = site.lab.observer();
    let app = |other: &str| {
        let files = format!(
            r#"files = {{ "/etc/theme" = {{ content = "light" }}, "/etc/other" = {{ content = "{other}" }} }}"#
        );
        site.app("db", "db", "db:1", &format!("{DATA}\n{files}"))
    };
    site.workspace.deploy(&app("one"))?;
    exec_in(&observer, "db-g0", "printf dark >/etc/theme")?;
    for other in ["one", "two"] {
        let old = observer.only_workload("db")?.name;
        site.workspace.main(&app(other))?;
        let arguments = ["apply", "-auto-approve", "-replace=homelab_app.db"];
        site.workspace.run(&arguments)?.succeeded()?;
        let new = observer.only_workload("db")?.name;
        let read = |path| observer.read_file(&new, path);
        let texts = [read("/etc/theme")?, read("/etc/other")?];
        ensure!(texts == ["dark", other], "{texts:?}");
        let is_left = observer.exists(&format!("/1.0/instances/{old}"))?;
        ensure!(!is_left, "{old} has stayed");
    }
    site.workspace.destroy_after_empty_plan()
}

pub(super) fn wrong_tag(context: &Context) -> Result<()> {
    let site = Site::up(context, "wrong-tag")?;
    let workspace = &site.workspace;
    workspace.deploy(&site.app("old", "web", "web:1", NO_DATA))?;
    let before = site.pid("web")?;
    for (label, name) in [("new", "web"), ("new", "www"), ("old", "www")] {
        let renamed = site.app(label, name, "web:typo", NO_DATA);
        expect_refusal(workspace, &renamed, "App web keeps running")?;
        ensure!(site.pid("web")? == before, "the app has restarted");
    }
    let service = "service = { ports = [\"8120:80\"] }";
    workspace.deploy(&site.app("new", "www", "web:1", &format!("{DATA}\n{service}")))?;
    // Another app takes over the port of an app with data.
    workspace.main(&site.app("db", "db", "db:1", &format!("{NO_DATA}\n{service}")))?;
    for _ in 0..3 {
        workspace.expect_changes()?;
    }
    workspace.apply()?.succeeded()?;
    workspace.destroy_after_empty_plan()
}
