//! Parses, decrypts and encrypts the text of the secrets file.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::{Deserialize, Serialize};

use crate::key::{KEY_WORK_FACTOR, WORK_FACTOR};
use crate::{Error, Passphrase, Secrets, check_name};

pub const MAX_FILE_BYTES: usize = 8 << 20;

/// A passphrase opens the file.
const PASSPHRASE_FORMAT: u32 = 1;

/// A random key opens the file.
const KEY_FORMAT: u32 = 2;

/// The plain text grows in steps of this size, so that the history in git doesn't show the length of each password.
const PADDING: usize = 1024;

#[derive(Debug, Serialize, Deserialize)]
pub struct SealedFile {
    format: u32,
    versions: BTreeMap<String, u32>,
    /// An age file in base64. It has the versions too, so an edit of the public ones is noticed.
    age: String,
    /// The same secrets for the new key, while the key changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

impl SealedFile {
    pub fn parse(text: &[u8]) -> Result<Self, Error> {
        #[derive(Deserialize)]
        struct Header {
            format: u32,
        }
        if text.len() > MAX_FILE_BYTES {
            return Err(Error::FileTooLarge);
        }
        if serde_json::from_slice(text).is_ok_and(|header: Header| header.format > KEY_FORMAT) {
            return Err(Error::NewerFormat);
        }
        serde_json::from_slice(text)
            .ok()
            .filter(|file: &Self| file.names().all(|name| check_name(name).is_ok()))
            .ok_or(Error::Damaged("it is not the JSON that homelabctl writes"))
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.versions.keys().map(String::as_str)
    }

    pub fn has_key(&self) -> bool {
        self.format == KEY_FORMAT
    }

    pub fn open(&self, passphrase: &Passphrase) -> Result<Secrets, Error> {
        let next = self
            .next
            .as_ref()
            .map(|next| self.open_part(next, passphrase));
        match next {
            None | Some(Err(Error::WrongPassphrase)) => self.open_part(&self.age, passphrase),
            Some(opened) => opened,
        }
        .map_err(|error| match error {
            Error::WrongPassphrase if self.has_key() => Error::WrongKey,
            other => other,
        })
    }

    /// Returns the text of a file that also `key` opens. `secrets` are those of this file.
    pub fn with_next_key(self, secrets: &Secrets, key: &Passphrase) -> Result<String, Error> {
        let next = Some(secrets.encrypt(key, work_factor(key)));
        Self { next, ..self }.text()
    }

    fn text(&self) -> Result<String, Error> {
        let text =
            serde_json::to_string_pretty(self).expect("strings and numbers are valid JSON") + "\n";
        if text.len() > MAX_FILE_BYTES {
            return Err(Error::FileTooLarge);
        }
        Ok(text)
    }

    fn open_part(&self, part: &str, passphrase: &Passphrase) -> Result<Secrets, Error> {
        const CHANGED: Error = Error::Damaged("its encrypted part was changed");
        let encrypted = BASE64_STANDARD.decode(part).or(Err(CHANGED))?;
        let plain = passphrase.decrypt(&encrypted, CHANGED)?;
        // The error of serde could quote a value.
        let secrets = Secrets(serde_json::from_slice(&plain).or(Err(CHANGED))?);
        if secrets.versions() != self.versions {
            return Err(Error::Damaged(
                "its versions don't belong to its encrypted part",
            ));
        }
        Ok(secrets)
    }
}

impl Secrets {
    /// Returns the text of the file.
    pub fn seal(&self, passphrase: &Passphrase) -> Result<String, Error> {
        self.seal_with(passphrase, work_factor(passphrase))
    }

    pub(crate) fn seal_with(
        &self,
        passphrase: &Passphrase,
        work_factor: u8,
    ) -> Result<String, Error> {
        let file = SealedFile {
            format: if passphrase.is_key() {
                KEY_FORMAT
            } else {
                PASSPHRASE_FORMAT
            },
            versions: self.versions(),
            age: self.encrypt(passphrase, work_factor),
            next: None,
        };
        file.text()
    }

    fn encrypt(&self, passphrase: &Passphrase, work_factor: u8) -> String {
        let mut plain = serde_json::to_vec(&self.0).expect("strings and numbers are valid JSON");
        plain.resize(plain.len().next_multiple_of(PADDING), b' ');
        let encrypted = age::encrypt(&passphrase.recipient(work_factor), &plain);
        BASE64_STANDARD.encode(encrypted.expect("one passphrase encrypts into memory"))
    }
}

fn work_factor(passphrase: &Passphrase) -> u8 {
    if passphrase.is_key() {
        KEY_WORK_FACTOR
    } else {
        WORK_FACTOR
    }
}
