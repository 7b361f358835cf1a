//! The gauges of jobs. Their label is `name`, because Prometheus has its own label `job`.

use prometheus_client::registry::Registry;

use super::gauges::Gauges;
use crate::model::{Job, RunResult};

pub(super) fn add(registry: &mut Registry, jobs: &[Job]) {
    let mut register = |name, help, value: fn(&Job) -> Option<i64>| {
        let series = jobs
            .iter()
            .filter_map(|job| Some(([("name", job.name.clone())], value(job)?)));
        registry.register(name, help, Gauges::from_iter(series));
    };
    register("failed", "Whether the last run has failed", |job| {
        Some(job.has_failed.into())
    });
    register(
        "last_success_timestamp_seconds",
        "The end of the last run that has succeeded",
        |job| {
            let mut runs = job.runs.iter();
            let run = runs.find(|run| run.result == RunResult::Succeeded)?;
            Some(run.ended_at?.as_second())
        },
    );
    register(
        "last_duration_seconds",
        "How long the last run that has ended took",
        |job| {
            let mut runs = job.runs.iter();
            runs.find_map(|run| Some(run.ended_at?.duration_since(run.started_at).as_secs()))
        },
    );
}
