//! Reads the code blocks of a guide, with the addresses of a lab.

use std::fs;

use anyhow::{Context as _, Result};

use crate::tofu::repository;

/// Returns all blocks of one language. Fails if the page has another number of them.
pub(super) fn blocks<const N: usize>(page: &str, language: &str) -> Result<[String; N]> {
    let text = fs::read_to_string(repository().join(page))?
        .replace("192.168.1.21", "10.99.0.1")
        .replace("192.168.1.1\"", "10.99.0.253\"")
        .replace("192.168.1.", "10.99.0.");
    let start = format!("```{language}\n");
    let found = text
        .split(&start)
        .skip(1)
        .filter_map(|rest| Some(rest.split_once("```")?.0.to_owned()));
    Vec::from_iter(found)
        .try_into()
        .ok()
        .with_context(|| format!("{page} must have {N} {language} blocks"))
}

/// Returns the lines that set variables. A user's shell keeps them, and each shell of a scenario needs them again.
/// A scenario has no terminal, so it also exports the passphrase that a user types.
pub(super) fn exports(blocks: &[String]) -> String {
    let lines = blocks.iter().flat_map(|block| block.split_inclusive('\n'));
    let exports = String::from_iter(lines.filter(|line| line.starts_with("export ")));
    format!(
        "export HOMELAB_PASSPHRASE=the-typed-passphrase\nif [ -f homelab.json ]; then :\n{exports}fi\n"
    )
}
