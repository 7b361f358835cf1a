//! Gets passphrases and values from the environment, the terminal or stdin, and never from an argument.

use std::env;
use std::io::{self, IsTerminal as _, Read as _};
use std::path::Path;

use console::Term;
use secrets::{MAX_VALUE_BYTES, Passphrase};

use super::{FILE, Result, prompt};

pub(crate) const PASSPHRASE_VARIABLE: &str = "TF_VAR_state_key";
pub(super) const OLD_PASSPHRASE_VARIABLE: &str = "TF_VAR_old_state_key";

/// The limit of OpenTofu for the state.
pub(crate) const MIN_PASSPHRASE_BYTES: usize = 16;

pub(crate) fn exported(variable: &str) -> Option<String> {
    env::var(variable).ok().filter(|text| !text.is_empty())
}

/// Returns the key or the passphrase for the file in `folder`, which may not exist yet.
pub(super) fn passphrase(folder: &Path) -> Result<Passphrase> {
    if let Some(key) = crate::key::of_project(folder)? {
        return Ok(key);
    }
    if !folder.join(FILE).exists() {
        return new_passphrase();
    }
    exported_or_asked()
}

pub(crate) fn exported_or_asked() -> Result<Passphrase> {
    Ok(Passphrase::new(&exported_or_typed(
        PASSPHRASE_VARIABLE,
        "Passphrase",
    )?))
}

pub(super) fn old_passphrase() -> Result<Passphrase> {
    Ok(Passphrase::new(&exported_or_typed(
        OLD_PASSPHRASE_VARIABLE,
        "Old passphrase",
    )?))
}

pub(super) fn new_passphrase() -> Result<Passphrase> {
    let text = exported_or_typed(
        PASSPHRASE_VARIABLE,
        "New passphrase, the same as for the state",
    )?;
    if text.len() < MIN_PASSPHRASE_BYTES {
        return Err(format!("the passphrase is too short. Put at least {MIN_PASSPHRASE_BYTES} characters into {PASSPHRASE_VARIABLE}").into());
    }
    if text != exported_or_typed(PASSPHRASE_VARIABLE, "Repeat it")? {
        return Err("the two passphrases differ. Try again".into());
    }
    Ok(Passphrase::new(&text))
}

fn exported_or_typed(variable: &str, question: &str) -> Result<String> {
    match exported(variable) {
        Some(text) => Ok(text),
        None if io::stderr().is_terminal() => Ok(ask(question)?),
        None => Err(format!("{variable} has no passphrase. Run `read -rs {variable} && export {variable}`, and type it").into()),
    }
}

fn ask(question: &str) -> io::Result<String> {
    let terminal = Term::stderr();
    terminal.write_str(&format!("{question}: "))?;
    terminal.read_secure_line()
}

pub(super) fn value(name: &str) -> Result<String> {
    let mut bytes = Vec::new();
    if io::stdin().is_terminal() {
        bytes = prompt::read_line(&format!("Value of {name}"))?.ok_or_else(|| {
            format!(
                "the value has several lines, or is too long for the prompt, so nothing was changed. Save it in a file, \
                 and run `homelabctl secret set {name} <FILE`"
            )
        })?;
    } else {
        io::stdin()
            .take(MAX_VALUE_BYTES as u64 + 1)
            .read_to_end(&mut bytes)?;
    }
    parse_value(&bytes)
}

fn parse_value(bytes: &[u8]) -> Result<String> {
    if bytes.len() > MAX_VALUE_BYTES {
        return Err(secrets::Error::ValueTooLarge.into());
    }
    let text = str::from_utf8(bytes).or(Err(
        "the value is not UTF-8 text. Save it as UTF-8, or encode it with base64",
    ))?;
    let text = domain_spec::value::line::without_byte_order_mark(text);
    let mut lines = text.lines();
    match (lines.next(), lines.next()) {
        // A failed command before the pipe must not erase a password.
        (None | Some(""), None) => Err("the value is empty, so nothing was changed".into()),
        (Some(line), None) => Ok(line.to_owned()),
        _ => Ok(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_line_loses_its_ending() {
        for (input, value) in [
            (&b" a b \n"[..], Some(" a b ")),
            (b"\xef\xbb\xbfa\r\n", Some("a")),
            (b"a\nb\n", Some("a\nb\n")),
            (b"\n", None),
            (b"\xff", None),
        ] {
            assert_eq!(parse_value(input).ok().as_deref(), value);
        }
    }
}
