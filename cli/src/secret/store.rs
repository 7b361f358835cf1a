//! Reads and replaces the secrets file. Only encrypted text reaches the disk.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use secrets::{MAX_FILE_BYTES, Passphrase, SealedFile, Secrets};

use super::configuration::Configuration;
use super::{FILE, Result, input};
use crate::{key, new_files};

/// The decrypted file. Other commands wait while it exists, so that none loses the change of another.
pub(super) struct Store {
    pub(super) secrets: Secrets,
    saved: Secrets,
    folder: PathBuf,
    passphrase: Passphrase,
    _lock: Option<File>,
}

impl Store {
    pub(super) fn open(folder: &Path, passphrase: Passphrase) -> Result<Self> {
        Self::open_with(folder, passphrase, input::PASSPHRASE_VARIABLE)
    }

    /// `variable` is where the user sets this passphrase.
    pub(super) fn open_with(folder: &Path, passphrase: Passphrase, variable: &str) -> Result<Self> {
        let lock = lock(folder);
        let secrets = match read(folder)?.map(|file| file.open(&passphrase)) {
            Some(Err(secrets::Error::WrongPassphrase)) => {
                return Err(format!("the passphrase doesn't open {FILE}. Check {variable}").into());
            }
            Some(opened) => opened.map_err(explain)?,
            None => {
                Configuration::read(folder)?.check_uses_no_file()?;
                Secrets::default()
            }
        };
        Ok(Self {
            saved: secrets.clone(),
            secrets,
            folder: folder.to_owned(),
            passphrase,
            _lock: lock,
        })
    }

    /// Writes the file if a secret has changed, and the HCL that reads it if the project lacks that.
    pub(super) fn save(self) -> Result<()> {
        let reader = Configuration::read(&self.folder)?.missing_reader()?;
        if self.secrets != self.saved {
            self.write()?;
        }
        if let Some((path, text)) = reader {
            new_files::write(&[(path, text.as_bytes())])?;
        }
        Ok(())
    }

    pub(super) fn rekey(self, passphrase: Passphrase) -> Result<()> {
        Self { passphrase, ..self }.write()
    }

    fn write(&self) -> Result<()> {
        key::check_finished(&self.folder)?;
        let text = self.secrets.seal(&self.passphrase)?;
        Ok(new_files::replace(
            &self.folder.join(FILE),
            text.as_bytes(),
        )?)
    }
}

/// Waits for the other commands that change the secrets or the key. Windows and some network file systems can't lock a folder.
pub(crate) fn lock(folder: &Path) -> Option<File> {
    File::open(folder)
        .ok()
        .filter(|folder| folder.lock().is_ok())
}

/// Says what to do about a file that doesn't open.
pub(crate) fn explain(error: secrets::Error) -> String {
    match error {
        secrets::Error::WrongPassphrase => format!(
            "the passphrase doesn't open {FILE}. Check {}",
            input::PASSPHRASE_VARIABLE
        ),
        secrets::Error::WrongKey => format!("the key doesn't open {FILE}. Run `{}`", key::EXPORT),
        other => other.to_string(),
    }
}

/// Returns `None` if the folder has no secrets file.
pub(crate) fn read(folder: &Path) -> Result<Option<SealedFile>> {
    let mut text = Vec::new();
    match File::open(folder.join(FILE))
        .and_then(|file| file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut text))
    {
        Ok(_) => Ok(Some(
            SealedFile::parse(&text).map_err(|error| format!("{FILE}: {error}"))?,
        )),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("{FILE} can't be read: {error}").into()),
    }
}

pub(super) fn names(folder: &Path) -> Result<BTreeSet<String>> {
    let file = read(folder)?;
    Ok(file
        .iter()
        .flat_map(SealedFile::names)
        .map(str::to_owned)
        .collect())
}
