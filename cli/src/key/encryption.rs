//! Renders and recognises the forms of `encryption.tf`.

use std::collections::BTreeMap;

use convert::outline::{self, Block};
use secrets::Passphrase;

use super::Result;

pub(crate) const ENCRYPTION_FILE: &str = "encryption.tf";

/// For a project whose variable has the passphrase itself.
pub(crate) const FOR_PASSPHRASE: &str = include_str!("passphrase.tf");
const FOR_KEY: &str = include_str!("key.tf");
const CHANGING: &str = include_str!("changing.tf");

/// The number in `key_1`. A state records that name, and OpenTofu can only change a key together with its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Encryption(u16);

impl Encryption {
    pub(crate) const FIRST: Self = Self(1);

    /// Returns `None` if the files don't encrypt the state. Refuses a file that would lose something if we replaced it.
    pub(super) fn find(files: &BTreeMap<String, String>) -> Result<Option<Self>> {
        let mut found = None;
        for (name, text) in files.iter().filter(|(name, text)| encrypts(name, text)) {
            found = Self::recognise(text).filter(|_| name == ENCRYPTION_FILE);
            if found.is_none() {
                return Err(format!(
                    "nothing was changed, because {name} has an encryption of your own, or other blocks beside it. \
                     This command replaces only the {ENCRYPTION_FILE} of \"Encrypt the state\" in the reference page \"State\". \
                     Go back to that file, and move your other blocks into another one"
                )
                .into());
            }
        }
        Ok(found)
    }

    fn recognise(text: &str) -> Option<Self> {
        let code = code(text);
        let number = code.split_once("\"pbkdf2\"\"key_")?.1.split('"').next()?;
        let found = Self(number.parse().ok().filter(|number| *number < u16::MAX)?);
        let fingerprint = fingerprint(text).unwrap_or_default();
        [FOR_PASSPHRASE, FOR_KEY, CHANGING]
            .iter()
            .any(|form| self::code(&found.render(form, &fingerprint)) == code)
            .then_some(found)
    }

    pub(super) fn next(self) -> Self {
        Self(self.0 + 1)
    }

    pub(crate) fn for_key(self, key: &Passphrase) -> String {
        self.render(FOR_KEY, &key.fingerprint().unwrap_or_default())
    }

    pub(super) fn changing(self) -> String {
        self.render(CHANGING, "")
    }

    /// Returns the `TF_ENCRYPTION` with which [`Self::changing`] writes a state with `key`.
    pub(super) fn writing_with(self, key: &Passphrase) -> String {
        let (old, new, key) = (self.0, self.next().0, key.expose());
        format!(
            "key_provider \"pbkdf2\" \"key_{new}\" {{\n passphrase = \"{key}\"\n iterations = 200000\n hash_function = \"sha256\"\n}}\n\
             state {{\n method = method.aes_gcm.key_{new}\n fallback {{\n method = method.aes_gcm.key_{old}\n}}\n}}\n"
        )
    }

    fn render(self, form: &str, fingerprint: &str) -> String {
        form.replace("key_1", &format!("key_{}", self.0))
            .replace("key_next", &format!("key_{}", self.0.saturating_add(1)))
            .replace("FINGERPRINT", fingerprint)
    }
}

/// Returns the fingerprint of the key that the variable in `text` demands.
pub(super) fn fingerprint(text: &str) -> Option<String> {
    let blocks = outline::blocks(text);
    let variable = blocks
        .iter()
        .find(|block| block.header() == ["variable", "state_key"])?;
    variable.blocks().iter().find_map(|validation| {
        let condition = code(validation.code("condition"));
        let rest = condition.strip_prefix("startswith(sha256(var.state_key),\"")?;
        rest.strip_suffix("\")").map(str::to_owned)
    })
}

fn encrypts(name: &str, text: &str) -> bool {
    if name.ends_with(".json") {
        return text.contains("\"key_provider\"");
    }
    let blocks = outline::blocks(text);
    let settings = blocks.iter().filter(|one| one.header() == ["terraform"]);
    settings
        .flat_map(Block::blocks)
        .any(|block| block.header() == ["encryption"])
}

/// Returns the text without its layout, its descriptions and its lines of comment.
fn code(text: &str) -> String {
    let is_prose = |line: &&str| {
        ["#", "//", "description"]
            .iter()
            .any(|start| line.starts_with(start))
    };
    let lines = text.lines().map(str::trim).filter(|line| !is_prose(line));
    lines.flat_map(str::split_whitespace).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(name: &str, text: &str) -> Result<Option<Encryption>> {
        Encryption::find(&BTreeMap::from([(name.to_owned(), text.to_owned())]))
    }

    #[test]
    fn each_form_is_recognised_with_its_number() {
        let key = Passphrase::random_key().expect("a key");
        let for_key = Encryption(10).for_key(&key);
        assert_eq!(fingerprint(&for_key), key.fingerprint());
        for text in [
            FOR_PASSPHRASE
                .replace("key_1", "key_10")
                .replace('\n', "\r\n"),
            Encryption(10).changing(),
            for_key,
        ] {
            let found = find(ENCRYPTION_FILE, &text).expect("a known form");
            assert_eq!(found, Some(Encryption(10)));
        }
    }

    #[test]
    fn a_file_with_more_or_other_settings_is_not_replaced() {
        for (name, text) in [
            ("main.tf", FOR_PASSPHRASE.to_owned()),
            (ENCRYPTION_FILE, format!("{FOR_PASSPHRASE}locals {{}}\n")),
            (
                ENCRYPTION_FILE,
                FOR_PASSPHRASE.replace("var.state_key", "var.mine"),
            ),
        ] {
            assert!(find(name, &text).is_err(), "{text}");
        }
        assert_eq!(find("main.tf", "terraform {}").ok(), Some(None));
    }
}
