//! The second stage of a pass: checks the health of the candidates, and lets `domain` decide.

use domain_fleet::observation::{Observation, Probe};
use domain_fleet::unit::Unit;
use domain_fleet::view::agents::Agents;
use domain_spec::app::AppType;
use domain_workloads::rollout::{self, Decision, Next, phase};
use futures_util::stream::{self, StreamExt as _};

use super::{Goal, Passes};
use crate::context::deadline::Deadline;
use crate::error::{Error, RolloutError};
use crate::health::{self, ProbeTarget};
use crate::rollout::CONCURRENT_PROBES;
use crate::rollout::reservation::Reservations;
use crate::{clock, store};

impl Passes<'_, '_> {
    pub(super) async fn decide(&mut self, observation: &Observation) -> Result<Decision, Error> {
        let decision = if let Goal::Removed(removal) = &mut self.goal {
            removal.decide(self.rollout, observation).await?
        } else {
            let (cluster, unit) = (self.rollout.cluster(), Unit::of(self.rollout.spec));
            let fleet = store::known_fleet(cluster).await;
            let stacks = fleet
                .map(|fleet| fleet.stacks_by_member())
                .unwrap_or_default();
            self.update_memory(observation).await?;
            self.check_health(observation).await;
            self.start_history.record(observation);
            if self
                .start_history
                .allows_dependents(&self.memory.health.probes)
            {
                self.rollout.context.start_gate.report_up();
            }
            let reservations = cluster.process_wide::<Reservations>();
            let decision = reservations.decide((&unit, observation), stacks, |reserved| {
                self.memory.reserved = reserved;
                rollout::decide(&self.inputs(observation))
            });
            self.unless_expired(decision, observation)?
        };
        Ok(self.annotate(decision, observation))
    }

    async fn update_memory(&mut self, observation: &Observation) -> Result<(), Error> {
        self.memory.silent_members.observe(observation, self.now);
        let started = observation.workloads.iter().filter(|one| one.ever_started);
        self.created = started.map(|one| one.name.clone()).collect();
        let strategy = self.rollout.spec.strategy();
        let Err(failed) = self.memory.steps.observe(observation, strategy) else {
            return Ok(());
        };
        let mut rollout_record = self.rollout.rollout_record.clone();
        rollout_record.record_failed_create(&failed.name, &self.rollout.spec.hash());
        if rollout_record != self.rollout.rollout_record {
            // Ignore a failed write, so that the caller reports why the create has failed.
            let _ = self.rollout.record(rollout_record).await;
        }
        Err(match self.create_errors.remove(&failed.name) {
            Some(error) => error.into(),
            None => Error::Rollout(RolloutError::Unmade(failed)),
        })
    }

    /// Checks each candidate. A check that Incus doesn't answer has no result.
    async fn check_health(&mut self, observation: &Observation) {
        let (cluster, spec) = (self.rollout.cluster(), self.rollout.spec);
        self.memory.health.probes.clear();
        // If other apps use this app's network, as with a VPN app, probe from inside: a kill switch may block this
        // process.
        let has_clients = spec.stack.is_some()
            && spec.health.check.port().is_some()
            && store::known_fleet(cluster)
                .await
                .is_ok_and(|fleet| fleet.network_clients(&spec.name).next().is_some());
        let candidates = rollout::to_probe(&self.inputs(observation)).into_iter();
        let candidates: Vec<ProbeTarget> = candidates
            .map(|one| {
                let target = ProbeTarget::new(spec, one, observation);
                if has_clients || self.tracker.is_checked_from_inside(one) {
                    target.inside()
                } else {
                    target
                }
            })
            .collect();
        let (dialer, secrets) = (self.rollout.context.dialer(), &self.rollout.secrets);
        let (guest, rollout_record) = (&self.rollout.context.guest, &self.rollout.rollout_record);
        let check = |target: ProbeTarget| async move {
            let mut probe =
                health::probe(cluster, dialer, &target, &spec.effective_check(), secrets).await?;
            let kept = observation.kept.get(&target.name).map(|one| one.state);
            if probe == Probe::Healthy
                && observation
                    .workload(&target.name)
                    .is_some_and(|one| guest.apply_to(one, spec, rollout_record, kept))
            {
                probe = Box::pin(health::guest::probe(cluster, &target.name, guest)).await?;
            }
            Some((target, probe))
        };
        let results: Vec<_> = stream::iter(candidates.into_iter().map(check))
            .buffer_unordered(CONCURRENT_PROBES)
            .collect()
            .await;
        let health = &mut self.memory.health;
        self.addresses.clear();
        for (target, probe) in results.into_iter().flatten() {
            self.addresses.extend(
                target
                    .addresses
                    .into_inner()
                    .map(|found| (target.name.clone(), found)),
            );
            health.probes.insert(target.name, probe);
        }
        // An agent can pass its health check and still be unable to work, so `domain` may override the check's result.
        if spec.r#type == AppType::Agent && !health.probes.is_empty() {
            if let Ok(fleet) = store::read_fleet(cluster).await {
                let agents = Agents {
                    record: &fleet.app(&spec.name),
                    observation,
                    lead: fleet.lead.as_ref(),
                };
                health
                    .probes
                    .extend(agents.health_overrides(&health.probes));
            } else {
                health.probes.clear();
            }
        }
        let now = *health.checked_at.insert(clock::now());
        self.memory.steps.reloads.record_probes(&health.probes, now);
        // Read restart events last, because a check that passed before a restart proves nothing.
        health.restarted.extend(self.events.restarted());
        if spec.r#type == AppType::Agent {
            // Incus restarts an agent as soon as it exits. So only the restart event shows a crash.
            self.memory.steps.record_restarts(&health.restarted);
        }
    }

    /// Enforces the deadline. Returns `decision` unchanged if time is left or the app has converged. Otherwise returns
    /// a rollback if the rollout has stopped an old workload that must run again, or else the deadline's error.
    fn unless_expired(
        &mut self,
        decision: Decision,
        observation: &Observation,
    ) -> Result<Decision, Error> {
        if decision.next == Next::Converged || !self.rollout.deadline().is_expired() {
            return Ok(decision);
        }
        let inputs = self.inputs(observation);
        let error = self
            .rollout
            .deadline()
            .error(&inputs.spec.name, phase::of(&inputs).as_str());
        match rollout::rollback(&inputs) {
            Some(rollback)
                if !self
                    .rollback_deadline
                    .get_or_insert_with(Deadline::for_rollback)
                    .is_expired() =>
            {
                Ok(rollback)
            }
            _ => Err(error),
        }
    }
}
