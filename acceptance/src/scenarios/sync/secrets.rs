//! Follows a commit that changes only the secrets file.

use anyhow::{Result, ensure};

use super::repository::Repository;
use crate::lab::{Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::exec_in;

const PASSPHRASE: &str = "the passphrase of the state";

pub(super) fn run(context: &Context) -> Result<()> {
    let app = format!(
        r#"resource "homelab_app" "web" {{
  name               = "web"
  replicas           = 1
  image              = {{ alias = "{VERSION_1}" }}
  health             = {{ min_healthy_time = "1s" }}
  secrets_wo         = {{ TOKEN = local.secrets.token }}
  secrets_wo_version = local.secret_versions.token
}}
"#
    );
    let (mut repository, _) = Repository::new(context, Lab::up("sync-secret", 1)?, "")?;
    let (observer, ctl) = (
        repository.site.lab.observer(),
        context.programs.homelabctl()?,
    );
    let set = |value| {
        format!(
            "echo {value} | {} secret set token; git add secrets.json *.tf",
            ctl.display()
        )
    };
    let expect = |value| {
        exec_in(
            &observer,
            &observer.only_workload("web")?.name,
            &format!("test $TOKEN = {value}"),
        )
    };
    repository
        .site
        .workspace
        .set("TF_VAR_state_key", PASSPHRASE);
    repository.shell(&set("token-one"))?;
    repository.push(&app)?;
    repository.shell("tofu apply")?;
    repository.shell(&set("token-two"))?;
    repository.push(&app)?;

    repository
        .site
        .workspace
        .set("TF_VAR_state_key", "another long passphrase");
    repository.sync_once("")?.failed()?.says("passphrase")?;
    expect("token-one")?;
    repository
        .site
        .workspace
        .set("TF_VAR_state_key", PASSPHRASE);
    repository
        .sync_once("")?
        .says("would change secrets_wo_version of homelab_app.web")?;
    repository.sync_once("--auto-approve")?.succeeded()?;
    expect("token-two")?;

    // After `key new`, the sync needs the key in place of the passphrase.
    let (program, tofu) = (ctl.display(), context.programs.tofu.display());
    repository.shell(&format!(
        "{program} key new --tofu {tofu}; git add state-key.age secrets.json"
    ))?;
    repository.shell(&set("token-three"))?;
    repository.push(&app)?;
    repository
        .sync_once("--auto-approve")?
        .failed()?
        .says("homelabctl key")?;
    let key = repository
        .shell(&format!("HOMELAB_PASSPHRASE='{PASSPHRASE}' {program} key"))?
        .output;
    repository
        .site
        .workspace
        .set("TF_VAR_state_key", key.trim());
    repository.sync_once("--auto-approve")?.succeeded()?;
    expect("token-three")?;
    let found = repository
        .shell("grep -rlE 'token-(one|two|three)' . || true")?
        .output;
    ensure!(found.is_empty(), "a value is in {found}");
    Ok(())
}
