//! Tests what keeps a sync from applying a commit, and what lets it go on.

use std::fs::File;

use anyhow::{Result, ensure};
use rustix::fs::{FlockOperation, fcntl_lock};

use super::repository::Repository;
use crate::lab::{BROKEN, Lab, VERSION_1, VERSION_2};
use crate::scenario::Context;
use crate::scenarios::{App, expect_serving, quick_app};

pub(super) fn run(context: &Context) -> Result<()> {
    let web = |image| quick_app("web", 1, image);
    let (repository, _) = Repository::new(context, Lab::up("sync-guards", 1)?, &web(VERSION_1))?;
    let (site, observer) = (&repository.site, &repository.site.observer);
    repository
        .sync_once("--branch a:b --path ../up --name A_B")?
        .failed()?
        .says_all(&["--branch", "--path", "--name"])?;
    repository
        .sync_once("--branch missing")?
        .failed()?
        .says("can't fetch")?;

    site.ctl("hold web")?;
    repository.push(&web(VERSION_2))?;
    let waited = repository
        .sync_once("--auto-approve")?
        .says("has put homelab_app.web on hold")?;
    ensure!(waited.code == Some(2), "{}", waited.describe());
    site.ctl("unhold web")?;
    let state = File::options()
        .write(true)
        .open(repository.folder().join("shared.tfstate"))?;
    fcntl_lock(&state, FlockOperation::LockExclusive)?;
    repository
        .sync_once("")?
        .failed()?
        .says_all(&["state lock", "The sync tries again"])?;
    drop(state);
    expect_serving(observer, "web", 1, VERSION_1)?;
    repository
        .sync_once("--branch main")?
        .succeeded()?
        .says_not("state lock")?;
    expect_serving(observer, "web", 1, VERSION_2)?;

    let failed = format!(
        "has failed to apply commit {}",
        repository.push(&web(BROKEN))?
    );
    repository.sync_once("")?.failed()?.says(&failed)?;
    let (applies, plans) = (repository.calls_of("apply")?, repository.calls_of("plan")?);
    let sync = repository.start_sync()?;
    site.until("the sync has planned the failed commit twice more", || {
        Ok(repository.calls_of("plan")? >= plans + 2)
    })?;
    ensure!(
        repository.calls_of("apply")? == applies,
        "the sync has repeated a failed apply"
    );
    site.reports(&failed)?;
    expect_serving(observer, "web", 1, VERSION_2)?;

    let two_apps = web(VERSION_2) + &quick_app("wiki", 1, VERSION_1);
    let addition = repository.push(&two_apps)?;
    site.reports("the plan would create homelab_app.wiki")?;
    repository.shell("tofu apply")?;
    repository.wait_until_applied(&addition)?;

    // The environment and a file are routine. The health window keeps the apply running until the signal.
    let slow = App {
        min_healthy_time: "10s",
        more: "  workload = { environment = { MODE = \"new\" } }\n  files = { \"/etc/motd\" = { content = \"new\" } }\n".to_owned(),
        ..App::new("wiki", 1, VERSION_1)
    };
    let health_only = App {
        more: String::new(),
        ..slow.clone()
    };
    let commit = repository.push(&(web(VERSION_2) + &health_only.hcl()))?;
    site.reports("the plan would change health of homelab_app.wiki")?;
    repository.shell("tofu apply")?;
    repository.wait_until_applied(&commit)?;
    let commit = repository.push(&(web(VERSION_2) + &slow.hcl()))?;
    site.until("the rollout has begun", || {
        Ok(observer.workloads("wiki")?.len() == 2)
    })?;
    sync.terminate()?
        .succeeded()?
        .says(&format!("has applied commit {commit}"))?;
    ensure!(observer.read_file(&observer.only_workload("wiki")?.name, "/etc/motd")? == "new");

    repository.push(&(web(VERSION_2) + &quick_app("shop", 1, VERSION_1)))?;
    repository.sync_once("--auto-approve")?.succeeded()?;
    expect_serving(observer, "shop", 1, VERSION_1)?;
    ensure!(
        observer.workloads("wiki")?.is_empty(),
        "`--auto-approve` has not removed wiki"
    );
    gnupg(&repository)
}

/// The keyring's keys count, unless `--allowed-signers` names others.
fn gnupg(repository: &Repository) -> Result<()> {
    let refusal = "no signature of an allowed key";
    repository
        .sync_once("--require-signed")?
        .failed()?
        .says(refusal)?;
    repository.shell(
        "trap 'gpgconf --kill all' EXIT
        gpg --batch --passphrase '' --quick-generate-key operator@example.org ed25519
        git commit -q --allow-empty -Soperator@example.org -m signed; git push -q server/infra.git main; touch signers",
    )?;
    repository
        .sync_once("--require-signed --allowed-signers signers")?
        .failed()?
        .says(refusal)?;
    repository
        .sync_once("--require-signed")?
        .succeeded()
        .map(drop)
}
