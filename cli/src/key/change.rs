//! `homelabctl key new`: moves the states and the secrets of a project to a new random key.
//!
//! Each step replaces one file or one state. After each, the old or the new key opens both a state and the secrets.
//! The new key is on the disk before anything needs it, and gets its final name last. So a second run finishes the first.

use std::fs;
use std::path::Path;

use convert::outline;
use secrets::Passphrase;

use super::encryption::{ENCRYPTION_FILE, Encryption};
use super::states::State;
use super::{EXPORT, KEY_FILE, NEW_KEY_FILE, Result, passphrase};
use crate::new_files;
use crate::secret::{self, PASSPHRASE_VARIABLE, input, store};

pub(super) fn run(folder: &Path, tofu: &Path, replace: bool) -> Result<String> {
    let _lock = store::lock(folder);
    let is_begun = folder.join(NEW_KEY_FILE).exists();
    if super::is_used(folder)? && !replace && !is_begun {
        super::read(folder, KEY_FILE)?;
        return Ok(format!(
            "Nothing was changed, because the project has a key. --replace makes another one.\nIn each shell, run: {EXPORT}"
        ));
    }
    if input::exported("TF_ENCRYPTION").is_some() {
        return Err(format!("nothing was changed, because TF_ENCRYPTION is set. Unset it, and keep the encryption in {ENCRYPTION_FILE}").into());
    }
    let encryption = Encryption::find(&outline::read_folder(folder)?)?;
    let sealed = store::read(folder)?;
    if encryption.is_none() && sealed.is_none() {
        return Err(format!("this folder has neither {ENCRYPTION_FILE} nor {}. Go to the folder of your project, or run `homelabctl init`", secret::FILE).into());
    }

    let fresh = Passphrase::random_key()?;
    let states = match encryption {
        Some(_) => State::all(tofu, &fresh)?,
        None => Vec::new(),
    };
    // After a loss, nothing is left that has the old key, and the user can't give it.
    let mut needs_old = sealed.is_some();
    for state in &states {
        needs_old = needs_old || state.pull(&fresh)?.is_none();
    }
    let old = if needs_old {
        Some(old_key(folder)?)
    } else {
        None
    };
    let kept = old
        .clone()
        .or_else(|| input::exported(PASSPHRASE_VARIABLE).map(|text| Passphrase::new(&text)));
    let kept = kept.filter(|old| !old.is_key() && !replace);
    let new = if is_begun {
        begun_key(folder, kept.as_ref())?
    } else {
        fresh
    };
    let old = old.unwrap_or_else(|| new.clone());

    let opened = sealed.as_ref().map(|file| {
        file.open(&old)
            .or_else(|error| file.open(&new).or(Err(error)))
    });
    let secrets = opened.transpose().map_err(store::explain)?;
    for state in &states {
        if state.pull(&old)?.is_none() && state.pull(&new)?.is_none() {
            return Err(state.wrong_key().into());
        }
    }
    let write = |name: &str, text: &str| new_files::replace(&folder.join(name), text.as_bytes());
    if !is_begun {
        let passphrase = match kept {
            Some(kept)
                if passphrase::exported().is_none()
                    && kept.expose().len() >= secret::MIN_PASSPHRASE_BYTES =>
            {
                kept
            }
            _ => passphrase::choose()?,
        };
        // The user replaces a key because someone else may know it, or its passphrase.
        if super::read(folder, KEY_FILE).is_ok_and(|file| passphrase.open_key(&file).is_ok()) {
            return Err(format!(
                "nothing was changed, because this passphrase opens the old key too. Choose another one. \
                 If {} is set, unset it, or put the new passphrase there and the old key into {PASSPHRASE_VARIABLE}",
                passphrase::VARIABLE
            )
            .into());
        }
        write(NEW_KEY_FILE, &new.wrap(&passphrase))?;
    }

    let finish = || -> Result<bool> {
        if let Some((file, secrets)) = sealed.zip(secrets.as_ref()) {
            write(secret::FILE, &file.with_next_key(secrets, &new)?)?;
        }
        let mut has_state = false;
        if let Some(encryption) = encryption {
            write(ENCRYPTION_FILE, &encryption.changing())?;
            for state in &states {
                has_state |= state.change_key(encryption, &old, &new)?;
            }
            write(ENCRYPTION_FILE, &encryption.next().for_key(&new))?;
        }
        if let Some(secrets) = &secrets {
            write(secret::FILE, &secrets.seal(&new)?)?;
        }
        fs::rename(folder.join(NEW_KEY_FILE), folder.join(KEY_FILE))?;
        Ok(has_state)
    };
    let has_state = finish().map_err(|error| {
        format!("{}\nThe change of the key is unfinished. Keep {NEW_KEY_FILE}, and run `homelabctl key new` again", crate::describe(&*error))
    })?;
    Ok(report(
        encryption.is_some(),
        has_state,
        secrets.is_some(),
        replace,
    ))
}

fn old_key(folder: &Path) -> Result<Passphrase> {
    // A first change that is nearly finished has left a file that demands the new key, and no old one.
    if folder.join(NEW_KEY_FILE).exists() && !folder.join(KEY_FILE).exists() {
        return input::exported_or_asked();
    }
    super::of_project(folder)?.map_or_else(input::exported_or_asked, Ok)
}

/// Opens the key of a run that has stopped.
fn begun_key(folder: &Path, kept: Option<&Passphrase>) -> Result<Passphrase> {
    let file = super::read(folder, NEW_KEY_FILE)?;
    match kept.and_then(|kept| kept.open_key(&file).ok()) {
        Some(key) => Ok(key),
        None => super::unlock(folder, NEW_KEY_FILE),
    }
}

fn report(is_encrypted: bool, has_state: bool, has_secrets: bool, replace: bool) -> String {
    let lines = [
        (true, format!("Wrote {KEY_FILE}, which has the new key behind the passphrase.")),
        (has_state, format!("The state has the new key, and {ENCRYPTION_FILE} demands it.")),
        (is_encrypted && !has_state, "OpenTofu has found no state. If another computer has it, undo these changes, and run the command there.".to_owned()),
        (has_secrets, format!("{} has the new key. No app restarts.", secret::FILE)),
        (replace, "The old key still opens earlier commits and copies of the state. If someone else knows it, also change each secret.".to_owned()),
        (true, format!("\nIn each shell, run: {EXPORT}\n{}", super::KEEP)),
        (true, format!("Commit the changes. Upgrade homelab for the other operators, the sync and CI, and put the key into their {PASSPHRASE_VARIABLE}.")),
    ];
    Vec::from_iter(
        lines
            .into_iter()
            .filter_map(|(is_true, line)| is_true.then_some(line)),
    )
    .join("\n")
}
