//! Adds the secrets that `convert` has found to the secrets file.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::store::{self, Store};
use super::{FILE, Result, input};

pub(crate) struct Import {
    folder: PathBuf,
    names: Arc<BTreeSet<String>>,
}

impl Import {
    /// Returns `None` if the project has no secrets file, and a script has exported no passphrase for one.
    pub(crate) fn open(folder: &Path) -> Result<Option<Self>> {
        let names = Arc::new(store::names(folder)?);
        let is_wanted = !names.is_empty()
            || input::exported(input::PASSPHRASE_VARIABLE).is_some()
            || crate::key::passphrase::exported().is_some() && crate::key::is_used(folder)?
            || io::stderr().is_terminal();
        if !is_wanted {
            writeln!(
                io::stderr(),
                "Warning: secrets become variables, because {} is unset. To get them into {FILE}, export it, delete the .tf files that this conversion writes, and convert again.",
                input::PASSPHRASE_VARIABLE
            )?;
        }
        Ok(is_wanted.then(|| Self {
            folder: folder.to_owned(),
            names,
        }))
    }

    pub(crate) fn names(&self) -> Arc<BTreeSet<String>> {
        Arc::clone(&self.names)
    }

    /// Stores each name with its value, and overwrites none. Returns the lines for the user.
    pub(crate) fn finish(
        &self,
        found: impl IntoIterator<Item = (String, String)>,
    ) -> Result<String> {
        let mut found = found.into_iter().peekable();
        if found.peek().is_none() {
            return Ok(String::new());
        }
        let mut store = Store::open(&self.folder, input::passphrase(&self.folder)?)?;
        let mut report = String::new();
        for (name, value) in found {
            match store.secrets.get(&name) {
                None => store.secrets.set(&name, value).map_err(|error| format!("the secret {name} can't be stored: {error}"))?,
                Some(stored) if stored == value => {}
                Some(_) => report.push_str(&format!(
                    "Warning: {FILE} keeps its {name}, which differs from the Compose project's. `homelabctl secret set {name}` changes it.\n"
                )),
            }
        }
        store.save()?;
        Ok(report
            + &format!(
                "The secrets are encrypted in {FILE}. `homelabctl secret list` shows their names.\n"
            ))
    }
}
