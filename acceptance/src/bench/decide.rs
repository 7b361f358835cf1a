//! Measures the rollout decisions for 10,000 workloads. Runs an example of `domain`, because this crate imports no
//! product code.

use anyhow::Result;

use crate::process::{run as finish, tool};
use crate::tofu::repository;

pub(super) fn run() -> Result<()> {
    let mut decide = tool(
        "cargo",
        &["run", "--quiet", "--release", "--package", "domain"],
    );
    decide.args(["--example", "rollouts"]);
    let told = finish(decide.current_dir(repository()))?;
    println!("decisions\n{}", told.trim_end());
    Ok(())
}
