//! The jobs of the stack, and the promises that no job runs twice at once, and no time of a schedule gets two runs.

use reconcile::job::{self, JobError};

use super::{Outcome, Printed, User};
use crate::checks::{Failure, fail};
use crate::fixtures::jobs::{apply, scheduled, stack_job};
use crate::world::World;

const MIGRATE: &str = "migrate";
const DUMP: &str = "dump";

impl From<JobError> for Printed {
    fn from(error: JobError) -> Self {
        Self(error.to_string())
    }
}

impl User {
    pub(super) async fn migrate(&self, seconds: u64) -> Outcome {
        Ok(apply(&self.context, &stack_job(MIGRATE, seconds, 0)).await?)
    }

    pub(super) async fn schedule_dump(&self, seconds: u64) -> Outcome {
        Ok(apply(
            &self.context,
            &scheduled(stack_job(DUMP, seconds, 0), "* * * * *"),
        )
        .await?)
    }

    /// Repeats a migration that has failed. The next time of the schedule repeats a dump, unless a fast clock
    /// has used that time up.
    pub(super) async fn run_job(&self, name: &str) -> Outcome {
        if name == MIGRATE || self.world.had_wrong_clock.get() {
            Box::pin(job::run(&self.context, name)).await?;
        }
        Ok(())
    }
}

impl World {
    pub(crate) fn check_jobs(&self) -> Result<(), Failure> {
        let mut starts = self.control.program_starts();
        if starts.is_empty() {
            return Ok(());
        }
        for name in [MIGRATE, DUMP] {
            // Only a false `fence-confirm` lets a run begin beside one on a member that is away.
            let mut running = self.instances(name);
            running
                .retain(|one| one.is_running && !self.outages.borrow().contains_key(&one.member));
            if running.len() > 1 {
                return fail("a job runs twice at once", name);
            }
        }
        starts.retain(|start| start.instance.starts_with(DUMP) && !self.had_wrong_clock.get());
        // A request can delay a start into the next minute, so only the total is certain.
        let minutes = self.began.elapsed().as_secs() / 60;
        if starts.len() as u64 > minutes {
            return fail("a schedule has more runs than times", format!("{starts:?}"));
        }
        Ok(())
    }
}
