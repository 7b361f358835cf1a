//! `homelabctl imports`: writes an `import` block for each resource that a plan would create, although the fleet has it.

use std::path::{Path, PathBuf};

use clap::Args;
use domain_automation::sync::is_created;
use reconcile::store;

use super::tofu::{self, Tofu};
use super::{Result, cluster_of};
use crate::new_files;

const FILE: &str = "imports.tf";

#[derive(Args)]
pub(crate) struct Imports {
    /// The OpenTofu program
    #[arg(long, value_name = "PROGRAM", default_value = "tofu")]
    tofu: PathBuf,
}

pub(super) async fn run(args: Imports) -> Result<String> {
    if Path::new(FILE).exists() {
        return Err(format!("{FILE} exists already. Run `tofu apply`, or delete the file").into());
    }
    tofu::check(&args.tofu).await?;
    let fleet = store::read_fleet(&cluster_of(Path::new("."))?).await?;
    let saved = Tofu::new(&args.tofu, ".".into())?.plan(&[]).await?;
    let exists = |kind: &str, name: &str| is_created(&fleet, kind, name);
    let imports = saved.iter().flat_map(|one| one.plan.imports(exists));
    let block = |(address, name)| format!("import {{\n  to = {address}\n  id = {name:?}\n}}\n");
    let blocks = Vec::from_iter(imports.map(block));
    if blocks.is_empty() {
        return Ok("The plan creates nothing that the fleet has already.".to_owned());
    }
    new_files::write(&[(FILE.into(), blocks.join("\n").as_bytes())])?;
    Ok(format!(
        "Wrote {FILE}. Run `tofu apply`, which must destroy nothing, and then delete the file.\n\
         If another computer still has the old state, stop using that state. The two would undo each other's changes."
    ))
}
