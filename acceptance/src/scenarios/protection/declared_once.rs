//! Tests one declaration of the backups for a whole project, and its return on a new server.

use anyhow::{Context as _, Result, ensure};

use super::site;
use crate::lab::{Mirror, S3, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::agent::site::Site;
use crate::scenarios::{App, exec_in};

const APPS: [&str; 2] = ["db", "web"];

fn hcl(every: &str) -> String {
    let (repository, id, key) = (S3::repository(), S3::KEY_ID, S3::SECRET_KEY);
    let web = App {
        more: "stack = homelab_stack.wiki.name\nvolumes = { data = { path = \"/data\", pool = \"data\" } }\n".to_owned(),
        ..App::new("web", 1, VERSION_1)
    };
    let (db, web) = (
        site::small_app("db", "backup = local.backup\n"),
        web.exclusive_hcl(),
    );
    format!(
        r#"{db}{web}
locals {{
  backup = {{
    repository         = "{repository}"
    every              = "{every}"
    keep               = {{ last = 1 }}
    secrets_wo         = {{ RESTIC_PASSWORD = local.secrets.backup, AWS_ACCESS_KEY_ID = "{id}", AWS_SECRET_ACCESS_KEY = "{key}" }}
    secrets_wo_version = local.secret_versions.backup
  }}
}}
resource "homelab_stack" "wiki" {{
  name   = "wiki"
  backup = local.backup
}}
"#
    )
}

fn up(context: &Context, name: &str) -> Result<(Site, Mirror, S3)> {
    let (mut site, mirror) = site::one_server(context, name)?;
    site.workspace
        .set("TF_VAR_state_key", "the passphrase of the project");
    let s3 = site.lab.s3(&context.file("once.s3"))?;
    Ok((site, mirror, s3))
}

fn in_apps(site: &Site, script: &str) -> Result<()> {
    APPS.iter().try_for_each(|app| {
        let workload = site.observer.only_workload(app)?;
        exec_in(
            &site.observer,
            &workload.name,
            &format!("app={app}; {script}"),
        )
    })
}

pub(super) fn run(context: &Context) -> Result<()> {
    let project = context.file("once.tar").display().to_string();
    back_up(context, &project).context("on the first server")?;
    restore_before_start(context, &project).context("in a drill")?;
    restore(context, &project).context("on the new server")
}

/// Leaves the files that git would have in the archive `project`.
fn back_up(context: &Context, project: &str) -> Result<()> {
    let (site, _mirror, _s3) = up(context, "once")?;
    let workspace = site.declare(&hcl("1d"))?;
    let secret = format!("{} secret", context.programs.homelabctl()?.display());
    workspace
        .shell(&format!(
            "{secret} generate backup && tar cf {project} *.tf secrets.json"
        ))?
        .succeeded()?;
    workspace.apply_to_empty_plan()?;
    site.deploy(&hcl("2d"))?.says("2 changed")?;

    let mut profiles = site
        .observer
        .list("/1.0/profiles?project=homelab&recursion=1")?;
    profiles.retain(|one| one.to_string().contains("RESTIC_PASSWORD"));
    let names = Vec::from_iter(profiles.iter().filter_map(|one| one["name"].as_str()));
    ensure!(
        names.len() == 2 && names.iter().all(|name| name.starts_with("backup.")),
        "the secrets are in {names:?}"
    );
    ensure!(
        !workspace.state()?.to_string().contains("RESTIC_PASSWORD"),
        "the state has the secrets"
    );

    in_apps(&site, "echo $app >/data/note")?;
    site.ctl("backup --all").map(drop)
}

fn restore(context: &Context, project: &str) -> Result<()> {
    let (site, _mirror, _s3) = up(context, "once-new")?;
    site.workspace
        .shell(&format!("tar xf {project}"))?
        .succeeded()?;
    site.deploy(&hcl("2d"))?;
    let (has_succeeded, printed) = site.try_ctl("backup --all")?;
    ensure!(
        !has_succeeded && printed.matches("--start-again").count() == 2,
        "{printed}"
    );

    site.ctl("restore --all --yes")?;
    in_apps(
        &site,
        "read -r note </data/note && [ $note = $app ] && echo >/data/later",
    )?;
    site.ctl("restore --all --yes")?;
    in_apps(&site, "[ -f /data/later ]")?;

    site.ctl("backup --all")?;
    let printed = site.ctl("backup --all --take-over --yes")?;
    ensure!(
        printed.matches("belong to this fleet").count() == 2,
        "{printed}"
    );
    site.workspace.expect_empty_plan().map(drop)
}

/// Follows the manual, by which no app runs before it has its data.
fn restore_before_start(context: &Context, project: &str) -> Result<()> {
    let (site, _mirror, _s3) = up(context, "once-drill")?;
    site.workspace
        .shell(&format!("tar xf {project}"))?
        .succeeded()?;
    let units = ["--stack wiki", "db"];
    for unit in units {
        site.ctl(&format!("stop --new {unit}"))?;
    }
    site.deploy(&hcl("2d"))?;
    site.ctl("restore --all --yes")?;
    ensure!(in_apps(&site, "true").is_err(), "the apps have started");
    for unit in units {
        site.ctl(&format!("start {unit}"))?;
    }
    in_apps(&site, "read -r note </data/note && [ $note = $app ]")
}
