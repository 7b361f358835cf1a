//! Builds the programs of the last release from the git history, for the upgrade scenarios.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::sync::Mutex;

use anyhow::{Context as _, Result};

use super::{AGENT, HOMELABCTL, PROVIDER, Programs, repository, target};
use crate::process::{Missing, run, tool};

const COMMIT: &str = "a808cbeb90ec07f7cca1b2cfde789bf23a905f2f";

const PROGRAMS: [&str; 3] = [PROVIDER, HOMELABCTL, AGENT];

pub fn is_in_history() -> bool {
    run(tool("git", &["cat-file", "-e", COMMIT]).current_dir(repository())).is_ok()
}

/// Builds and returns the programs of the last release. The OpenTofu binary is taken from `today`.
pub fn programs(today: &Programs) -> Result<Programs> {
    let source = build().with_context(|| format!("building the release {COMMIT}"))?;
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
        tofu: today.tofu.clone(),
        tofu_description: today.tofu_description.clone(),
        folder,
        build: today.build,
        built: Mutex::new(BTreeSet::from(PROGRAMS)),
    })
}

/// Unpacks the last release's source below `target/` and builds it. Returns the folder of the source.
fn build() -> Result<PathBuf> {
    if !is_in_history() {
        let missing = format!("the commit {COMMIT} (run `git fetch --unshallow` in a clone)");
        return Err(Missing(missing).into());
    }
    let _alone = crate::lab::lock("earlier")?;
    let target = std::path::absolute(target())?;
    let source = target.join("releases").join(COMMIT);
    if !source.exists() {
        // Unpack under a temporary name, so that an interrupted run doesn't look finished.
        let (archive, unfinished) = (source.with_extension("tar"), source.with_extension("new"));
        fs::create_dir_all(&unfinished)?;
        let mut git = tool("git", &["archive", COMMIT, "--output"]);
        run(git.arg(&archive).current_dir(repository()))?;
        run(tool("tar", &["-xf"]).arg(&archive).current_dir(&unfinished))?;
        fs::remove_file(&archive)?;
        fs::rename(&unfinished, &source)?;
    }
    // Select the same cargo targets as `build_debug`, so that cargo reuses the compiled dependencies. The old release's
    // programs go to a separate folder.
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut build = tool("nice", &[]);
    build
        .arg(cargo)
        .args([
            "build",
            "--quiet",
            "--locked",
            "--workspace",
            "--test",
            "tidy",
        ])
        .args(PROGRAMS.iter().flat_map(|name| ["--bin", name]))
        .env("CARGO_BUILD_BUILD_DIR", &target)
        .env("CARGO_TARGET_DIR", source.join("target"));
    run(build.current_dir(&source))?;
    Ok(source)
}
