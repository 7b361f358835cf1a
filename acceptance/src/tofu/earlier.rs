//! Builds the programs of an earlier release from the git history, for the upgrade scenarios.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Mutex;

use anyhow::{Context as _, Result};

use super::{AGENT, HOMELABCTL, PROVIDER, Programs, repository};
use crate::process::{run, tool};

/// The commit of the last release.
pub const LAST: &str = "ffdc8bcf49ecf4b801701d71eeab72f6c0060835";

/// The commit of the fourth release.
pub const FOURTH: &str = "c1a2aaa5decf4c23a0d0668ce20e1539a3983fc7";

/// The commit of the third release.
pub const THIRD: &str = "052d7a3c004ebbb85e93c60ae2ea9df73870a171";

/// The commit of the second release, for `make soak`.
pub const SECOND: &str = "a808cbeb90ec07f7cca1b2cfde789bf23a905f2f";

const PROGRAMS: [&str; 3] = [PROVIDER, HOMELABCTL, AGENT];

pub fn is_in_history() -> bool {
    run(tool("git", &["cat-file", "-e", LAST]).current_dir(repository())).is_ok()
}

/// Builds programs of a release into `target/debug` of the returned folder.
pub fn build(commit: &str, programs: &[&str]) -> Result<PathBuf> {
    let mut build = tool("nice", &["acceptance/build-earlier", commit]);
    let source = run(build.args(programs).current_dir(repository()))
        .with_context(|| format!("building the release {commit}"))?;
    Ok(source.trim_end().into())
}

/// Returns the folder with the source of a release, after it has built the programs.
pub fn source(commit: &str) -> Result<PathBuf> {
    build(commit, &PROGRAMS)
}

/// Builds and returns the programs of a release. The OpenTofu binary is taken from `today`.
pub fn programs(commit: &str, today: &Programs) -> Result<Programs> {
    let source = source(commit)?;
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
