//! `homelabctl init`: writes a project into the working folder, or adds modules to one.

mod discover;
mod lock;
mod modules;
mod scaffold;
mod upgrade;

use std::collections::BTreeSet;
use std::env;
use std::io::{self, IsTerminal as _};
use std::path::Path;

use clap::Args;
use secrets::Passphrase;

use super::Result;
use super::connection::Connection;
use crate::key::encryption::ENCRYPTION_FILE;
use crate::key::{self, EXPORT, KEEP, KEY_FILE};
use crate::output::plain;
use crate::project;
use crate::secret::{self, MIN_PASSPHRASE_BYTES, PASSPHRASE_VARIABLE};
use modules::Module;
use scaffold::Scaffold;

#[derive(Args)]
pub(crate) struct Init {
    /// Write a project for machines that are not installed yet. Name the future address of each with --endpoint
    #[arg(long, requires = "endpoint")]
    new_cluster: bool,
    /// Only copy this module to modules/NAME; repeatable
    #[arg(long = "module", value_name = "NAME", conflicts_with_all = ["new_cluster", "Connection"])]
    modules: Vec<Module>,
    /// Replace the project's modules, or those of --module, with the ones of this release. Each old folder stays as modules/NAME.old. Without --module, also let `tofu init` accept a rebuilt provider
    #[arg(long, conflicts_with_all = ["new_cluster", "Connection"])]
    upgrade: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Init) -> Result<String> {
    if args.upgrade {
        return upgrade::run(Path::new(""), &args.modules);
    }
    let (mut scaffold, mut modules) = (Scaffold::default(), BTreeSet::from_iter(args.modules));
    let mut advice = Vec::new();
    if modules.is_empty() {
        if project::exists(Path::new(".")) {
            return Ok(format!(
                "Nothing was written, because this folder has a project. To use another cluster, edit {}. --module adds a module, and --upgrade renews the modules.",
                project::FILE
            ));
        }
        let config = args.connection.config()?;
        let target = if args.new_cluster {
            modules.extend([Module::Fleet, Module::Cluster]);
            discover::new_cluster(config)?
        } else {
            discover::existing(config).await?
        };
        modules.insert(Module::Proxy);
        scaffold.lines.push(plain(&target.description));
        scaffold.add_project(&target)?;
        if discover::uses_https(&target.config) && target.config.client_key_file.is_none() {
            advice.push("The project has no client certificate. Keep HOMELAB_CLIENT_CERTIFICATE and HOMELAB_CLIENT_KEY set.".to_owned());
        }
        if scaffold
            .files
            .iter()
            .any(|(name, _)| name == ENCRYPTION_FILE)
        {
            advice.push(add_key(&mut scaffold)?);
        }
        advice.push(
            if args.new_cluster {
                "Next, describe the machines, as the guide \"Three mini PCs\" shows."
            } else {
                "Next, run `homelabctl doctor`, `homelabctl doctor --try`, `tofu init` and `tofu apply`."
            }
            .to_owned(),
        );
    }
    modules
        .into_iter()
        .for_each(|module| scaffold.add_module(module));
    scaffold.write()?;
    advice.insert(0, scaffold.lines.join("\n"));
    Ok(advice.join("\n\n"))
}

/// Gives the project a key if the user can give a passphrase for it. Returns the advice.
fn add_key(scaffold: &mut Scaffold) -> Result<String> {
    if Path::new(KEY_FILE).exists() {
        return Ok(format!("In each shell, run: {EXPORT}"));
    }
    // If the user has exported a passphrase for OpenTofu, the next `tofu` command must work with it.
    let has_passphrase = secret::input::exported(PASSPHRASE_VARIABLE)
        .is_some_and(|text| !Passphrase::new(&text).is_key());
    let can_ask = io::stdin().is_terminal() && io::stderr().is_terminal();
    if has_passphrase
        || Path::new(secret::FILE).exists()
        || !can_ask && key::passphrase::exported().is_none()
    {
        return Ok(passphrase_advice()? + "\nTo make each plan faster, run `homelabctl key new`.");
    }
    let passphrase = key::passphrase::choose().map_err(|error| error.to_string())?;
    scaffold.add_key(&Passphrase::random_key()?, &passphrase);
    Ok(format!("In each shell, run: {EXPORT}\n{KEEP}"))
}

/// Fails if the user has given a passphrase that OpenTofu would refuse.
fn passphrase_advice() -> Result<String> {
    let keep =
        "Keep it in your password manager. No file has it, and nothing else opens the state.";
    match env::var_os(PASSPHRASE_VARIABLE).map_or(0, |passphrase| passphrase.len()) {
        0 => Ok(format!(
            "Choose a passphrase of at least {MIN_PASSPHRASE_BYTES} characters for the state.\n{keep}\n\
             Give it to OpenTofu in each shell: read -rs {PASSPHRASE_VARIABLE} && export {PASSPHRASE_VARIABLE}"
        )),
        1..MIN_PASSPHRASE_BYTES => Err(format!("nothing was written, because the passphrase in {PASSPHRASE_VARIABLE} is too short. Choose at least {MIN_PASSPHRASE_BYTES} characters").into()),
        _ => Ok(format!("OpenTofu encrypts the state with the passphrase in {PASSPHRASE_VARIABLE}.\n{keep}")),
    }
}
