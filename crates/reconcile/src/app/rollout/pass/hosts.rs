//! Updates `/etc/hosts` in the workloads of the app's stack. This happens in a rollout's first pass, and again whenever
//! the app's addresses or running workloads change.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use domain_fleet::observation::{Observation, Status};
use domain_workloads::rollout::Next;

use super::{Goal, Passes, Rollout};
use crate::error::Error;
use crate::stack::hosts;

/// What the hosts files depend on: the app's addresses, and the name and start time of each running workload.
type Inputs = (Vec<Ipv4Addr>, Vec<(String, String)>);

#[derive(Default)]
pub(super) struct Hosts {
    /// The inputs of the last successful update.
    synced: Option<Inputs>,
}

impl Passes<'_, '_> {
    /// Updates the hosts files of the app's stack. Ignores an error if another pass follows, because that pass tries
    /// again. The last pass retries here, and returns the error if the retries fail.
    pub(super) async fn sync_hosts(
        &mut self,
        observation: &Observation,
        next: &Next,
    ) -> Result<(), Error> {
        let is_last = *next == Next::Converged && matches!(self.goal, Goal::Declared(_));
        while let Err(error) = self.hosts.sync(self.rollout, observation).await
            && is_last
        {
            self.retries.backoff(error).await?;
        }
        Ok(())
    }
}

impl Hosts {
    /// Updates the hosts files, unless their `Inputs` are unchanged since the last successful update.
    async fn sync(&mut self, rollout: &Rollout<'_>, seen: &Observation) -> Result<(), Error> {
        // If the app has left a stack, update that stack too, to remove the app's names from its hosts files.
        let specs = [Some(rollout.spec), rollout.found.last_good()]
            .into_iter()
            .flatten();
        let stacks: BTreeSet<&String> = specs.filter_map(|spec| spec.stack.as_ref()).collect();
        if stacks.is_empty() {
            return Ok(());
        }
        let addresses = rollout
            .work
            .slots
            .values()
            .filter_map(|slot| Some(slot.address.as_ref()?.ipv4));
        let running = seen
            .workloads
            .iter()
            .filter(|one| one.status == Status::Running);
        let starts = running.map(|one| (one.name.clone(), one.started_at.clone()));
        let inputs = Some((addresses.collect(), starts.collect()));
        if self.synced != inputs {
            for stack in stacks {
                let deadline = rollout.deadline();
                let synced = deadline
                    .run_step(Box::pin(hosts::sync(rollout.context, stack)))
                    .await;
                synced.unwrap_or_else(|| {
                    Err(deadline.error(&rollout.spec.name, "writing hosts files"))
                })?;
            }
            self.synced = inputs;
        }
        Ok(())
    }
}
