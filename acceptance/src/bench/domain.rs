//! Measures the deciding crates by running their Cargo examples. The acceptance crate must not import product code.

use anyhow::Result;

use crate::process::{run, tool};
use crate::tofu::repository;

/// Measures the rollout decisions for 10,000 workloads.
pub(super) fn decide() -> Result<()> {
    println!(
        "decisions\n{}",
        example("domain-automation", "rollouts")?.trim_end()
    );
    Ok(())
}

/// Measures the seeds rendered per second.
pub(super) fn seeds() -> Result<()> {
    println!(
        "seeds                {} (aim: at least 1000 in a second)",
        example("domain-machines", "seeds_per_second")?.trim()
    );
    Ok(())
}

fn example(package: &str, name: &str) -> Result<String> {
    let mut cargo = tool("cargo", &["run", "--quiet", "--release"]);
    cargo.args(["--package", package, "--example", name]);
    run(cargo.current_dir(repository()))
}
