//! The random key of a project, and the age file that keeps it behind a passphrase.

use age::secrecy::{ExposeSecret as _, SecretString};
use age::{DecryptError, scrypt};
use sha2::{Digest as _, Sha256};
use unicode_normalization::UnicodeNormalization as _;

use crate::{Error, generate};

const KEY_PREFIX: &str = "HOMELAB-KEY-";

/// That many letters and digits have 256 bits.
const KEY_LETTERS: usize = 43;

/// The default of the `age` program, which takes 256 MiB. It is fixed, so that a slow machine opens a fast one's file.
pub(crate) const WORK_FACTOR: u8 = 18;

/// A key is too long and random to guess, so it needs no slow derivation.
pub(crate) const KEY_WORK_FACTOR: u8 = 2;

/// A text that opens a file: one that a person has chosen, or a random key.
#[derive(Clone)]
pub struct Passphrase(SecretString);

impl Passphrase {
    /// Normalises the text as OpenTofu does with each string, so that the provider and `homelabctl` get the same key.
    pub fn new(text: &str) -> Self {
        Self(String::from_iter(text.nfc()).into())
    }

    pub fn random_key() -> Result<Self, Error> {
        Ok(Self::new(&format!(
            "{KEY_PREFIX}{}",
            generate(KEY_LETTERS)?
        )))
    }

    /// Returns a random passphrase that a person can type. It has about 100 bits.
    pub fn offer() -> Result<Self, Error> {
        let groups = [generate(5)?, generate(5)?, generate(5)?, generate(5)?];
        Ok(Self::new(&groups.join("-").to_ascii_lowercase()))
    }

    pub fn expose(&self) -> &str {
        self.0.expose_secret()
    }

    pub fn is_key(&self) -> bool {
        self.expose().strip_prefix(KEY_PREFIX).is_some_and(|rest| {
            rest.len() == KEY_LETTERS && rest.bytes().all(|byte| byte.is_ascii_alphanumeric())
        })
    }

    /// Returns the start of a key's SHA-256, which is public. Other texts have none, because it would help to guess them.
    pub fn fingerprint(&self) -> Option<String> {
        let hash = Sha256::digest(self.expose());
        let digits = hash[..8].iter().map(|byte| format!("{byte:02x}"));
        self.is_key().then(|| digits.collect())
    }

    /// Returns the text of an age file that has this key, and that `passphrase` opens.
    pub fn wrap(&self, passphrase: &Self) -> String {
        let line = format!("{}\n", self.expose());
        age::encrypt_and_armor(&passphrase.recipient(WORK_FACTOR), line.as_bytes())
            .expect("one passphrase encrypts into memory")
    }

    /// Returns the key in a file of [`Self::wrap`].
    pub fn open_key(&self, file: &[u8]) -> Result<Self, Error> {
        let plain = self.decrypt(file, Error::DamagedKey)?;
        let key = Self::new(String::from_utf8_lossy(&plain).trim());
        key.is_key().then_some(key).ok_or(Error::DamagedKey)
    }

    pub(crate) fn recipient(&self, work_factor: u8) -> scrypt::Recipient {
        let mut recipient = scrypt::Recipient::new(self.0.clone());
        recipient.set_work_factor(work_factor);
        recipient
    }

    pub(crate) fn decrypt(&self, encrypted: &[u8], damaged: Error) -> Result<Vec<u8>, Error> {
        let mut identity = scrypt::Identity::new(self.0.clone());
        identity.set_max_work_factor(WORK_FACTOR);
        age::decrypt(&identity, encrypted).map_err(|error| match error {
            DecryptError::DecryptionFailed => Error::WrongPassphrase,
            _ => damaged,
        })
    }
}
