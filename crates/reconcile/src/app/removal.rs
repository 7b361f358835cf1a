//! Removes a destroyed app: first its workloads, then its volumes and other resources, and last its records.

use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::network_lease::shutdown;
use crate::protection::backup::leftovers;
use crate::rollout::Rollout;
use crate::volume::root_disk;
use crate::{clock, image, observe, protection, service, store, tombstone};
use domain_fleet::observation::ObservedVolume;
use domain_fleet::store::entry::Kind;
use domain_fleet::store::rollout_record::kill::Kill;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_spec::app::place::Place;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::{AppType, Volume};
use domain_workloads::rollout::removal;
use futures_util::FutureExt as _;
use std::collections::BTreeMap;

/// The results of a removal that are reported to the user.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Removed {
    /// The volumes that were not deleted, because they may be copies of the app's data.
    pub left: Vec<ObservedVolume>,
    /// The workloads that didn't stop in time.
    pub kills: Vec<Kill>,
}

impl Rollout<'_> {
    /// Stops and deletes the app's workloads. Then retires its `volumes`, and deletes the records older than the tombstone.
    /// Safe to repeat after an interruption.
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
        if self.spec.r#type == AppType::Agent {
            let waiting = Box::pin(shutdown::wait_for_agents(self.cluster(), &self.spec.name));
            self.deadline()
                .wait_for(&self.spec.name, "ending its network leases", waiting)
                .await??;
        }
        Box::pin(self.remove_workloads(volumes.is_some())).await?;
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
            // Ignore errors: the disk's member may be offline, which must not stop the destroy.
            let _ = Box::pin(root_disk::finish_detaches(&self.fence(), &self.spec.name)).await;
        }
        let left = match &volumes {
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
        retry_transient(|| {
            tombstone::clear(self.cluster(), Kind::App, &self.spec.name, self.revision)
        })
        .await?;
        self.deadline().run_step(image::sweep(self.cluster())).await;
        Ok(Removed {
            left,
            kills: self.rollout_record.kills,
        })
    }

    /// Retires the app's volumes. Returns those that stay, because they may be a user's copies.
    async fn retire_volumes(
        &self,
        declared: &BTreeMap<String, Volume>,
    ) -> Result<Vec<ObservedVolume>, Error> {
        let cluster = self.cluster();
        // Accept the root disk in any pool, because a profile may have chosen its pool.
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
