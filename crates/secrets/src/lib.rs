//! The secrets file of a project: JSON with the public version of each secret, and one age file with all values.
//! Also the random key that opens it.
//! This crate reads and writes no files.

mod file;
mod key;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use file::{MAX_FILE_BYTES, SealedFile};
pub use key::Passphrase;

/// The size limit of one value.
pub const MAX_VALUE_BYTES: usize = 1 << 20;
const MAX_NAME_BYTES: usize = 256;

/// Each message is a clause about the file or a secret. None has a value.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the passphrase doesn't open the secrets file")]
    WrongPassphrase,
    #[error("the key doesn't open the secrets file")]
    WrongKey,
    #[error("the file of the key is damaged")]
    DamagedKey,
    #[error(
        "the secrets file is damaged: {0}. Restore it from git. After a merge, take the whole file from one side"
    )]
    Damaged(&'static str),
    #[error("a later release has written the secrets file. Upgrade the provider and homelabctl")]
    NewerFormat,
    #[error("the secrets file exceeds its limit of {} MiB", MAX_FILE_BYTES >> 20)]
    FileTooLarge,
    #[error("the value exceeds the limit of {} MiB", MAX_VALUE_BYTES >> 20)]
    ValueTooLarge,
    /// It doesn't quote the name, which may be a misplaced value.
    #[error(
        "a name must have 1 to {MAX_NAME_BYTES} letters, digits and underscores, and begin with no digit. Write it like db_password"
    )]
    InvalidName,
    #[error("the random number generator of this machine has failed")]
    NoRandomness,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Secret {
    /// A random number, so it says nothing about the value. It is small enough for HCL to add up thousands.
    version: u32,
    value: String,
}

/// The decrypted secrets by name. The type has no `Debug`, so they can't reach a log by accident.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secrets(BTreeMap<String, Secret>);

impl Secrets {
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(|secret| secret.value.as_str())
    }

    /// Returns each name with its value.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.0.iter();
        all.map(|(name, secret)| (name.as_str(), secret.value.as_str()))
    }

    /// Gives the secret a new version, unless it has this value already.
    pub fn set(&mut self, name: &str, value: String) -> Result<(), Error> {
        check_name(name)?;
        if value.len() > MAX_VALUE_BYTES {
            return Err(Error::ValueTooLarge);
        }
        if self.get(name) != Some(&value) {
            let version = random()?;
            self.0.insert(name.to_owned(), Secret { version, value });
        }
        Ok(())
    }

    pub fn remove(&mut self, name: &str) {
        self.0.remove(name);
    }

    fn versions(&self) -> BTreeMap<String, u32> {
        let all = self.0.iter();
        all.map(|(name, secret)| (name.clone(), secret.version))
            .collect()
    }
}

/// Accepts the names that HCL can write as `local.secrets.NAME`.
pub fn check_name(name: &str) -> Result<(), Error> {
    let is_valid = (1..=MAX_NAME_BYTES).contains(&name.len())
        && !name.starts_with(|first: char| first.is_ascii_digit())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    is_valid.then_some(()).ok_or(Error::InvalidName)
}

/// Returns random letters and digits, which need no quoting in a URL, in SQL or in a shell.
pub fn generate(length: usize) -> Result<String, Error> {
    let mut value = String::new();
    while value.len() < length {
        let bytes = random()?.to_le_bytes().into_iter();
        value.extend(bytes.filter(u8::is_ascii_alphanumeric).map(char::from));
    }
    value.truncate(length);
    Ok(value)
}

fn random() -> Result<u32, Error> {
    getrandom::u32().map_err(|_| Error::NoRandomness)
}
