//! Tests what an apply refuses by default, that each printed line works, and that a destroy always does.

use anyhow::{Result, ensure};

use crate::lab::{Incus, Kind, Lab, POOL};
use crate::scenario::Context;
use crate::scenarios::agent::site::agent;
use crate::scenarios::{NOT_STRICT, exec_in, provider_for};
use crate::workspace::{Run, Workspace};

const REFUSES: &str = "The apply refuses";

pub(super) fn workspace(context: &Context, lab: &Lab) -> Result<Workspace> {
    let block = provider_for(lab, "homelab").replace(NOT_STRICT, "");
    let mut workspace = context.workspace(lab.id())?.with_provider_block(block);
    workspace.inside(lab.first().namespace());
    Ok(workspace)
}

/// Expects a warning of the plan, and an error of the apply that prints `line`.
pub(super) fn expect_refusal(workspace: &Workspace, text: &str, line: &str) -> Result<()> {
    workspace.main(text)?;
    let run = workspace
        .apply()?
        .failed()?
        .says_not("creates it again, empty")?;
    let words = Vec::from_iter(run.output.split_whitespace()).join(" ");
    let (plan, error) = words.split_once("Error:").unwrap_or_default();
    ensure!(
        plan.contains(REFUSES) && error.contains(REFUSES) && error.contains(line),
        "expected {line}: {}",
        run.output
    );
    Ok(())
}

/// Expects that an apply with `-replace` fails.
pub(super) fn replace(workspace: &Workspace, address: &str) -> Result<Run> {
    let replace = format!("-replace={address}");
    workspace
        .run(&["apply", "-no-color", "-auto-approve", &replace])?
        .failed()
}

pub(super) fn data(context: &Context) -> Result<()> {
    let lab = Lab::up_with("strict", 1, Incus::Os)?;
    lab.connect_default_profile()?;
    let (registry, observer, workspace) =
        (lab.registry()?, lab.observer(), workspace(context, &lab)?);
    registry.push_as("db", "1", Kind::WithVolume("/srv"), "v1")?;
    let app = |name: &str, volume: &str, more: &str| {
        format!(
            r#"resource "homelab_app" "db" {{
  name     = "{name}"
  replicas = 1
  image    = {{ reference = "{}/db:1" }}
  volumes  = {{ {volume} = {{ path = "/kept" }} }}
  health   = {{ min_healthy_time = "1s" }}
  workload = {{ stop_grace_period = "1s" }}
  {more}
}}
"#,
            registry.server()
        )
    };
    let [of_path, of_data, of_files] = ["", r#", "db-data""#, r#", "db-files""#]
        .map(|more| format!(r#"start_without = ["/srv"{more}]"#));
    let typo = "on_destroy = { delete_volume = true }";
    let lose = |volume: &str| {
        observer.remove(&format!(
            "/1.0/storage-pools/{POOL}/volumes/custom/{volume}"
        ))
    };
    let running = || -> Result<_> {
        Ok((
            observer.pid(&observer.only_workload("db")?.name)?,
            workspace.attributes("homelab_app.db")?["revision"].take(),
        ))
    };

    expect_refusal(&workspace, &app("db", "data", ""), &of_path)?;
    ensure!(observer.workloads("db")?.is_empty(), "a refused app runs");
    workspace.deploy(&app("db", "data", &format!("{of_path}\non_destroy = {{}}")))?;
    let before = running()?;
    workspace
        .shell("tofu plan -no-color -state=lost.tfstate")?
        .says("creates what exists already")?;
    workspace.main(&app("db", "data", &of_path).replace("db:1", "db:l"))?;
    workspace.expect_changes()?.says("is not available")?;
    // OpenTofu sees no change in this typo.
    expect_refusal(
        &workspace,
        &app("db", "data", &format!("{of_path}\n{typo}")),
        "`delete_volumes`",
    )?;
    replace(&workspace, "homelab_app.db")?
        .says("`delete_volumes`")?
        .says_not("exists already")?;
    expect_refusal(&workspace, &app("db", "files", &of_path), &of_data)?;
    expect_refusal(&workspace, &app("pg", "data", &of_path), &of_data)?;
    let first = format!("{of_path}\nlifecycle {{ create_before_destroy = true }}");
    expect_refusal(&workspace, &app("pg", "data", &first), &of_data)?;
    ensure!(observer.workloads("pg")?.is_empty(), "an empty twin runs");
    let edited = |more: &str, old: &str, new: &str| app("db", "data", more).replace(old, new);
    expect_refusal(&workspace, &edited(&of_path, "/kept", "/other"), &of_data)?;
    expect_refusal(&workspace, &edited(&of_path, "volumes ", "# "), &of_data)?;
    let renamed = |hcl: String| hcl.replace(r#""homelab_app" "db""#, r#""homelab_app" "new""#);
    for hcl in [
        edited(&of_path, "volumes ", "# "),
        app("pg", "files", &of_path),
    ] {
        expect_refusal(&workspace, &renamed(hcl), &of_data)?;
    }
    workspace.deploy(&app("db", "data", &of_data))?;
    workspace
        .expect_empty_plan()?
        .says("no longer needs \"db-data\"")?;
    workspace.deploy(&app("db", "data", &of_path))?;
    workspace.expect_empty_plan()?.says_not("with homelab_")?;
    ensure!(
        running()? == before,
        "a refusal or a consent has changed the app"
    );
    workspace.deploy(&app("db", "files", &of_data))?;

    // OpenTofu sees no change in a secret either.
    let with_secret = |value: &str, version: u8| {
        let secret = format!("secrets_wo = {{ KEY = {value:?} }}\nsecrets_wo_version = {version}");
        app("db", "files", &format!("{of_path}\n{secret}"))
    };
    workspace.deploy(&with_secret("leaked", 1))?;
    expect_refusal(&workspace, &with_secret("new", 1), "secrets_wo_version = 2")?;
    workspace.deploy(&with_secret("new", 2))?;

    // The lab's pool has the driver dir, and the file is sparse.
    registry.push_as("db", "2", Kind::WithVolume("/srv"), "v2")?;
    let workload = observer.only_workload("db")?.name;
    exec_in(
        &observer,
        &workload,
        "busybox dd of=/kept/large bs=1M seek=1100 count=0",
    )?;
    workspace.main(&with_secret("new", 2).replace("db:1", "db:2"))?;
    workspace.apply_fails_with("has over 1 GiB")?;
    exec_in(&observer, &workload, "busybox rm /kept/large")?;
    workspace.deploy(&app("db", "files", &of_path))?;

    let stack = |more: &str| {
        format!(
            "resource \"homelab_stack\" \"s\" {{\n  name = \"s\"\n  volumes = {{ media = {{}} }}\n  {more}\n}}\n"
        )
    };
    let lose_files = || {
        observer.delete(&observer.only_workload("db")?.name)?;
        lose("db-files")
    };
    lose_files()?;
    expect_refusal(&workspace, &app("db", "files", &of_path), &of_files)?;
    let (emptied, of_media) = (
        app("db", "files", &of_files),
        r#"start_without = ["stack.s.media"]"#,
    );
    workspace.deploy(&(stack("") + &emptied))?;
    lose("stack.s.media")?;
    expect_refusal(&workspace, &(stack("") + &emptied), of_media)?;
    workspace.deploy(&(stack(of_media) + &emptied))?;

    lose_files()?;
    workspace.main(&(stack("") + &app("pg", "files", typo)))?;
    workspace.apply_fails_with("Error: Unknown setting")?;
    workspace
        .destroy()?
        .succeeded()?
        .says("2 destroyed")
        .map(drop)
}

pub(super) fn replicas_and_agent(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up_with("strict-replicas", 1, Incus::V7)?;
    lab.connect_default_profile()?;
    let (registry, workspace) = (lab.registry()?, workspace(context, &lab)?);
    for tag in ["1", "2"] {
        registry.push_as("db", tag, Kind::WithVolume("/srv"), tag)?;
    }
    let app = |tag: u8, more: &str| {
        format!(
            r#"resource "homelab_app" "db" {{
  name     = "db"
  replicas = 2
  image    = {{ reference = "{}/db:{tag}" }}
  volumes  = {{ data = {{ path = "/srv" }} }}
  health   = {{ min_healthy_time = "1s" }}
  workload = {{ stop_grace_period = "1s" }}
  {more}
}}
"#,
            registry.server()
        )
    };
    let consent = "snapshot_before_upgrade = false";
    workspace.deploy(&app(1, ""))?;
    expect_refusal(&workspace, &app(2, ""), consent)?;
    workspace.deploy(&app(2, consent))?;

    let notifying = |format: &str, version: u8| {
        agent(&format!(
            "  health = {{ min_healthy_time = \"1s\" }}\n  notify_wo_version = {version}\n  \
             notify_wo = {{ url = \"http://10.99.0.254:9/alerts\", format = \"{format}\" }}\n"
        ))
    };
    workspace.deploy(&notifying("json", 1))?;
    workspace.expect_empty_plan()?;
    expect_refusal(&workspace, &notifying("ntfy", 1), "notify_wo_version = 2")?;
    workspace.deploy(&notifying("ntfy", 2))?;
    workspace.destroy_after_empty_plan()
}

pub(super) fn lockout(context: &Context) -> Result<()> {
    let lab = Lab::up_with("lockout", 2, Incus::Os)?.through_first();
    let (workspace, address) = (workspace(context, &lab)?, lab.member("m2")?.address());
    let member = |more: &str| {
        format!(
            "resource \"homelab_cluster_member\" \"m2\" {{\n  name = \"m2\"\n  address = \"{address}\"\n  storage = {{ pool = \"local\", driver = \"dir\" }}\n  {more}\n}}\n"
        )
    };
    let is_member = || lab.observer().exists("/1.0/cluster/members/m2");
    let consent = "allow_lockout = true";
    workspace.deploy(&member(""))?;
    workspace.expect_empty_plan()?.says_not("two members")?;
    replace(&workspace, "homelab_cluster_member.m2")?.says(consent)?;
    expect_refusal(&workspace, "", consent)?;
    ensure!(is_member()?, "a refusal has removed the member");
    workspace.deploy(&member(&format!(
        "{consent}\non_destroy = {{ force = true }}"
    )))?;
    let typo = member(&format!("{consent}\non_destroy = {{ forse = true }}"));
    workspace.main(&typo.replace("name = \"m2\"", "name = \"m9\""))?;
    workspace.apply_fails_with("Error: Unknown setting")?;
    workspace.main(&typo)?;
    replace(&workspace, "homelab_cluster_member.m2")?.says("Error: Unknown setting")?;
    ensure!(is_member()?, "a refused replacement has removed the member");
    workspace.destroy()?.succeeded()?;
    ensure!(!is_member()?, "the member has stayed");
    Ok(())
}
