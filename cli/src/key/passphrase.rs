//! Gets the passphrase of the key's file from the terminal, or from the environment of a script.

use std::io::{self, IsTerminal as _};

use console::Term;
use secrets::Passphrase;

use super::Result;
use crate::secret::{MIN_PASSPHRASE_BYTES, input};

pub(super) const VARIABLE: &str = "HOMELAB_PASSPHRASE";

pub(crate) fn exported() -> Option<Passphrase> {
    input::exported(VARIABLE).map(|text| Passphrase::new(&text))
}

pub(super) fn of(file: &str) -> Result<Passphrase> {
    match exported() {
        Some(passphrase) => Ok(passphrase),
        None => ask(&format!("Passphrase of {file}")),
    }
}

/// Returns a new passphrase. On a terminal it offers one, which the user must type to show that it is saved.
pub(crate) fn choose() -> Result<Passphrase> {
    if let Some(passphrase) = exported() {
        return check(passphrase);
    }
    let offer = Passphrase::offer()?;
    let chosen = check(ask(&format!(
        "The project needs a passphrase. Here is a random one:\n\n  {}\n\n\
         Save it in your password manager, and type or paste it. Or type your own, of at least {MIN_PASSPHRASE_BYTES} characters.\n\
         Passphrase",
        offer.expose()
    ))?)?;
    if chosen.expose() != offer.expose() && chosen.expose() != ask("Repeat it")?.expose() {
        return Err("nothing was written, because the two passphrases differ. Try again".into());
    }
    Ok(chosen)
}

fn check(passphrase: Passphrase) -> Result<Passphrase> {
    if passphrase.expose().chars().count() < MIN_PASSPHRASE_BYTES {
        return Err(format!("nothing was written, because the passphrase is too short. Choose at least {MIN_PASSPHRASE_BYTES} characters").into());
    }
    Ok(passphrase)
}

fn ask(question: &str) -> Result<Passphrase> {
    if !io::stderr().is_terminal() {
        return Err(format!("the command needs a passphrase, and has no terminal to ask on. Run it in a terminal, or set {VARIABLE}").into());
    }
    let terminal = Term::stderr();
    terminal.write_str(&format!("{question}: "))?;
    Ok(Passphrase::new(&terminal.read_secure_line()?))
}
