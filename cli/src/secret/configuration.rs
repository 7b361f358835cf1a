//! Finds what the `.tf` files of a folder say about its secrets file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use convert::outline;

use super::{FILE, Result};
use crate::output::plain;

/// The names for the HCL that reads the secrets file. Many projects have a `secrets.tf` with their variables.
const READER_FILES: [&str; 2] = ["secrets.tf", "secrets_file.tf"];

#[derive(Default)]
pub(super) struct Configuration {
    folder: PathBuf,
    /// The names of the files that use each secret.
    users: BTreeMap<String, BTreeSet<String>>,
    /// The secrets that are the password of a backup repository.
    backup_passwords: BTreeSet<String>,
    has_reader: bool,
    has_passphrase: bool,
}

impl Configuration {
    pub(super) fn read(folder: &Path) -> Result<Self> {
        let files = outline::read_folder(folder)
            .map_err(|error| format!("the project can't be read: {error}"))?;
        if files.is_empty() && !crate::project::exists(folder) && !folder.join(FILE).exists() {
            return Err("this folder has no project. Go to the folder of your .tf files, or run `homelabctl init`".into());
        }
        let mut configuration = Self {
            folder: folder.to_owned(),
            ..Self::default()
        };
        for (name, text) in files {
            configuration.add(&plain(&name), &text);
        }
        Ok(configuration)
    }

    fn add(&mut self, file: &str, text: &str) {
        for block in outline::blocks(text) {
            self.has_reader |= block
                .header()
                .starts_with(&["ephemeral", "homelab_secrets"]);
            self.has_passphrase |= block.header() == ["variable", "state_key"];
        }
        // An outline has no heredocs, and a secret may be used in one.
        for line in text
            .lines()
            .filter(|line| !line.trim_start().starts_with(['#', '/']))
        {
            let words = line.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
            let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
            for four in words.windows(4) {
                if let ["RESTIC_PASSWORD", "local", "secrets", name] = *four {
                    self.backup_passwords.insert(name.to_owned());
                }
            }
            for three in words.windows(3) {
                if let ["local", "secrets" | "secret_versions", name] = *three {
                    self.users
                        .entry(name.to_owned())
                        .or_default()
                        .insert(file.to_owned());
                }
            }
        }
    }

    /// Returns the names of the files that use a secret, with commas between them.
    pub(super) fn users(&self, secret: &str) -> Option<String> {
        Some(Vec::from_iter(self.users.get(secret)?.iter().cloned()).join(", "))
    }

    /// Refuses to overwrite the password of a backup repository, because no backup opens without it.
    pub(super) fn check_may_change(&self, secret: &str) -> Result<()> {
        if self.backup_passwords.contains(secret) {
            return Err(format!(
                "{secret} is the password of your backups, and they don't open with another one. Add the new password to the \
                 repository with `restic key add`. Then run `homelabctl secret set {secret} --force`"
            )
            .into());
        }
        Ok(())
    }

    /// Refuses to begin a new secrets file in a project that has lost one. Its apps would get other passwords.
    pub(super) fn check_uses_no_file(&self) -> Result<()> {
        if self.has_reader {
            return Err(format!("{FILE} is missing. Restore it from git. To start without its secrets, delete the .tf file that reads it").into());
        }
        Ok(())
    }

    /// Returns the path and the text of the HCL that reads the secrets file, unless the project has it.
    pub(super) fn missing_reader(&self) -> Result<Option<(PathBuf, String)>> {
        if self.has_reader {
            return Ok(None);
        }
        let mut paths = READER_FILES.iter().map(|name| self.folder.join(name));
        let path = paths
            .find(|path| path.symlink_metadata().is_err())
            .ok_or_else(|| {
                format!(
                    "the HCL that reads {FILE} needs the name {}. Rename one of these files",
                    READER_FILES.join(" or ")
                )
            })?;
        let mut text = include_str!("secrets.tf").to_owned();
        if !self.has_passphrase {
            text.push_str(include_str!("passphrase.tf"));
        }
        Ok(Some((path, text)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_password_of_the_backups_may_not_change() {
        let mut configuration = Configuration::default();
        let text = r#"secrets_wo = { "RESTIC_PASSWORD" = local.secrets.vault, AWS_KEY = local.secrets.aws }"#;
        configuration.add("a.tf", text);
        assert!(configuration.check_may_change("vault").is_err());
        assert!(configuration.check_may_change("aws").is_ok());
    }

    #[test]
    fn a_comment_or_a_longer_name_is_no_use_of_a_secret() {
        let mut configuration = Configuration::default();
        configuration.add("a.tf", "# local.secrets.old\nx = \"u:${local.secrets.db_2}@\"\ny = local.secret_versions[\"api\"]");
        assert_eq!(Vec::from_iter(configuration.users.keys()), ["api", "db_2"]);
    }
}
