//! Builds the programs of the last release from the git history, for the upgrade scenarios.

use std::path::Path;

use anyhow::{Context as _, Result};
use tempfile::TempDir;

use super::{AGENT, AGENT_IMAGES, HOMELABCTL, PROVIDER, Programs, pack_agent, repository};
use crate::process::{run, tool};

/// The commit of the last release.
const LAST: &str = "ffdc8bcf49ecf4b801701d71eeab72f6c0060835";

const PROGRAMS: [&str; 3] = [PROVIDER, HOMELABCTL, AGENT];

pub fn is_in_history() -> bool {
    run(tool("git", &["cat-file", "-e", LAST]).current_dir(repository())).is_ok()
}

/// Builds and returns the programs of the last release. The OpenTofu binary is taken from `today`.
pub fn programs(today: &Programs) -> Result<Programs> {
    let mut build = tool("nice", &["acceptance/build-earlier", LAST]);
    let source =
        run(build.args(PROGRAMS).current_dir(repository())).context("building the last release")?;
    let source = Path::new(source.trim_end());
    let folder = TempDir::with_prefix_in("earlier-", today.folder.path())
        .context("creating a temporary folder")?;
    let store = folder.path().to_owned();
    let built = PROGRAMS.map(|name| source.join("target/debug").join(name));
    run(tool("cp", &[]).args(built).arg(&store))?;
    pack_agent(source, &store.join(AGENT), &store.join(AGENT_IMAGES))?;
    Ok(Programs {
        tofu: today.tofu.clone(),
        tofu_description: today.tofu_description.clone(),
        folder,
        build: today.build,
        store,
    })
}
