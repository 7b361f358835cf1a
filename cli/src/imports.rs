//! `homelabctl imports`: writes an `import` block for each resource that a plan would create, although the fleet has it.

use std::error::Error;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use domain_fleet::store::Fleet;
use domain_fleet::store::entry::Entry;
use domain_fleet::store::private_network::Phase;
use serde::Deserialize;
use serde_json::Value;

use crate::new_files;

const FILE: &str = "imports.tf";

type Result<T> = std::result::Result<T, Box<dyn Error>>;

#[derive(Args)]
pub(crate) struct Imports {
    /// The OpenTofu program
    #[arg(long, value_name = "PROGRAM", default_value = "tofu")]
    tofu: PathBuf,
}

/// What we need of `tofu show -json`.
#[derive(Deserialize)]
struct Plan {
    #[serde(default)]
    resource_changes: Vec<Resource>,
}

#[derive(Deserialize)]
struct Resource {
    address: String,
    r#type: String,
    change: Change,
}

#[derive(Deserialize)]
struct Change {
    actions: Vec<String>,
    #[serde(default)]
    before: Value,
    #[serde(default)]
    after: Value,
}

pub(crate) fn run(args: &Imports) -> Result<String> {
    if Path::new(FILE).exists() {
        return Err(format!("{FILE} exists already. Run `tofu apply`, or delete the file").into());
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let fleet = runtime.block_on(async {
        let cluster = crate::fleet::cluster_of(Path::new("."))?;
        Result::Ok(reconcile::store::read_fleet(&cluster).await?)
    })?;
    let blocks = blocks(&plan(&args.tofu)?, |kind, name| has(&fleet, kind, name));
    if blocks.is_empty() {
        return Ok("The plan creates nothing that the fleet has already.".to_owned());
    }
    new_files::write(&[(FILE.into(), blocks.join("\n").as_bytes())])?;
    Ok(format!(
        "Wrote {FILE}. Run `tofu apply`, which must destroy nothing, and then delete the file.\n\
         If another computer still has the old state, stop using that state. The two would undo each other's changes."
    ))
}

fn plan(tofu: &Path) -> Result<Plan> {
    let folder = new_files::plan_folder()?;
    let file = folder.path().join("plan");
    let run = |arguments: &[&str]| -> Result<Vec<u8>> {
        let words = arguments.iter().map(OsStr::new).chain([file.as_os_str()]);
        let mut command = Command::new(tofu);
        let output = command.args(words).stderr(Stdio::inherit()).output();
        let output = output.map_err(|error| {
            let tofu = tofu.display();
            format!(
                "{tofu} can't be started: {error}. Install OpenTofu, or pass its path with --tofu"
            )
        })?;
        if !output.status.success() {
            let command = arguments[0];
            return Err(format!(
                "`tofu {command}` has failed. Correct that, and run the command again"
            )
            .into());
        }
        Ok(output.stdout)
    };
    run(&["plan", "-input=false", "-lock=false", "-out"])?;
    // An error of the parser could quote a secret.
    serde_json::from_slice(&run(&["show", "-json"])?).map_err(|_| {
        "`tofu show -json` has printed a plan that this version of homelabctl can't read".into()
    })
}

/// Whether an apply has created this resource. The next apply finishes one whose creation was interrupted.
fn has(fleet: &Fleet, kind: &str, name: &str) -> bool {
    fn is_created<D>(entry: Option<&Entry<D>>) -> bool {
        entry.is_some_and(|entry| entry.created.is_some() && entry.deleted.is_none())
    }
    match kind {
        "homelab_app" => is_created(fleet.apps.get(name).and_then(|app| app.entry.as_ref())),
        "homelab_stack" => is_created(fleet.stacks.get(name)),
        "homelab_job" => is_created(fleet.jobs.get(name).and_then(|job| job.live_entry())),
        "homelab_cluster_member" => is_created(fleet.members.get(name)),
        "homelab_private_network" => fleet
            .networks
            .get(name)
            .is_some_and(|one| one.phase == Phase::Active),
        _ => false,
    }
}

/// Skips a name that the state has at another address. The plan destroys that resource, and so would destroy the import.
fn blocks(plan: &Plan, exists: impl Fn(&str, &str) -> bool) -> Vec<String> {
    let all = &plan.resource_changes;
    let block = |resource: &Resource| {
        let Resource {
            address,
            r#type,
            change,
        } = resource;
        let name = change.after["name"].as_str()?;
        let is_same = |one: &Resource| one.r#type == *r#type && one.change.before["name"] == name;
        (change.actions == ["create"] && exists(r#type, name) && !all.iter().any(is_same))
            .then(|| format!("import {{\n  to = {address}\n  id = {name:?}\n}}\n"))
    };
    all.iter().filter_map(block).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn neither_a_new_nor_a_renamed_resource_is_imported() {
        let resources = [
            (
                r#"module.m.homelab_app.this["a"]"#,
                "create",
                "after",
                "lost",
            ),
            ("homelab_app.new", "create", "after", "new"),
            ("homelab_app.renamed", "create", "after", "db"),
            ("homelab_app.db", "delete", "before", "db"),
        ]
        .map(|(address, action, side, name)| {
            let change = json!({ "actions": [action], side: { "name": name } });
            json!({ "address": address, "type": "homelab_app", "change": change })
        });
        let plan = serde_json::from_value(json!({ "resource_changes": resources }));
        assert_eq!(
            blocks(&plan.expect("a plan"), |_, name| name != "new"),
            ["import {\n  to = module.m.homelab_app.this[\"a\"]\n  id = \"lost\"\n}\n"]
        );
    }
}
