//! Runs passes until the workloads of a destroyed app are gone.

use std::collections::BTreeSet;
use std::sync::Arc;

use domain_fleet::observation::Observation;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_workloads::rollout::phase::Phase;
use domain_workloads::rollout::{Decision, Next, removal};
use domain_workloads::unpack;

use super::late::LateCreates;
use super::pass::{Goal, Passes};
use super::{Rollout, busy_instances};
use crate::cluster::Cluster;
use crate::context::retry::retry_transient;
use crate::error::{Error, RolloutError};
use crate::observe::{self, Listing};
use crate::rollout::edited_files;
use crate::{service, store};

/// The state that a removal keeps between passes.
pub(super) struct Removal {
    deletes_data: bool,
    /// The workloads that have edited a declared file.
    edited: BTreeSet<String>,
    late: LateCreates,
    /// Whether an interrupted rollout has left the instance that unpacks an image.
    has_unpacker: bool,
}

impl Removal {
    /// Returns which workloads stay as rescue instances. `others` are those that a rollout would keep.
    pub(super) fn to_rescue(&self, others: BTreeSet<String>) -> BTreeSet<String> {
        if self.deletes_data {
            BTreeSet::new()
        } else {
            &others | &self.edited
        }
    }
}

impl Rollout<'_> {
    /// Stops and deletes the app's workloads. Unless `deletes_data` is set, those with edited files stay as rescue instances.
    ///
    /// # Guarantees
    /// Deletes only workloads with the app's config keys. Does not return while Incus is still creating a workload.
    ///
    /// # Errors
    /// `RolloutError::OutOfReach` if workloads may be on members that do not answer. The others are gone then.
    pub(crate) async fn remove_workloads(&mut self, deletes_data: bool) -> Result<(), Error> {
        let edited = edited_files::edited_workloads(self.cluster(), self.spec, self.found);
        // A workload whose files Incus can't read must not stop a destroy.
        let edited = self.deadline().run_step(Box::pin(edited)).await;
        let mut removal = Removal {
            deletes_data,
            edited: edited.and_then(Result::ok).unwrap_or_default(),
            late: LateCreates::new(&self.rollout_record),
            has_unpacker: false,
        };
        let outcome = Passes::run(self, Goal::Removed(&mut removal)).await?;
        // No successor takes these edits any more, so their instances become ordinary rescues.
        for editor in &outcome.observation.editors {
            Box::pin(edited_files::keep_as_rescue(&self.fence(), &editor.name)).await?;
        }
        if removal.has_unpacker {
            Box::pin(self.delete_unpacker()).await;
        }
        Ok(())
    }
}

impl Removal {
    /// Reads the app's workloads and pending creates.
    pub(super) async fn observe(
        &mut self,
        rollout: &Rollout<'_>,
    ) -> Result<(Arc<Listing>, Observation), Error> {
        let (cluster, app, rollout_record) = (
            rollout.cluster(),
            &rollout.spec.name,
            &rollout.rollout_record,
        );
        // Read Incus's operations before its instances, so that a create that ends in between is not missed.
        let busy = busy_instances(cluster, app, rollout_record).await?;
        let listing = observe::list(cluster).await?;
        let unpacker = unpack::instance_name(app);
        self.has_unpacker = listing.instances.iter().any(|one| one.name == unpacker);
        let mut observation = listing.of_app(app, rollout_record);
        if service::concerns(rollout.spec, rollout_record) {
            let mut network = service::network(cluster, &listing).await?;
            // Ignore the forwards on a member that the app has failed over from. The agent deletes them once that
            // member returns.
            for left in listing
                .instances
                .iter()
                .filter(|one| one.config.is_none() && rollout_record.abandoned.contains(&one.name))
            {
                Arc::make_mut(&mut network)
                    .forwards
                    .retain(|listen, _| listen.member != left.member);
            }
            observation.service_state = Some(service::of_app(network, &cluster.project, app));
        }
        observation.pending = removal::pending(&observation, busy);
        // Ignore the workloads that a failover has abandoned. The agent deletes them once their member returns.
        observation
            .unclear
            .retain(|name| !rollout_record.abandoned.contains(name));
        self.late.observe(&observation);
        Ok((listing, observation))
    }

    pub(super) async fn decide(
        &mut self,
        rollout: &Rollout<'_>,
        observation: &Observation,
    ) -> Result<Decision, Error> {
        let app = &rollout.spec.name;
        let is_empty = observation.workloads.is_empty() && observation.pending.is_empty();
        let awaits_create = is_empty && self.late.should_read_again();
        if is_empty && !awaits_create {
            retry_transient(|| check_silent_members(rollout.cluster(), app, observation)).await?;
        }
        let decision = removal::decide(
            rollout.spec,
            observation,
            &rollout.rollout_record,
            awaits_create,
        );
        if decision.next != Next::Converged {
            rollout.deadline().check(app, Phase::Deleting.as_str())?;
        }
        Ok(decision)
    }
}

/// Fails if an unreachable member has an instance that may belong to the app. Incus can't show the config of such an
/// instance. So if no rollout record lists the instance, this function judges by the instance's name.
async fn check_silent_members(
    cluster: &Cluster,
    app: &str,
    observation: &Observation,
) -> Result<(), Error> {
    if observation.unclear.is_empty() {
        return Ok(());
    }
    let fleet = store::read_fleet(cluster).await?;
    let others = fleet.apps.iter().filter(|(name, _)| *name != app);
    let works: Vec<&RolloutRecord> = others.map(|(_, record)| &record.rollout_record).collect();
    let hidden = removal::unreachable_instances(app, observation, &works);
    if hidden.is_empty() {
        Ok(())
    } else {
        Err(Error::Rollout(RolloutError::OutOfReach {
            app: app.to_owned(),
            workloads: hidden,
        }))
    }
}
