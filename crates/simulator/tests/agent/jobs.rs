//! Tests of `homelab_job`: runs in applies, and runs on a schedule.

mod applies;
mod schedules;
mod stacks;

use domain_fleet::job::record::Run;
use domain_spec::app::AppType;
use domain_spec::job::JobSpec;
use domain_spec::value::moment::Moment;
use reconcile::context::Context;
use reconcile::job::{self, JobError};

use crate::fixtures::jobs;
use crate::fixtures::stacks::app;
use crate::site::Site;

impl Site {
    async fn apply_job(&self, spec: &JobSpec) -> Result<(), JobError> {
        jobs::apply(&self.person(), spec).await
    }

    async fn destroy_job(&self, name: &str) {
        let destroyed = Box::pin(job::destroy(&self.person(), name, jobs::OWNER)).await;
        assert_eq!(destroyed.expect("a destroy"), job::Destroyed::Gone);
    }

    /// Returns the start times of all runs.
    fn job_starts(&self) -> Vec<Moment> {
        let starts = self.control.program_starts().into_iter();
        let age = |at: tokio::time::Instant| {
            i64::try_from(at.elapsed().as_millis()).expect("a short test")
        };
        starts
            .map(|start| Moment(reconcile::clock::now().0 - age(start.at)))
            .collect()
    }

    async fn last_run(&self, name: &str) -> Run {
        let last = self.fleet().await.jobs[name].runs.last.clone();
        last.expect("a run")
    }
}

async fn run(person: &Context, name: &str) -> Result<Run, JobError> {
    Box::pin(job::run(person, name)).await
}

/// Declares the exclusive app `store` in the stack `feeds`.
fn store() -> domain_spec::app::AppSpec {
    app("store", AppType::GenericExclusive, "v1")
}
