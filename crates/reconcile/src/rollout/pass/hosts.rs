//! Updates `/etc/hosts` in the workloads of the app's stack and private networks. This happens in a rollout's first
//! pass, and again whenever the app's addresses or running workloads change.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use domain_fleet::observation::{Observation, Status};
use domain_spec::bridge_name::network_id;
use domain_workloads::rollout::Next;

use super::{Goal, Passes, Rollout};
use crate::error::{Error, RolloutError};
use crate::hosts::{self, Scope};
use crate::store;

/// What the hosts files depend on.
#[derive(PartialEq, Eq)]
struct Inputs {
    addresses: Vec<Ipv4Addr>,
    /// The name and start time of each running workload.
    starts: Vec<(String, String)>,
    /// The workloads to which the app's name resolves on its private networks.
    serving: Vec<String>,
    /// The number of workloads with an interface on a private network.
    connected: usize,
}

#[derive(Default)]
pub(super) struct Hosts {
    /// The inputs of the last successful update.
    synced: Option<Inputs>,
}

impl Passes<'_, '_> {
    /// Updates the hosts files. Ignores an error if another pass follows, because that pass tries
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
    async fn sync(
        &mut self,
        rollout: &Rollout<'_>,
        observation: &Observation,
    ) -> Result<(), Error> {
        // Include the previous spec, so that the app's names are removed from a stack or network that it has left.
        let mut scopes = BTreeSet::new();
        for spec in [Some(rollout.spec), rollout.found.last_good()]
            .into_iter()
            .flatten()
        {
            scopes.extend(spec.stack.as_deref().map(Scope::Stack));
            scopes.extend(
                spec.networking
                    .private_networks
                    .iter()
                    .map(|name| Scope::Network(name)),
            );
        }
        let fleet;
        if let Some(owner) = &rollout.spec.networking.network_of {
            fleet = store::known_fleet(rollout.cluster()).await?;
            scopes.extend(
                fleet
                    .networks_of(owner)
                    .into_iter()
                    .map(|name| Scope::Network(name)),
            );
        }
        if scopes.is_empty() {
            return Ok(());
        }
        let addresses = rollout
            .rollout_record
            .slots
            .values()
            .filter_map(|slot| Some(slot.address.as_ref()?.ipv4));
        let running = observation
            .workloads
            .iter()
            .filter(|one| one.status == Status::Running);
        let starts = running.map(|one| (one.name.clone(), one.started_at.clone()));
        let is_private = !rollout.spec.networking.private_networks.is_empty();
        let serving = observation.workloads.iter().filter(|one| {
            is_private
                && rollout.rollout_record.serves(one)
                && !rollout.rollout_record.is_pending_delete(one)
        });
        let inputs = Some(Inputs {
            connected: observation
                .nics
                .values()
                .filter(|nics| {
                    nics.links
                        .iter()
                        .any(|link| network_id(&link.network).is_some())
                })
                .count(),
            addresses: addresses.collect(),
            starts: starts.collect(),
            serving: serving.map(|one| one.name.clone()).collect(),
        });
        if self.synced != inputs {
            for scope in scopes {
                let deadline = rollout.deadline();
                let synced = deadline
                    .run_step(Box::pin(hosts::sync(rollout.context, scope)))
                    .await;
                match (
                    synced
                        .ok_or_else(|| deadline.error(&rollout.spec.name, "writing hosts files"))?,
                    scope,
                ) {
                    // Only warn if another app has broken its own hosts file. That must not block every app on the
                    // network.
                    (
                        Err(Error::Rollout(RolloutError::HostsFile { workload, reason })),
                        Scope::Network(_),
                    ) if observation.workload(&workload).is_none() => {
                        tracing::warn!("{workload} lacks the current names: {reason}")
                    }
                    (result, _) => result?,
                }
            }
            self.synced = inputs;
        }
        Ok(())
    }
}
