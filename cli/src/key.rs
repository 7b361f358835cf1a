//! `homelabctl key`: the random key of the state and the secrets, which `state-key.age` keeps behind a passphrase.

mod change;
pub(crate) mod encryption;
pub(crate) mod passphrase;
mod states;

use std::error::Error;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use convert::outline;
use secrets::Passphrase;

use crate::secret::{PASSPHRASE_VARIABLE, input, store};
use crate::{new_files, project};

pub(crate) const KEY_FILE: &str = "state-key.age";

/// It exists while a change of the key is unfinished.
const NEW_KEY_FILE: &str = "state-key.new.age";

pub(crate) const EXPORT: &str = "export TF_VAR_state_key=$(homelabctl key)";

pub(crate) const KEEP: &str = "The passphrase opens nothing without state-key.age. So commit that file, and also save the output of `homelabctl key` in your password manager.";

type Result<T> = std::result::Result<T, Box<dyn Error>>;

#[derive(Args)]
pub(crate) struct Key {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Move the state and the secrets to a random key, which makes each plan faster. This restarts no app
    ///
    /// The passphrase in TF_VAR_state_key becomes that of `state-key.age`. The command rewrites `encryption.tf`,
    /// `secrets.json` and the state of each workspace. It needs the backend, but no cluster. If it stops, run it again.
    New {
        /// Replace the key that the project has, and choose a new passphrase
        #[arg(long)]
        replace: bool,
        /// The OpenTofu program
        #[arg(long, value_name = "PROGRAM", default_value = "tofu")]
        tofu: PathBuf,
    },
    /// Write `state-key.age` with a new passphrase. The key stays the same
    ///
    /// With the key in TF_VAR_state_key, the command needs neither the old passphrase nor the old file. The old
    /// passphrase still opens the file in earlier commits. If someone else knows it, run `key new --replace`.
    SetPassphrase,
}

pub(crate) fn run(args: Key) -> Result<String> {
    let folder = Path::new(".");
    match args.command {
        None => print(folder),
        Some(Command::New { replace, tofu }) => change::run(folder, &tofu, replace),
        Some(Command::SetPassphrase) => set_passphrase(folder),
    }
}

fn print(folder: &Path) -> Result<String> {
    check_finished(folder)?;
    if !is_used(folder)? {
        return Err(no_key());
    }
    let key = unlock(folder, KEY_FILE)?;
    if !fits(folder, &key)? {
        return Err(format!("{KEY_FILE} has another key than the one that the variable state_key demands. Restore both files from the same commit").into());
    }
    Ok(key.expose().to_owned())
}

fn set_passphrase(folder: &Path) -> Result<String> {
    let _lock = store::lock(folder);
    check_finished(folder)?;
    let key = of_project(folder)?.ok_or_else(no_key)?;
    if let Some(file) = store::read(folder)? {
        file.open(&key).map_err(store::explain)?;
    }
    let text = key.wrap(&passphrase::choose()?);
    new_files::replace(&folder.join(KEY_FILE), text.as_bytes())?;
    Ok(format!(
        "Wrote {KEY_FILE} with the new passphrase. Commit it.\n\
         The old passphrase still opens the file in earlier commits. If someone else knows it, run `homelabctl key new --replace`."
    ))
}

fn no_key() -> Box<dyn Error> {
    format!(
        "this folder has no {KEY_FILE}. Go to the folder of your project. \
         If {PASSPHRASE_VARIABLE} has its passphrase so far, `homelabctl key new` gives it a key"
    )
    .into()
}

/// Whether the project has a key, even if it has lost the key's file.
pub(crate) fn is_used(folder: &Path) -> Result<bool> {
    Ok(folder.join(KEY_FILE).exists()
        || fingerprint(folder)?.is_some()
        || store::read(folder)?.is_some_and(|file| file.has_key()))
}

/// Returns the key from the variable or from its file, or `None` if the project has only a passphrase.
pub(crate) fn of_project(folder: &Path) -> Result<Option<Passphrase>> {
    if !is_used(folder)? {
        return Ok(None);
    }
    let wrong =
        || format!("{PASSPHRASE_VARIABLE} doesn't have the key of this project. Run `{EXPORT}`");
    let key = match input::exported(PASSPHRASE_VARIABLE).map(|text| Passphrase::new(&text)) {
        Some(key) if key.is_key() => key,
        // A shell or a script from before `key new` still has the passphrase there.
        Some(passphrase) => passphrase
            .open_key(&read(folder, KEY_FILE)?)
            .map_err(|_| wrong())?,
        None if passphrase::exported().is_none() && !io::stderr().is_terminal() => {
            return Err(format!(
                "the command needs the key of this project, and has no terminal to ask for the passphrase. Run `{EXPORT}`, or set {}",
                passphrase::VARIABLE
            )
            .into());
        }
        None => unlock(folder, KEY_FILE)?,
    };
    // During a change, the old key opens what the new one doesn't open yet.
    if !folder.join(NEW_KEY_FILE).exists() && !fits(folder, &key)? {
        return Err(wrong().into());
    }
    Ok(Some(key))
}

pub(crate) fn check_finished(folder: &Path) -> Result<()> {
    if folder.join(NEW_KEY_FILE).exists() {
        return Err(format!("a change of the key is unfinished. Keep {NEW_KEY_FILE}, and run `homelabctl key new` again").into());
    }
    Ok(())
}

/// Returns advice for the sync if its variable lacks the key that the project in `folder` demands.
pub(crate) fn advice_for_sync(folder: &Path) -> Option<String> {
    let exported = Passphrase::new(&input::exported(PASSPHRASE_VARIABLE).unwrap_or_default());
    (!fits(folder, &exported).ok()?).then(|| format!(
        "The sync's {PASSPHRASE_VARIABLE} doesn't have the key of this commit. Run `homelabctl key` in the project, put its output there, and restart the sync."
    ))
}

fn fits(folder: &Path, key: &Passphrase) -> Result<bool> {
    Ok(fingerprint(folder)?.is_none_or(|demanded| key.fingerprint() == Some(demanded)))
}

fn fingerprint(folder: &Path) -> Result<Option<String>> {
    let files = outline::read_folder(folder)
        .map_err(|error| format!("the project can't be read: {error}"))?;
    Ok(files
        .values()
        .find_map(|text| encryption::fingerprint(text)))
}

fn unlock(folder: &Path, name: &str) -> Result<Passphrase> {
    let file = read(folder, name)?;
    passphrase::of(name)?
        .open_key(&file)
        .map_err(|error| match error {
            secrets::Error::WrongPassphrase => format!(
                "the passphrase doesn't open {name}. Try again. If you have forgotten it, {}",
                other_places()
            )
            .into(),
            _ => format!(
                "{name} is damaged. Restore it from git. Otherwise, {}",
                other_places()
            )
            .into(),
        })
}

fn read(folder: &Path, name: &str) -> Result<Vec<u8>> {
    match project::read_text(&folder.join(name)) {
        Ok(text) => Ok(text.into_bytes()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(format!(
            "{name} is missing, and the passphrase opens nothing without it. Run `git restore {name}`, or copy it from another clone. Otherwise, {}",
            other_places()
        ).into()),
        Err(error) => Err(format!("{name} can't be read: {error}").into()),
    }
}

fn other_places() -> String {
    format!(
        "look for the key itself, which begins with HOMELAB-KEY-.\n\
         It may be in your password manager, or in {PASSPHRASE_VARIABLE} of an open shell, of CI or of the sync (/etc/homelab/sync.env).\n\
         Put it into {PASSPHRASE_VARIABLE}, and run `homelabctl key set-passphrase`"
    )
}
