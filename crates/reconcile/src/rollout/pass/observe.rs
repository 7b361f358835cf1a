//! The first stage of a pass: reads the app from Incus.

use std::collections::BTreeSet;
use std::sync::Arc;

use domain_automation::agent::validate_read;
use domain_fleet::observation::{Observation, Status};
use domain_fleet::store::rollout_record::{RolloutRecord, WorkloadRecord};
use domain_workloads::preflight::{is_exclusive, occupied_members};
use domain_workloads::rollout::phase::Phase;
use domain_workloads::rollout::silence::SilentMembers;
use domain_workloads::rollout::{Inputs, PROBE_INTERVAL, has_every_workload};
use tokio::time::{Instant, sleep};

use super::{Goal, Passes};
use crate::error::Error;
use crate::observe::{self, Listing, facts};
use crate::rollout::{Target, busy_instances};
use crate::volume::guard;
use crate::{clock, store};

/// How many times a pass repeats the list request when an existing instance is missing from the result.
const MAX_RELISTS: u32 = 3;

impl Passes<'_, '_> {
    /// Reads the app. After a temporary error or a possibly outdated result, pauses and returns `None`.
    pub(super) async fn observe(&mut self) -> Result<Option<Observation>, Error> {
        self.now = clock::now();
        if self.suspend.was_suspended(self.now, Instant::now()) {
            self.rollout.rollout_record.restart_trials();
            self.memory.silent_members = SilentMembers::default();
            self.memory.health.has_gap = true;
        }
        let read = match &mut self.goal {
            Goal::Declared(target) => {
                let target = *target;
                self.read(target).await
            }
            Goal::Removed(removal) => removal.observe(self.rollout).await,
        };
        let (_, observation) = match read {
            Ok(read) => read,
            Err(error) if self.deadline().is_expired() => return Err(error),
            Err(error) => return self.retries.backoff(error).await.map(|()| None),
        };
        self.retries.reset();
        if let Some(agent) = self.rollout.context.agent() {
            let own_member = agent.own.member.as_deref();
            if validate_read(&observation.members, own_member).is_err() {
                let (app, pause) = (&self.rollout.spec.name, sleep(PROBE_INTERVAL));
                self.rollout
                    .deadline()
                    .wait_for(app, Phase::Unknown.as_str(), pause)
                    .await?;
                return Ok(None);
            }
            self.limits = Some(agent.limits.borrow().clone());
        }
        if !observation.are_all_members_offline() {
            self.election_retries.reset();
        } else if !self.election_retries.is_exhausted() && !self.deadline().is_expired() {
            sleep(PROBE_INTERVAL).await;
            return Ok(None);
        }
        Ok(Some(observation))
    }

    async fn read(&mut self, target: &Target) -> Result<(Arc<Listing>, Observation), Error> {
        let (cluster, spec) = (self.rollout.cluster(), self.rollout.spec);
        // Read Incus's operations before its instances, so that a create that ends in between is not missed.
        let pending = if self.recorded().all(|one| self.created.contains(&one.name)) {
            crate::service::migration::migrating(cluster, spec).await?
        } else {
            busy_instances(cluster, &spec.name, &self.rollout.rollout_record).await?
        };
        let (listing, mut observation) = self.list(&pending).await?;
        observation.pending = pending;
        observation.architecture.clone_from(&target.architecture);
        target.facts.annotate(spec, &mut observation);
        crate::preflight::hardware::annotate(cluster, spec, &target.facts, &mut observation).await;
        // A trial runs a pass each second, but only waits and stamps workloads as healthy. So once all workloads run,
        // skip reading volumes and members again.
        let is_placed = has_every_workload(spec, &observation)
            && self.rollout.rollout_record.relocations.is_empty()
            && observation
                .workloads
                .iter()
                .all(|one| one.status == Status::Running);
        observation.volumes = match self.volumes.take().filter(|_| is_placed) {
            Some(volumes) => volumes,
            None if spec.has_data() => observe::volumes(cluster, &spec.name).await?,
            None => Vec::new(),
        };
        if self.may_be_outdated(&observation) {
            Box::pin(guard::check_not_outdated(cluster, &spec.name)).await?;
            // The agent may have renamed the outdated volumes since the first list.
            observation.volumes = observe::volumes(cluster, &spec.name).await?;
        }
        // If several pools have a volume of the same name, sort the declared pool first. The others hold backups.
        observation.volumes.sort_by_key(|seen| {
            let declared = spec.volumes.get(&seen.volume);
            declared.and_then(|declared| cluster.pool_of(declared)) != Some(seen.pool.as_str())
        });
        self.volumes = is_placed.then(|| observation.volumes.clone());
        if is_exclusive(spec) && !is_placed {
            // Other apps may have taken host ports or addresses since the last pass.
            let facts = facts::with_current_instances(cluster, &target.facts).await?;
            observation.occupied = occupied_members(spec, &facts, &observation);
        }
        let inputs = Inputs::new(
            spec,
            &observation,
            &self.rollout.rollout_record,
            clock::now(),
        );
        let service_state =
            self.tracker
                .observe(self.rollout.context, &inputs, &target.facts, &listing);
        observation.service_state = Box::pin(service_state).await?;
        Ok((listing, observation))
    }

    /// Whether the app's data is on a member that the app has failed over from.
    fn may_be_outdated(&self, observation: &Observation) -> bool {
        let of_stack = self.rollout.stack.iter().map(|stack| &stack.member);
        let members = observation.volumes.iter().map(|one| &one.member);
        let stale = &self.rollout.found.stale_members;
        members
            .chain(of_stack)
            .flatten()
            .any(|member| stale.contains(member))
    }

    /// Lists the instances. Repeats the request if the list misses an instance that is moving between members, because
    /// the pass would otherwise replace that instance.
    async fn list(&self, pending: &BTreeSet<String>) -> Result<(Arc<Listing>, Observation), Error> {
        let cluster = self.rollout.cluster();
        let mut relists = 0;
        loop {
            let (mut listing, mut observation) = self.list_once().await?;
            if may_be_frozen(&observation) {
                // A freeze may have ended between the list and the read of its record.
                (listing, observation) = self.list_once().await?;
            }
            let is_listed = |name: &String| {
                observation.workload(name).is_some()
                    || observation.unclear.contains(name)
                    || observation.foreign.contains_key(name)
                    || pending.contains(name)
            };
            let missed: Vec<String> = self
                .recorded()
                .map(|one| &one.name)
                .filter(|name| !is_listed(name))
                .cloned()
                .collect();
            if relists == MAX_RELISTS || !observe::has_any(cluster, &missed).await? {
                return Ok((listing, observation));
            }
            relists += 1;
            sleep(PROBE_INTERVAL).await;
        }
    }

    /// Lists the instances. A workload that a snapshot has frozen counts as running, also if the freeze is newer than
    /// this rollout. Otherwise the pass would replace a workload that only needs a reload.
    async fn list_once(&self) -> Result<(Arc<Listing>, Observation), Error> {
        let (cluster, app) = (self.rollout.cluster(), &self.rollout.spec.name);
        let listing = observe::list(cluster).await?;
        let mut observation = listing.of_app(app, &self.rollout.rollout_record);
        if may_be_frozen(&observation) {
            let rollout_record = RolloutRecord {
                frozen: store::read_fleet(cluster)
                    .await?
                    .app(app)
                    .rollout_record
                    .frozen,
                ..self.rollout.rollout_record.clone()
            };
            observation = listing.of_app(app, &rollout_record);
        }
        Ok((listing, observation))
    }

    /// Returns the recorded workloads that should exist.
    fn recorded(&self) -> impl Iterator<Item = &WorkloadRecord> {
        let slots = self.rollout.rollout_record.slots.values();
        slots
            .flat_map(|slot| &slot.workloads)
            .filter(|one| !one.pending_delete)
    }
}

fn may_be_frozen(observation: &Observation) -> bool {
    observation
        .workloads
        .iter()
        .any(|one| one.status == Status::Other)
}
