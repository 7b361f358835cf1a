//! Measures the crate `domain` by running its Cargo examples. The acceptance crate must not import product code.

use anyhow::Result;

use crate::process::{run, tool};
use crate::tofu::repository;

/// Measures the rollout decisions for 10,000 workloads.
pub(super) fn decide() -> Result<()> {
    println!("decisions\n{}", example("rollouts")?.trim_end());
    Ok(())
}

/// Measures the seeds rendered per second.
pub(super) fn seeds() -> Result<()> {
    println!(
        "seeds                {} (aim: at least 1000 in a second)",
        example("seeds_per_second")?.trim()
    );
    Ok(())
}

fn example(name: &str) -> Result<String> {
    let mut cargo = tool("cargo", &["run", "--quiet", "--release"]);
    cargo.args(["--package", "domain", "--example", name]);
    run(cargo.current_dir(repository()))
}
