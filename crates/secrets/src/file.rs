//! Parses, decrypts and encrypts the text of the secrets file.

use std::collections::BTreeMap;

use age::secrecy::SecretString;
use age::{DecryptError, scrypt};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization as _;

use crate::{Error, Secrets, check_name};

pub const MAX_FILE_BYTES: usize = 8 << 20;

const FORMAT: u32 = 1;

/// The default of the `age` program, which takes 256 MiB. It is fixed, so that a slow machine opens a fast one's file.
const WORK_FACTOR: u8 = 18;

/// The plain text grows in steps of this size, so that the history in git doesn't show the length of each password.
const PADDING: usize = 1024;

pub struct Passphrase(SecretString);

impl Passphrase {
    /// Normalises the text as OpenTofu does with each string, so that the provider and `homelabctl` get the same key.
    pub fn new(text: &str) -> Self {
        Self(String::from_iter(text.nfc()).into())
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct SealedFile {
    format: u32,
    versions: BTreeMap<String, u32>,
    /// An age file in base64. It has the versions too, so an edit of the public ones is noticed.
    age: String,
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
        if serde_json::from_slice(text).is_ok_and(|header: Header| header.format > FORMAT) {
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

    pub fn open(&self, passphrase: &Passphrase) -> Result<Secrets, Error> {
        const CHANGED: Error = Error::Damaged("its encrypted part was changed");
        let encrypted = BASE64_STANDARD.decode(&self.age).or(Err(CHANGED))?;
        let mut identity = scrypt::Identity::new(passphrase.0.clone());
        identity.set_max_work_factor(WORK_FACTOR);
        let plain = age::decrypt(&identity, &encrypted).map_err(|error| match error {
            DecryptError::DecryptionFailed => Error::WrongPassphrase,
            _ => CHANGED,
        })?;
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
        self.seal_with(passphrase, WORK_FACTOR)
    }

    pub(crate) fn seal_with(
        &self,
        passphrase: &Passphrase,
        work_factor: u8,
    ) -> Result<String, Error> {
        let mut plain = serde_json::to_vec(&self.0).expect("strings and numbers are valid JSON");
        plain.resize(plain.len().next_multiple_of(PADDING), b' ');
        let mut recipient = scrypt::Recipient::new(passphrase.0.clone());
        recipient.set_work_factor(work_factor);
        let encrypted =
            age::encrypt(&recipient, &plain).expect("one passphrase encrypts into memory");
        let file = SealedFile {
            format: FORMAT,
            versions: self.versions(),
            age: BASE64_STANDARD.encode(encrypted),
        };
        let text =
            serde_json::to_string_pretty(&file).expect("strings and numbers are valid JSON") + "\n";
        if text.len() > MAX_FILE_BYTES {
            return Err(Error::FileTooLarge);
        }
        Ok(text)
    }
}
