//! Removes a destroyed app: runs passes until the app's workloads are gone, and then deletes the app's records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use domain_fleet::observation::{Observation, ObservedVolume};
use domain_fleet::store::entry::Kind;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::store::rollout_record::kill::Kill;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_spec::app::place::Place;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::{AppType, Volume};
use domain_workloads::rollout::phase::Phase;
use domain_workloads::rollout::{Decision, Next, removal};
use domain_workloads::unpack;
use futures_util::FutureExt as _;

use super::late::LateCreates;
use super::pass::{Goal, Passes};
use super::{Rollout, busy_instances};
use crate::app::edited_files;
use crate::cluster::Cluster;
use crate::context::clock;
use crate::context::retry::retry_transient;
use crate::error::{Error, RolloutError};
use crate::network_lease::shutdown;
use crate::observe::Listing;
use crate::protection::{self, backup::leftovers};
use crate::{image, observe, root_disk, service, store};

/// The results of a removal that are reported to the user.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Removed {
    /// The volumes that were not deleted, because they may be copies of the app's data.
    pub left: Vec<ObservedVolume>,
    /// The workloads that didn't stop in time.
    pub kills: Vec<Kill>,
}

/// The state that a removal keeps between passes.
pub(super) struct Removal {
    /// The app's `volumes` from its last apply, which the removal retires. `None` keeps all volumes.
    volumes: Option<BTreeMap<String, Volume>>,
    /// The workloads that have edited a declared file.
    edited: BTreeSet<String>,
    late: LateCreates,
    /// Whether an interrupted rollout has left the instance that unpacks an image.
    has_unpacker: bool,
}

impl Removal {
    /// Returns which workloads stay as rescue instances. `others` are those that a rollout would keep.
    pub(super) fn to_rescue(&self, others: BTreeSet<String>) -> BTreeSet<String> {
        match self.volumes {
            Some(_) => BTreeSet::new(),
            None => &others | &self.edited,
        }
    }
}

impl Rollout<'_> {
    /// Stops and deletes the app's workloads. Then retires its `volumes`, and deletes the records older than the tombstone.
    ///
    /// # Guarantees
    /// Deletes only workloads with the app's config keys. Safe to repeat after an interruption. Does not return while
    /// Incus is still creating a workload.
    ///
    /// # Errors
    /// `RolloutError::OutOfReach` if workloads may be on members that do not answer. Everything else is gone then.
    pub(crate) async fn remove(
        mut self,
        volumes: Option<BTreeMap<String, Volume>>,
    ) -> Result<Removed, Error> {
        // Delete unused images before the removal as well as after it. If the second clean-up is interrupted, it never
        // runs again: the app is already gone, so OpenTofu doesn't repeat the destroy.
        self.deadline().run_step(image::sweep(self.cluster())).await;
        let deleted = Vec::from_iter(
            volumes
                .iter()
                .flat_map(BTreeMap::keys)
                .map(|volume| self.spec.volume_name(&Place::FIRST, volume)),
        );
        let edited = edited_files::edited_workloads(self.cluster(), self.spec, self.found);
        // A workload whose files Incus can't read must not stop a destroy.
        let edited = self.deadline().run_step(Box::pin(edited)).await;
        let mut removal = Removal {
            volumes,
            edited: edited.and_then(Result::ok).unwrap_or_default(),
            late: LateCreates::new(&self.work),
            has_unpacker: false,
        };
        if self.spec.r#type == AppType::Agent {
            let waiting = Box::pin(shutdown::wait_for_agents(self.cluster(), &self.spec.name));
            self.deadline()
                .wait_for(&self.spec.name, "ending its network leases", waiting)
                .await??;
        }
        Passes::run(&mut self, Goal::Removed(&mut removal)).await?;
        if removal.has_unpacker {
            Box::pin(self.delete_unpacker()).await;
        }
        if self.spec.r#type == AppType::Agent {
            retry_transient(|| store::lead::clear(self.cluster())).await?;
            retry_transient(|| Box::pin(protection::autostart::restore(self.context))).await?;
            retry_transient(|| leftovers::end_abandoned(self.context).boxed()).await?;
            retry_transient(|| Box::pin(shutdown::clean_up(self.cluster(), &self.spec.name)))
                .await?;
        }
        let unit = &Unit::of(self.spec);
        retry_transient(|| {
            Box::pin(crate::network_lease::removal::forget_workloads(
                self.cluster(),
                unit,
            ))
        })
        .await?;
        if self.spec.keeps_root_disk() {
            // The member of the disk may be offline, which must not stop the destroy.
            let _ = Box::pin(root_disk::finish_detaches(&self.fence(), &self.spec.name)).await;
        }
        let left = match &removal.volumes {
            Some(declared) => retry_transient(|| Box::pin(self.retire_volumes(declared))).await?,
            None => Vec::new(),
        };
        if self.spec.has_data() {
            retry_transient(|| {
                Box::pin(protection::lifecycle::after_destroy(
                    self.context,
                    unit,
                    self.spec.stack.is_none(),
                    &deleted,
                ))
            })
            .await?;
        }
        if self.spec.r#type == AppType::Agent || self.spec.has_own_bridge {
            service::bridge::delete(self.cluster(), &self.spec.name).await;
        }
        retry_transient(|| store::clear(self.cluster(), Kind::App, &self.spec.name, self.revision))
            .await?;
        self.deadline().run_step(image::sweep(self.cluster())).await;
        Ok(Removed {
            left,
            kills: self.work.kills,
        })
    }

    /// Retires the app's volumes. Returns those that stay, because they may be a user's copies.
    async fn retire_volumes(
        &self,
        declared: &BTreeMap<String, Volume>,
    ) -> Result<Vec<ObservedVolume>, Error> {
        let cluster = self.cluster();
        // A profile may have chosen the pool of the root disk.
        let pool_of = |volume: &str| {
            cluster
                .pool_of(declared.get(volume).filter(|_| volume != ROOT_DISK)?)
                .map(str::to_owned)
        };
        let volumes = observe::volumes(cluster, &self.spec.name).await?;
        let (originals, copies) = removal::split_off_copies(volumes, pool_of);
        let is_original = |stored: &StoredVolume| {
            originals
                .iter()
                .any(|one| stored.is_at(&one.pool, &one.name, one.member.as_deref()))
        };
        let tombstone = self.found.entry.as_ref().and_then(|entry| entry.deleted);
        let (unit, destroyed_at) = (Unit::of(self.spec), tombstone.unwrap_or_else(clock::now));
        protection::disposal::retire_destroyed(&self.fence(), &unit, destroyed_at, is_original)
            .await?;
        Ok(copies)
    }
}

impl Removal {
    /// Reads the app's workloads and pending creates.
    pub(super) async fn observe(
        &mut self,
        rollout: &Rollout<'_>,
    ) -> Result<(Arc<Listing>, Observation), Error> {
        let (cluster, app, work) = (rollout.cluster(), &rollout.spec.name, &rollout.work);
        // Read Incus's operations before its instances, so that a create that ends in between is not missed.
        let busy = busy_instances(cluster, app, work).await?;
        let listing = observe::list(cluster).await?;
        let unpacker = unpack::instance_name(app);
        self.has_unpacker = listing.instances.iter().any(|one| one.name == unpacker);
        let mut observation = listing.of_app(app, work);
        if service::concerns(rollout.spec, work) {
            let mut network = service::network(cluster, &listing).await?;
            // The agent deletes the forwards that a failover has left, once that member returns.
            for left in listing
                .instances
                .iter()
                .filter(|one| one.config.is_none() && work.abandoned.contains(&one.name))
            {
                Arc::make_mut(&mut network)
                    .forwards
                    .retain(|listen, _| listen.member != left.member);
            }
            observation.service_state = Some(service::of_app(network, &cluster.project, app));
        }
        observation.pending = removal::pending(&observation, busy);
        // The agent deletes what a failover has left, once that member returns.
        observation
            .unclear
            .retain(|name| !work.abandoned.contains(name));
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
        let decision = removal::decide(rollout.spec, observation, &rollout.work, awaits_create);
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
    let works: Vec<&RolloutRecord> = others.map(|(_, record)| &record.work).collect();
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
