//! Copies the logs of a scenario's labs and workspaces before their folders are removed.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::process::{run, tool};

/// The folder for the logs of this process. Only a scenario's process has one.
static FOLDER: OnceLock<PathBuf> = OnceLock::new();

pub fn keep_in(folder: &Path) {
    FOLDER.get_or_init(|| folder.to_owned());
}

/// Saves the logs of a lab's daemons, and those that Incus has of each instance.
pub fn save_lab(folder: &Path) {
    save(folder, "*.log *.out */logs/*/*");
}

/// Saves each workspace's configuration, the output of its commands, and the provider's log.
pub fn save_workspaces(folder: &Path) {
    save(folder, "*/*.tf */output-* */provider.log");
}

/// Copies the files in `folder` that match these patterns of the shell. A failure doesn't change the scenario's result.
fn save(folder: &Path, patterns: &str) {
    let Some((logs, name)) = FOLDER.get().zip(folder.file_name()) else {
        return;
    };
    let script = format!(
        r#"cd "$1" || exit 0; mkdir -p "$2"
        find {patterns} -maxdepth 0 -type f -exec cp --parents -t "$2" {{}} + 2>/dev/null || true"#
    );
    let mut copy = tool("sh", &["-ec", &script, "sh"]);
    if let Err(error) = run(copy.arg(folder).arg(logs.join(name))) {
        eprintln!("{error:#}");
    }
}
