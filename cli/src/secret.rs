//! `homelabctl secret`: edits the encrypted secrets file of the project in the working folder.

mod configuration;
mod import;
pub(crate) mod input;
mod prompt;
pub(crate) mod store;

use std::error::Error;
use std::path::Path;

use clap::Subcommand;
use secrets::Secrets;

use configuration::Configuration;
pub(crate) use import::Import;
pub(crate) use input::{MIN_PASSPHRASE_BYTES, PASSPHRASE_VARIABLE};
use store::Store;

pub(crate) const FILE: &str = "secrets.json";

type Result<T> = std::result::Result<T, Box<dyn Error>>;

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Add or change a secret. The command asks for the value, or reads it from stdin
    ///
    /// A value of one line loses its line ending. A value of several lines stays as it is.
    Set {
        /// A name such as db_password
        name: String,
        /// Also change the password of the backups. Use it once the repository has the new password
        #[arg(long)]
        force: bool,
        /// Catches a value, which clap would print in its error.
        #[arg(hide = true, allow_hyphen_values = true)]
        misplaced: Vec<String>,
    },
    /// Add secrets with random letters and digits. An existing secret keeps its value
    Generate {
        /// The names of the secrets
        #[arg(required = true)]
        names: Vec<String>,
        /// The number of characters
        #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u16).range(8..=1024))]
        length: u16,
    },
    /// Print the value of a secret
    Get {
        /// The name of the secret
        name: String,
    },
    /// List the secrets, and the files that use each. This needs no passphrase
    List,
    /// Remove secrets that no `.tf` file of the folder uses
    Remove {
        /// The names of the secrets
        #[arg(required = true)]
        names: Vec<String>,
    },
    /// In a project without a key, change the passphrase from TF_VAR_old_state_key to TF_VAR_state_key
    Rekey,
}

pub(crate) fn run(command: Command) -> Result<String> {
    let folder = Path::new(".");
    let configuration = Configuration::read(folder)?;
    match command {
        Command::Set { misplaced, .. } if !misplaced.is_empty() => Err(
            "other users and the shell's history can see an argument. Run `homelabctl secret set NAME`, and type the value or pipe it in".into(),
        ),
        Command::Set { name, force, .. } => {
            secrets::check_name(&name)?;
            let passphrase = input::passphrase(folder)?;
            // The value may come from `secret get`, so it is read before the lock is taken.
            let value = input::value(&name)?;
            set(Store::open(folder, passphrase)?, &configuration, &name, value, force)
        }
        Command::Generate { names, length } => {
            names.iter().try_for_each(|name| secrets::check_name(name))?;
            generate(Store::open(folder, input::passphrase(folder)?)?, &configuration, &names, length)
        }
        Command::Get { name } => {
            check_exist(folder, std::slice::from_ref(&name))?;
            let store = Store::open(folder, input::passphrase(folder)?)?;
            let value = store.secrets.get(&name).ok_or("the secret was just removed")?;
            // The caller ends the line.
            Ok(value.strip_suffix('\n').unwrap_or(value).to_owned())
        }
        Command::List => list(folder, &configuration),
        Command::Remove { names } => remove(folder, &configuration, &names),
        Command::Rekey => rekey(folder),
    }
}

fn set(
    mut store: Store,
    configuration: &Configuration,
    name: &str,
    value: String,
    force: bool,
) -> Result<String> {
    let report = match store.secrets.get(name) {
        // `convert` stores a file with its line ending.
        Some(old) if old == value || old.lines().eq([value.as_str()]) => {
            store.save()?;
            return Ok(format!("{name} has this value already."));
        }
        Some(old) => {
            if !force {
                configuration.check_may_change(name)?;
            }
            describe_change(&store.secrets, name, old)
        }
        None => format!("Added {name}.{}", usage(configuration, name)),
    };
    store.secrets.set(name, value)?;
    store.save()?;
    Ok(report)
}

fn describe_change(secrets: &Secrets, name: &str, old: &str) -> String {
    let mut text = format!(
        "Changed {name}. `tofu plan` shows which apps restart.\n\
         Warning: a database keeps its old password. If this is one, change it there before you apply."
    );
    let equal = secrets.iter().filter(|(other, value)| {
        *other != name && !old.is_empty() && value.trim_end() == old.trim_end()
    });
    for (other, _) in equal {
        text += &format!(
            "\nWarning: {other} still has the old value. If it is the same password, run `homelabctl secret get {name} | homelabctl secret set {other}`."
        );
    }
    text
}

fn generate(
    mut store: Store,
    configuration: &Configuration,
    names: &[String],
    length: u16,
) -> Result<String> {
    let (mut lines, mut hint) = (Vec::new(), String::new());
    for name in names {
        if store.secrets.get(name).is_some() {
            lines.push(format!(
                "Kept {name}, because it exists. `homelabctl secret set {name}` changes it."
            ));
        } else {
            store.secrets.set(name, secrets::generate(length.into())?)?;
            lines.push(format!(
                "Generated {name}. `homelabctl secret get {name}` prints it."
            ));
            hint = usage(configuration, name);
        }
    }
    store.save()?;
    Ok(lines.join("\n") + &hint)
}

/// Returns the lines that give a new secret to an app, unless a file has them.
fn usage(configuration: &Configuration, name: &str) -> String {
    if configuration.users(name).is_some() {
        return String::new();
    }
    let upper = name.to_ascii_uppercase();
    let is_for_backups =
        ["BACKUP", "RESTIC"].iter().any(|word| upper.contains(word)) && upper.contains("PASS");
    let (place, key) = if is_for_backups {
        ("`backup`", "RESTIC_PASSWORD")
    } else {
        ("an app", upper.as_str())
    };
    format!(
        "\nTo use it in {place}:\n  secrets_wo         = {{ {key} = local.secrets.{name} }}\n  secrets_wo_version = local.secret_versions.{name}"
    )
}

fn list(folder: &Path, configuration: &Configuration) -> Result<String> {
    let names = store::names(folder)?;
    let Some(width) = names.iter().map(|name| name.len().max(4)).max() else {
        return Ok("The project has no secrets. `homelabctl secret set NAME` adds one.".to_owned());
    };
    let row = |name: &String| {
        let users = configuration.users(name);
        format!("\n{name:width$}  {}", users.as_deref().unwrap_or("-"))
    };
    Ok(format!(
        "{:width$}  USED IN{}",
        "NAME",
        String::from_iter(names.iter().map(row))
    ))
}

fn remove(folder: &Path, configuration: &Configuration, names: &[String]) -> Result<String> {
    check_exist(folder, names)?;
    let in_use = |name: &String| Some(format!("{name} is used in {}", configuration.users(name)?));
    let used = Vec::from_iter(names.iter().filter_map(in_use));
    if !used.is_empty() {
        return Err(format!(
            "nothing was removed, because {}. Remove those lines first",
            used.join("; ")
        )
        .into());
    }
    let mut store = Store::open(folder, input::passphrase(folder)?)?;
    names.iter().for_each(|name| store.secrets.remove(name));
    store.save()?;
    Ok(format!("Removed {}.", names.join(", ")))
}

fn rekey(folder: &Path) -> Result<String> {
    if crate::key::is_used(folder)? {
        return Err("the project has a key. `homelabctl key set-passphrase` changes its passphrase, and `homelabctl key new --replace` changes both".into());
    }
    let file = store::read(folder)?.ok_or(format!("this folder has no {FILE}"))?;
    let new = input::new_passphrase()?;
    if file.open(&new).is_ok() {
        return Ok(format!(
            "{FILE} has this passphrase already. To change it, put the new one into {}.",
            PASSPHRASE_VARIABLE
        ));
    }
    Store::open_with(
        folder,
        input::old_passphrase()?,
        input::OLD_PASSPHRASE_VARIABLE,
    )?
    .rekey(new)?;
    Ok(format!(
        "{FILE} has the new passphrase. An encrypted state needs it too, as \"Change the key\" in the reference page \"State\" shows.\n\
         The old one still opens the earlier commits. If someone else knows it, also change each secret."
    ))
}

fn check_exist(folder: &Path, names: &[String]) -> Result<()> {
    names
        .iter()
        .try_for_each(|name| secrets::check_name(name))?;
    let stored = store::names(folder)?;
    let missing = Vec::from_iter(names.iter().filter(|name| !stored.contains(*name)).cloned());
    if missing.is_empty() {
        return Ok(());
    }
    Err(format!(
        "the project has no secret {}. `homelabctl secret list` shows the names",
        missing.join(", ")
    )
    .into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_of_the_backups_gets_the_name_that_restic_reads() {
        let usage = |name| usage(&Configuration::default(), name);
        assert!(
            usage("backup_password").contains("RESTIC_PASSWORD = local.secrets.backup_password")
        );
        assert!(usage("db_password").contains("DB_PASSWORD = local.secrets.db_password"));
    }
}
