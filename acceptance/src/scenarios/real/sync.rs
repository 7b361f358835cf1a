//! Follows the guide for a sync that runs in the cluster. The git server and the backend are on the operator's computer.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::lab::{Incus, Lab, VERSION_1, VERSION_2};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::packaging::installed::Installed;
use crate::scenarios::state::postgres::{self, Postgres};
use crate::scenarios::{App, expect_serving};
use crate::tofu::repository;
use crate::workspace::Workspace;

const PAGE: &str = "docs/guides/git-and-state.md";
const OPERATOR: &str = "10.99.0.2";

const GIT: &str = r#"
git config --global user.name operator; git config --global user.email operator@example.org
git init -q -b main .; git init -q -b main --bare home/git/infra.git
mkdir home/git/cgi-bin
printf '#!/bin/sh\nGIT_PROJECT_ROOT=%s/home/git GIT_HTTP_EXPORT_ALL=1 exec git http-backend\n' "$PWD" >home/git/cgi-bin/git
chmod +x home/git/cgi-bin/git
"#;

const PUSH: &str = "git add *.tf *.json *.age .terraform.lock.hcl modules keys/break-glass.crt
git commit -qm change; git push -q home/git/infra.git main; git rev-parse --short=8 HEAD";

/// Installs a release that has the image of the sync. Returns the image's archive too.
fn release(context: &Context, workspace: &Workspace) -> Result<(Installed, PathBuf)> {
    let shell = |script: &str| {
        Ok::<_, anyhow::Error>(
            workspace
                .shell(script)?
                .succeeded()?
                .output
                .trim()
                .to_owned(),
        )
    };
    let tofu = shell(&format!(
        "install -D '{}' home/tofu/linux_$(dpkg --print-architecture)/tofu; echo $PWD/home/tofu",
        context.programs.tofu.display()
    ))?;
    let mirror = shell(&format!(
        "'{}/acceptance/debian-mirror'",
        repository().display()
    ))?;
    let variables = [
        ("OPENTOFU", &*tofu),
        ("DEBIAN_MIRROR", &mirror),
        ("COMPRESSION", "1"),
    ];
    let installed = Installed::from_release_with(context, workspace, &variables)?;
    let archive = shell("ls $PWD/home/dist/homelabctl/homelab-sync_*.oci.tar")?;
    Ok((installed, archive.into()))
}

pub(super) fn run(context: &Context) -> Result<()> {
    let mut workspace = context.workspace("sync-app")?;
    let (installed, built) = release(context, &workspace)?;
    let lab = Lab::up_with("sync-app", 3, Incus::V7)?;
    lab.connect_default_profile()?;
    lab.enable_nat()?;
    let (registry, _backend) = (lab.registry()?, Postgres::start(&lab)?);
    let archive = lab.directory().join("sync.tar");
    workspace.set_timeout(Duration::from_secs(900));
    fs::copy(built, &archive)?;
    let image = registry.push_archive(&archive, "homelab-sync", "1")?;

    workspace.inside(lab.operator()?);
    workspace.set("HOMELAB_PASSPHRASE", "the-typed-passphrase");
    workspace.set("PGPASSWORD", postgres::PASSWORD);
    let shell = |script: &str| {
        let key = "[ ! -f state-key.age ] || export TF_VAR_state_key=$(homelabctl key)";
        let run = installed.shell(&workspace, &format!("{key}\n{script}"))?;
        Ok::<_, anyhow::Error>(run.succeeded()?.output)
    };
    shell("homelabctl cert new --name home --output keys")?;
    let certificate = fs::read_to_string(workspace.folder().join("keys/break-glass.crt"))?;
    let trust = json!({ "name": "home", "type": "client", "certificate": certificate });
    lab.observer().post("/1.0/certificates", &trust)?;
    let endpoints =
        (lab.members().iter()).map(|one| format!(" --endpoint https://{}:8443", one.address()));
    shell(&format!(
        "homelabctl init{}{GIT}",
        String::from_iter(endpoints)
    ))?;
    let server = ["httpd", "-f", "-p", "9418", "-h", "home/git"];
    let _server = workspace.start_program(Path::new("busybox"), &server)?;

    let page = fs::read_to_string(repository().join(PAGE))?.replace("nas.home.arpa", OPERATOR);
    let block = |text: &str| {
        let block = page.split("```").find(|block| block.contains(text));
        let (_, code) = block
            .and_then(|block| block.split_once('\n'))
            .context(text.to_owned())?;
        Ok::<_, anyhow::Error>(code.to_owned())
    };
    let app = block("resource \"homelab_app\" \"sync\"")?;
    let published = format!(
        "ghcr.io/homelab-ops/homelab-sync:{}",
        env!("CARGO_PKG_VERSION")
    );
    ensure!(app.contains(&published), "{PAGE} doesn't name {published}");
    let app = app
        .replace(&published, &image)
        .replace("\"main\"]", "\"main\", \"--interval\", \"3s\"]");
    let web = |image, min_healthy_time| {
        let app = App {
            min_healthy_time,
            ..App::new("web", 1, image)
        };
        workspace.write("web.tf", &app.hcl())
    };
    workspace.write("backend.tf", &block("backend \"pg\"")?)?;
    workspace.write("sync.tf", &app)?;
    web(VERSION_1, "20s")?;
    let url = format!("echo http://{OPERATOR}:9418/cgi-bin/git/infra.git | ");
    shell(&format!(
        "{url}{}tofu init; tofu apply",
        block("secret set sync_url")?
    ))?;

    let until = |text: &str| {
        let status = || shell("homelabctl status || true");
        wait_until(text, Duration::from_secs(420), || {
            Ok(status()?.contains(text))
        })
        .with_context(|| shell("homelabctl status; homelabctl logs sync; true").unwrap_or_default())
    };
    let push = || Ok::<_, anyhow::Error>(shell(PUSH)?.trim().to_owned());
    until(&format!("applied commit {}", push()?))?;
    web(VERSION_2, "20s")?;
    until(&format!("applied commit {}", push()?))?;
    expect_serving(&lab.observer(), "web", 1, VERSION_2)?;

    let dying = lab.member(&lab.observer().only_workload("sync")?.location)?;
    let survivor = lab.members().iter().find(|one| one.name() != dying.name());
    let observer = survivor.context("no other member")?.observer();
    web(VERSION_1, "20s")?;
    let commit = push()?;
    wait_until("the rollout has begun", Duration::from_secs(180), || {
        Ok(observer.workloads("web")?.len() == 2)
    })?;
    lab.cut_power(&[dying])?;
    until(&format!("applied commit {commit}"))?;

    workspace.write(
        "sync.tf",
        &app.replace(
            "workload = {",
            "workload = { environment = { TZ = \"UTC\" },",
        ),
    )?;
    push()?;
    until("the plan would update homelab_app.sync, which could stop this sync")
}
