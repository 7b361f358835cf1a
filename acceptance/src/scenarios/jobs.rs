//! Tests `homelab_job`. The jobs record their own runs, in a file or in PostgreSQL.

mod applies;
mod schedule;

use anyhow::{Context as _, Result};
use serde_json::Value;

use super::agent::site::Site;
use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_job_runs_once_and_before_its_app",
        proves: "A failed job fails the apply with its exit code and output, and its app doesn't change. After a killed apply, \
                 the next one waits for the job. A command runs in an app, and `run`, `logs` and `ps` know both. \
                 A failed run stays on record with its output.",
        group: "jobs",
        needs: &[Need::Images],
        seconds: 60,
        tier: Tier::Test,
        run: applies::run,
    },
    Scenario {
        name: "a_scheduled_dump_runs_once_for_each_time",
        proves: "`pg_dump` runs once in each minute under the lease of its stack, also when the acting agent dies during a \
                 run, and after a move.",
        group: "jobs",
        needs: &[Need::Images, Need::LoopDevices],
        seconds: 300,
        tier: Tier::Soak,
        run: schedule::run,
    },
];

/// Returns the job's entry of `homelabctl ps --jobs`.
fn listed(site: &Site, job: &str) -> Result<Value> {
    let all = site.ctl_json("ps --jobs")?;
    let mut jobs = all.as_array().into_iter().flatten();
    let found = jobs.find(|one| one["name"] == job).cloned();
    found.with_context(|| format!("`ps --jobs` lacks {job}: {all}"))
}
