//! Reads and writes the states of a project through OpenTofu. A plain state stays in memory and in pipes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;

use secrets::Passphrase;
use serde::de::IgnoredAny;
use serde_json::Value;
use serde_json::value::RawValue;

use super::Result;
use super::encryption::Encryption;
use crate::new_files;
use crate::secret::PASSPHRASE_VARIABLE;

/// The state of one workspace of OpenTofu.
pub(super) struct State<'a> {
    tofu: &'a Path,
    workspace: String,
}

impl<'a> State<'a> {
    /// `key` is any value for the variable, because a list opens no state.
    pub(super) fn all(tofu: &'a Path, key: &Passphrase) -> Result<Vec<Self>> {
        let of = |workspace: &str| Self {
            tofu,
            workspace: workspace.to_owned(),
        };
        let listed = match of("default").run(&["workspace", "list"], key, None) {
            Err(error) if error.to_string().contains("workspaces not supported") => {
                "default".to_owned()
            }
            listed => listed?,
        };
        // A warning may follow the names, after an empty line.
        let lines = listed.lines().take_while(|line| !line.trim().is_empty());
        let all = Vec::from_iter(lines.map(|line| of(line.trim_start_matches('*').trim())));
        if all.is_empty() {
            return Err("`tofu workspace list` has printed no workspace. Run it to see why".into());
        }
        all.iter().try_for_each(Self::repair)?;
        Ok(all)
    }

    /// Returns the file that the state has if it is local, and the name for its copy.
    fn local_files(&self) -> (PathBuf, PathBuf) {
        // `tofu init` records the settings of a `backend "local"` there.
        let recorded = fs::read(".terraform/terraform.tfstate").unwrap_or_default();
        let recorded: Value = serde_json::from_slice(&recorded).unwrap_or_default();
        let backend = &recorded["backend"];
        let setting = |name: &str| {
            backend["config"][name]
                .as_str()
                .filter(|_| backend["type"] == "local")
        };
        let file = match self.workspace.as_str() {
            "default" => setting("path").unwrap_or("terraform.tfstate").to_owned(),
            name => format!(
                "{}/{name}/terraform.tfstate",
                setting("workspace_dir").unwrap_or("terraform.tfstate.d")
            ),
        };
        let copy = format!("{file}.before-key");
        (file.into(), copy.into())
    }

    /// `tofu state push` empties a local state before it writes it, and makes no backup.
    fn keep_copy(&self) -> Result<()> {
        let (file, copy) = self.local_files();
        match fs::read(file) {
            Ok(encrypted) if !encrypted.is_empty() => Ok(new_files::replace(&copy, &encrypted)?),
            _ => Ok(()),
        }
    }

    /// Brings the copy back if a kill, a power cut or a full disk has left half a state.
    fn repair(&self) -> Result<()> {
        let (file, copy) = self.local_files();
        if let (Ok(left), Ok(whole)) = (fs::read(&file), fs::read(copy))
            && serde_json::from_slice::<IgnoredAny>(&left).is_err()
        {
            new_files::replace(&file, &whole)?;
        }
        Ok(())
    }

    fn delete_copy(&self) -> Result<()> {
        let (file, copy) = self.local_files();
        if copy.exists() {
            File::options().append(true).open(file)?.sync_all()?;
            fs::remove_file(copy)?;
        }
        Ok(())
    }

    /// Returns the plain state, which is empty before the first apply. Returns `None` if it has another key.
    pub(super) fn pull(&self, key: &Passphrase) -> Result<Option<String>> {
        match self.run(&["state", "pull"], key, None) {
            Err(error) if error.to_string().contains("decryption failed") => Ok(None),
            pulled => Ok(Some(pulled?.trim().to_owned())),
        }
    }

    /// Encrypts the state with `new`. The project must have [`Encryption::changing`]. Returns whether there is a state.
    pub(super) fn change_key(
        &self,
        encryption: Encryption,
        old: &Passphrase,
        new: &Passphrase,
    ) -> Result<bool> {
        let (key, plain) = match self.pull(old)? {
            Some(plain) => (old, plain),
            None => (new, self.pull(new)?.ok_or_else(|| self.wrong_key())?),
        };
        if plain.is_empty() {
            return Ok(false);
        }
        let push = Push {
            state: with_next_serial(&plain)
                .ok_or("`tofu state pull` has printed a state that this homelabctl can't read")?,
            encryption: encryption.writing_with(new),
            key: new,
        };
        self.keep_copy()?;
        self.run(
            &["state", "push", "-lock-timeout=10s", "-"],
            key,
            Some(&push),
        )?;
        match self.pull(new)? {
            Some(plain) if !plain.is_empty() => self.delete_copy().map(|()| true),
            _ => Err(format!("the new key doesn't open the state. If a .tfvars file sets state_key, remove that line, and use {PASSPHRASE_VARIABLE}").into()),
        }
    }

    pub(super) fn wrong_key(&self) -> String {
        format!(
            "the state of the workspace {} has another key or passphrase. Check {PASSPHRASE_VARIABLE}",
            self.workspace
        )
    }

    fn run(&self, arguments: &[&str], key: &Passphrase, push: Option<&Push>) -> Result<String> {
        let mut command = Command::new(self.tofu);
        command
            .args(&arguments[..2])
            .arg("-no-color")
            .args(&arguments[2..])
            .env(PASSPHRASE_VARIABLE, key.expose())
            .env("TF_WORKSPACE", &self.workspace)
            .envs(push.map(|push| ("TF_ENCRYPTION", &push.encryption)))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        // Ctrl-C must not stop OpenTofu while it writes a state.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        let mut child = command.spawn().map_err(|error| {
            format!(
                "{} can't be started: {error}. Install OpenTofu, or pass its path with --tofu",
                self.tofu.display()
            )
        })?;
        let input = child.stdin.take().zip(push);
        let output = thread::scope(|scope| {
            // If OpenTofu doesn't read its input, it says why.
            scope.spawn(|| input.map(|(mut pipe, push)| pipe.write_all(push.state.as_bytes())));
            child.wait_with_output()
        })?;
        if output.status.success() {
            return Ok(String::from_utf8(output.stdout)?);
        }
        let mut printed = String::from_utf8_lossy(&output.stderr).into_owned();
        for secret in [key].into_iter().chain(push.map(|push| push.key)) {
            printed = printed.replace(secret.expose(), "(hidden)");
        }
        Err(format!(
            "`tofu {}` has failed:\n{}",
            arguments[..2].join(" "),
            printed.trim()
        )
        .into())
    }
}

struct Push<'a> {
    state: String,
    encryption: String,
    key: &'a Passphrase,
}

/// With the next serial, OpenTofu writes the state although it is unchanged, and refuses it if an apply came between.
/// The other values keep their text, because a parser would round large numbers.
fn with_next_serial(plain: &str) -> Option<String> {
    let mut state: BTreeMap<String, Box<RawValue>> = serde_json::from_str(plain).ok()?;
    let serial = state.get_mut("serial")?;
    let next = serial.get().parse::<u64>().ok()?.checked_add(1)?;
    *serial = RawValue::from_string(next.to_string()).ok()?;
    serde_json::to_string(&state).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_serial_of_a_state_changes() {
        let state = |serial| {
            format!(
                r#"{{"outputs":{{"serial":123456789012345678901234567890}},"serial":{serial}}}"#
            )
        };
        assert_eq!(with_next_serial(&state(9)), Some(state(10)));
    }
}
