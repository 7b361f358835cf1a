//! Builds the programs of the last release from the git history, for the upgrade scenarios.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Mutex;

use anyhow::{Context as _, Result};

use super::{AGENT, HOMELABCTL, PROVIDER, Programs, repository};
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
    let source = run(build.args(PROGRAMS).current_dir(repository()))
        .context("building the last release")?;
    let source = PathBuf::from(source.trim_end());
    let folder = tempfile::Builder::new()
        .prefix("earlier-")
        .tempdir_in(today.folder.path())
        .context("creating a temporary folder")?;
    let built = PROGRAMS.map(|name| source.join("target/debug").join(name));
    run(tool("cp", &[]).args(built).arg(folder.path()))?;
    let packing = source.join("packaging/agent-image");
    run(tool(
        &packing.to_string_lossy(),
        &[AGENT, std::env::consts::ARCH, "agent"],
    )
    .current_dir(folder.path()))
    .context("packing the agent")?;
    Ok(Programs {
        is_earlier: true,
        tofu: today.tofu.clone(),
        tofu_description: today.tofu_description.clone(),
        folder,
        build: today.build,
        built: Mutex::new(BTreeSet::from(PROGRAMS)),
    })
}
