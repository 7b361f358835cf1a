//! Creates the next workload at a place: chooses its name and member, and prepares its volumes. One pass creates the
//! volumes. A later pass sees which member has the volumes, and creates the workload on that member.

use domain_fleet::observation::{ObservedVolume, Workload};
use domain_fleet::store::rollout_record::WorkloadRecord;
use domain_spec::app::Volume;
use domain_spec::app::device::address::fixed_address;
use domain_spec::app::place::Place;

use super::Pass;
use crate::rollout::placement::{self, NoMember};
use crate::rollout::step::{AttachedVolume, OwnerChange, Step};
use crate::rollout::{Conflict, Decision, Next, slot};

impl Pass<'_> {
    /// Creates a place's next workload, or only its volumes if they aren't ready. `before` is the serving workload.
    pub(super) fn create(&self, place: &Place, before: Option<&Workload>) -> Decision {
        match self.try_create(place, before) {
            Ok(decision) => decision,
            Err(next) => Decision {
                next,
                ..self.no_steps()
            },
        }
    }

    /// Returns the decision that creates or resizes the place's volumes, or `None` if the volumes are ready. The caller
    /// must execute this decision before stopping the old workload.
    pub(super) fn prepare_volumes(
        &self,
        place: &Place,
        before: Option<&Workload>,
    ) -> Result<Option<Decision>, Next> {
        let member = self.member_for(place, before).map_err(Next::NoMember)?;
        let steps = self.volume_steps(place, member.as_deref());
        Ok((!steps.is_empty()).then(|| self.with_steps(steps)))
    }

    fn try_create(&self, place: &Place, before: Option<&Workload>) -> Result<Decision, Next> {
        let (generation, name) = self.free_name(place).map_err(Next::Conflict)?;
        if let Some(preparation) = self.prepare_volumes(place, before)? {
            return Ok(preparation);
        }
        let member = self.member_for(place, before).map_err(Next::NoMember)?;
        let step = Step::Create {
            place: place.clone(),
            generation,
            name: name.clone(),
            member: member.clone(),
            volumes: self.volumes_to_attach(place, member.as_deref()),
            nic: None,
        };
        let mut steps = self.release_steps(place);
        steps.extend(self.autostart_steps(place, None));
        steps.extend(self.detach_steps(place, None));
        steps.push(step);
        let mut decision = self.with_steps(steps);
        let slot = decision
            .rollout_record
            .slots
            .entry(place.clone())
            .or_default();
        slot.generation = generation;
        slot.workloads
            .retain(|stored| stored.generation != generation);
        slot.workloads.push(WorkloadRecord {
            name,
            member,
            generation,
            trial: None,
            pending_delete: false,
            uuid: None,
            root_pool: None,
            stop: None,
            unknown: Default::default(),
        });
        Ok(decision)
    }

    /// Returns the steps that take fixed IP and MAC addresses away from the place's stopped workloads. A workload gets
    /// this step even if an earlier pass ran it, because the workload may still hold other addresses.
    fn release_steps(&self, place: &Place) -> Vec<Step> {
        let mut devices = self.spec.workload.devices.values();
        let keeps_cards = self.is_exclusive() && self.spec.networking.adds_cards();
        if !keeps_cards && !devices.any(|device| fixed_address(device).is_some()) {
            return Vec::new();
        }
        let observed = self.observation.workloads.iter();
        let down = observed.filter(|one| one.place == *place && slot::is_down(one));
        down.map(|one| Step::ReleaseAddresses {
            place: place.clone(),
            generation: one.generation,
            name: one.name.clone(),
        })
        .collect()
    }

    /// Returns the steps that disable autostart on an exclusive app's stopped workloads, except `keeps`, so that Incus
    /// doesn't start them after a power cut.
    pub(super) fn autostart_steps(&self, place: &Place, keeps: Option<&str>) -> Vec<Step> {
        let observation = self.observation;
        let would_start = |one: &&Workload| {
            self.is_exclusive()
                && one.place == *place
                && Some(one.name.as_str()) != keeps
                && slot::is_down(one)
                && (observation.missed_autostart.contains(&one.name)
                    || observation.always_autostart.contains(&one.name))
        };
        let step = |one: &Workload| Step::DisableAutostart {
            place: place.clone(),
            generation: one.generation,
            name: one.name.clone(),
        };
        observation
            .workloads
            .iter()
            .filter(would_start)
            .map(step)
            .collect()
    }

    /// Returns the steps that detach an exclusive app's volumes from all stopped workloads of the place, except
    /// `keeps`. Workloads that were already detached are included, because a failed start may have reattached the
    /// volumes.
    pub(super) fn detach_steps(&self, place: &Place, keeps: Option<&str>) -> Vec<Step> {
        if !self.is_exclusive()
            || self.spec.volumes.is_empty()
                && self.spec.stack_volumes.is_empty()
                && !crate::guest::has_block_volume(self.spec)
        {
            return Vec::new();
        }
        let observed = self.observation.workloads.iter();
        let others = observed.filter(|one| one.place == *place && Some(one.name.as_str()) != keeps);
        let down = others.filter(|one| slot::is_down(one));
        down.map(|one| Step::DetachVolumes {
            place: place.clone(),
            generation: one.generation,
            name: one.name.clone(),
        })
        .collect()
    }

    /// Chooses the member for the next workload, in this order:
    /// 1. The member that has the place's local volumes.
    /// 2. The predecessor's member, if the app has a service or a kept log, or is exclusive. A stopped predecessor holds its volumes
    ///    and host ports until it is deleted. A stateless app with a `service.address` leaves a member on which it is
    ///    crowded or has failed, because its endpoint stays the same.
    /// 3. The member that placement chooses.
    fn member_for(
        &self,
        place: &Place,
        before: Option<&Workload>,
    ) -> Result<Option<String>, NoMember> {
        let all = self.spec.data_volumes();
        let here = self.observation.volumes.iter().filter(|seen| {
            let declared = all.get(&seen.volume);
            seen.place == *place
                && declared.is_some_and(|declared| is_in_declared_pool(declared, seen))
        });
        if let Some(member) = here.filter_map(|seen| seen.member.clone()).next() {
            return if self.is_open(&member) {
                Ok(Some(member))
            } else {
                Err(NoMember::Pinned {
                    place: place.clone(),
                    member,
                })
            };
        }
        if let Some(relocation) = before.and_then(|before| self.relocation(before)) {
            return Ok(Some(relocation.to.clone()));
        }
        // If the app has a service, recreate a deleted workload on its previous member, because clients connect to that
        // member's address.
        let has_service = self.spec.service.is_some();
        let has_log = before.is_some_and(|one| self.observation.kept_logs.contains_key(&one.name));
        let stays = has_service || has_log || self.is_exclusive();
        let slot = self.rollout_record.slots.get(place).filter(|_| has_service);
        let recorded =
            slot.and_then(|slot| slot.workloads.iter().rfind(|stored| !stored.pending_delete));
        let member = before.and_then(|workload| workload.member.clone());
        let member = member.or_else(|| recorded?.member.clone());
        let is_bound = before.is_some()
            && (self.is_exclusive() || has_service && self.spec.address().is_none());
        let should_leave = |member: &String| {
            self.rollout_record
                .failed_creates(place, &self.spec_hash, member)
                > 0
                || before.is_some_and(|before| placement::emptier_member(self, before).is_some())
        };
        let may_stay = |member: &String| {
            let placement = self.spec.placement.as_ref();
            stays
                && (is_bound || !should_leave(member))
                && self.is_open(member)
                && placement::is_eligible(self.observation, member, placement)
        };
        match member.filter(may_stay) {
            Some(member) => Ok(Some(member)),
            None => placement::choose(self, place),
        }
    }

    /// Returns the steps that create the place's missing volumes on `member`, and give existing ones the declared size.
    fn volume_steps(&self, place: &Place, member: Option<&str>) -> Vec<Step> {
        let declared = self.spec.volumes.iter();
        let step = |(volume, declared): (&String, &Volume)| {
            let Some(seen) = self.volume_at(place, volume, member) else {
                return Some(Step::CreateVolume {
                    place: place.clone(),
                    volume: volume.clone(),
                    name: self.spec.volume_name(place, volume),
                    declared: declared.clone(),
                    member: member.map(str::to_owned),
                });
            };
            let size = declared.size.filter(|size| Some(*size) != seen.size)?;
            Some(Step::resize(seen, size))
        };
        declared.filter_map(step).collect()
    }

    /// Returns the existing volumes to attach to a workload of this place on this member.
    pub(super) fn volumes_to_attach(
        &self,
        place: &Place,
        member: Option<&str>,
    ) -> Vec<AttachedVolume> {
        let attached = |volume: &String| {
            let seen = self.volume_at(place, volume, member)?;
            Some(AttachedVolume {
                volume: volume.clone(),
                source: seen.name.clone(),
                pool: seen.pool.clone(),
                owner_change: OwnerChange::of(self.spec, seen),
            })
        };
        self.spec
            .data_volumes()
            .keys()
            .filter_map(attached)
            .collect()
    }

    fn volume_at(
        &self,
        place: &Place,
        volume: &str,
        member: Option<&str>,
    ) -> Option<&ObservedVolume> {
        let all = self.spec.data_volumes();
        let declared = all.get(volume)?;
        self.observation.volumes.iter().find(|seen| {
            let is_there = seen.member.is_none() || seen.member.as_deref() == member;
            seen.place == *place
                && seen.volume == volume
                && is_there
                && is_in_declared_pool(declared, seen)
        })
    }

    /// Returns the next generation number and its instance name. Skips a name that belongs to a workload of this app,
    /// or to an instance in another Incus project. Fails if an unrelated instance in the app's project has the name.
    pub(super) fn free_name(&self, place: &Place) -> Result<(u64, String), Conflict> {
        // Reuse the name of an interrupted create. Don't recompute the name: `replicas` may have changed since.
        if let Some(stored) = self.unconfirmed_create(place)
            && !self.observation.foreign.contains_key(&stored.name)
            && !self.observation.unclear.contains(&stored.name)
            && !self.observation.rescues.contains(&stored.name)
        {
            return Ok((stored.generation, stored.name.clone()));
        }
        let mut generation = self.next_generation(place);
        loop {
            let name = self.spec.workload_name(place, generation);
            if let Some(owner) = self.observation.foreign.get(&name) {
                return Err(Conflict {
                    name,
                    owner: owner.clone(),
                });
            }
            // Skip names that are in use. A renamed workload of this app can be called `web-g1` while its config keys
            // say generation 0. An instance in another project (`elsewhere`) blocks the name too, because Incus
            // requires unique names on a network.
            let mut ours = self.observation.workloads.iter();
            if !ours.any(|workload| workload.name == name)
                && !self.observation.unclear.contains(&name)
                && !self.observation.elsewhere.contains(&name)
                && !self.observation.rescues.contains(&name)
            {
                return Ok((generation, name));
            }
            generation = generation.saturating_add(1);
        }
    }

    /// Returns the workload that an interrupted rollout tried to create, if Incus never listed it.
    /// Incus may still execute that create request minutes later. The retry therefore uses the same instance name, so
    /// that Incus refuses the late request as a duplicate.
    pub(super) fn unconfirmed_create(&self, place: &Place) -> Option<&WorkloadRecord> {
        let slot = self.rollout_record.slots.get(place)?;
        let mut stored = slot.workloads.iter();
        let last = stored.find(|stored| stored.generation == slot.generation)?;
        let was_listed =
            last.uuid.is_some() || last.trial.is_some() || slot.serving == Some(last.generation);
        let mut workloads = self.observation.workloads.iter();
        let is_newer = |one: &Workload| one.name == last.name || one.generation >= last.generation;
        let is_superseded = workloads.any(|one| one.place == *place && is_newer(one));
        (!last.pending_delete && !was_listed && !is_superseded).then_some(last)
    }

    /// Returns the highest recorded or observed generation at this place, plus one. Instance names on unreachable
    /// members count too (`web-g3` gives 3), because the rollout record may have been lost.
    fn next_generation(&self, place: &Place) -> u64 {
        let recorded = self
            .rollout_record
            .slots
            .get(place)
            .map(|slot| slot.generation);
        let workloads = self.observation.workloads.iter();
        let here = workloads.filter(|workload| workload.place == *place);
        let seen = here.map(|workload| workload.generation).max();
        let unclear = self.observation.unclear.iter();
        let unclear = unclear.filter_map(|name| self.spec.parse_generation(name, place));
        // A rescue with edited files is deleted only after a higher generation has started.
        let editors = self.observation.editors.iter();
        let editors = editors.filter(|editor| editor.place == *place);
        recorded
            .max(seen)
            .max(editors.map(|editor| editor.generation).max())
            .max(unclear.max())
            .map_or(0, |highest| highest.saturating_add(1))
    }
}

/// Whether an existing volume is in the declared pool. Any pool matches if none is declared. Preflight has already
/// checked for data in other pools.
fn is_in_declared_pool(declared: &Volume, seen: &ObservedVolume) -> bool {
    let pool = declared.pool.as_ref();
    pool.is_none_or(|pool| *pool == seen.pool)
}
