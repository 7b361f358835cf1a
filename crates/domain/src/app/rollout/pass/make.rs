//! Making: the next generation of a place, with what has to be there before it.
//!
//! Before: `pass.rs` has found that one is needed. After: [`Step`]s. A volume is made in a pass of its own, so that the
//! workload goes where the volume has really come to be.

use super::{Conflict, Decision, Next, Pass, slot};
use crate::app::observation::{ObservedVolume, Workload};
use crate::app::preflight::fixed_address;
use crate::app::rollout::placement::{self, NoMember};
use crate::app::rollout::step::{Attached, OwnerChange, Step};
use crate::app::spec::Volume;
use crate::app::spec::place::Place;
use crate::store::rollout_record::WorkloadRecord;

impl Pass<'_> {
    /// The next generation of a place, or first what it needs; `before` is what serves there.
    pub(super) fn create(&self, place: &Place, before: Option<&Workload>) -> Decision {
        match self.try_create(place, before) {
            Ok(decision) => decision,
            Err(next) => Decision {
                next,
                ..self.nothing()
            },
        }
    }

    /// What has to be there before anything of this place is stopped; nothing if all of it is.
    pub(super) fn preparation(
        &self,
        place: &Place,
        before: Option<&Workload>,
    ) -> Result<Option<Decision>, Next> {
        let member = self.member_for(place, before).map_err(Next::NoMember)?;
        let steps = self.volume_steps(place, member.as_deref());
        Ok((!steps.is_empty()).then(|| self.recorded(steps)))
    }

    fn try_create(&self, place: &Place, before: Option<&Workload>) -> Result<Decision, Next> {
        let (generation, name) = self.free_name(place).map_err(Next::Conflict)?;
        if let Some(preparation) = self.preparation(place, before)? {
            return Ok(preparation);
        }
        let member = self.member_for(place, before).map_err(Next::NoMember)?;
        let step = Step::Create {
            place: place.clone(),
            generation,
            name: name.clone(),
            member: member.clone(),
            volumes: self.attached(place, member.as_deref()),
            nic: None,
        };
        let mut steps = self.releases(place);
        steps.extend(self.detachments(place, None));
        steps.push(step);
        let mut decision = self.recorded(steps);
        let slot = decision.work.slots.entry(place.clone()).or_default();
        slot.generation = generation;
        slot.workloads.retain(|made| made.generation != generation);
        slot.workloads.push(WorkloadRecord {
            name,
            member,
            generation,
            trial: None,
            pending_delete: false,
            uuid: None,
            stop: None,
        });
        Ok(decision)
    }

    /// Where the next generation has fixed addresses: those of what was stopped for it. Taken twice, too, since what was there
    /// before may have other ones.
    fn releases(&self, place: &Place) -> Vec<Step> {
        let mut devices = self.spec.workload.devices.values();
        if !devices.any(|device| fixed_address(device).is_some()) {
            return Vec::new();
        }
        let there = self.observation.workloads.iter();
        let down = there.filter(|one| one.place == *place && slot::is_down(one));
        down.map(|one| Step::ReleaseAddresses {
            place: place.clone(),
            generation: one.generation,
            name: one.name.clone(),
        })
        .collect()
    }

    /// Where only one may run, its volumes are attached to one workload only: they are taken off all others of the place. Also if
    /// that was done before, since the volumes may have been attached again for a start that failed.
    pub(super) fn detachments(&self, place: &Place, keeps: Option<&str>) -> Vec<Step> {
        if !self.replaces() || self.spec.volumes.is_empty() && self.spec.stack_volumes.is_empty() {
            return Vec::new();
        }
        let there = self.observation.workloads.iter();
        let others = there.filter(|one| one.place == *place && Some(one.name.as_str()) != keeps);
        let down = others.filter(|one| slot::is_down(one));
        down.map(|one| Step::DetachVolumes {
            place: place.clone(),
            generation: one.generation,
            name: one.name.clone(),
        })
        .collect()
    }

    /// The member for the next workload: where its local volumes are; where the one before is, if that was stopped for it
    /// (it holds its volumes and counts for its ports until it is gone); else the best of all.
    fn member_for(
        &self,
        place: &Place,
        before: Option<&Workload>,
    ) -> Result<Option<String>, NoMember> {
        let here = self.observation.volumes.iter().filter(|seen| {
            let declared = self.spec.volumes.get(&seen.volume);
            seen.place == *place && declared.is_some_and(|declared| is_kept(declared, seen))
        });
        if let Some(member) = here.filter_map(|seen| seen.member.clone()).next() {
            return match self.is_open(&member) {
                true => Ok(Some(member)),
                false => Err(NoMember::Pinned {
                    place: place.clone(),
                    member,
                }),
            };
        }
        // Users of a service open the address of the member, so even a deleted workload comes back there.
        let has_service = self.spec.service.is_some();
        let stays = has_service || self.replaces();
        let slot = self.work.slots.get(place).filter(|_| has_service);
        let recorded =
            slot.and_then(|slot| slot.workloads.iter().rfind(|made| !made.pending_delete));
        let member = before.and_then(|workload| workload.member.clone());
        let member = member.or_else(|| recorded?.member.clone());
        let may_stay = |member: &String| {
            let placement = self.spec.placement.as_ref();
            stays && self.is_open(member) && placement::is_open(self.observation, member, placement)
        };
        match member.filter(may_stay) {
            Some(member) => Ok(Some(member)),
            None => placement::choose(self, place),
        }
    }

    /// What is missing of the volumes of a place on this member, or is not as large as declared.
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

    /// The volumes that a workload on this member finds.
    pub(super) fn attached(&self, place: &Place, member: Option<&str>) -> Vec<Attached> {
        let attached = |volume: &String| {
            let seen = self.volume_at(place, volume, member)?;
            Some(Attached {
                volume: volume.clone(),
                source: seen.name.clone(),
                pool: seen.pool.clone(),
                owner_change: OwnerChange::of(self.spec, seen),
            })
        };
        self.spec.volumes.keys().filter_map(attached).collect()
    }

    fn volume_at(
        &self,
        place: &Place,
        volume: &str,
        member: Option<&str>,
    ) -> Option<&ObservedVolume> {
        let declared = self.spec.volumes.get(volume)?;
        self.observation.volumes.iter().find(|seen| {
            let is_there = seen.member.is_none() || seen.member.as_deref() == member;
            seen.place == *place && seen.volume == volume && is_there && is_kept(declared, seen)
        })
    }

    /// The next generation whose name is free, or whose holder is in the way for good.
    pub(super) fn free_name(&self, place: &Place) -> Result<(u64, String), Conflict> {
        // Its name, and not the one that the workload would get today: that follows the number of replicas.
        if let Some(made) = self.unfinished(place)
            && !self.observation.foreign.contains_key(&made.name)
            && !self.observation.unclear.contains(&made.name)
        {
            return Ok((made.generation, made.name.clone()));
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
            // One of ours can hold it under another place or generation, since keys decide and names do not. Incus also
            // refuses a name that an instance of another project has on the same network.
            let mut ours = self.observation.workloads.iter();
            if !ours.any(|workload| workload.name == name)
                && !self.observation.unclear.contains(&name)
                && !self.observation.elsewhere.contains(&name)
            {
                return Ok((generation, name));
            }
            generation = generation.saturating_add(1);
        }
    }

    /// The workload that was recorded last for a place where only one may run, if it was never seen: its create may have been cut
    /// off, and Incus may execute it minutes later. The next workload takes its name, so that Incus refuses the late one.
    pub(super) fn unfinished(&self, place: &Place) -> Option<&WorkloadRecord> {
        if !self.replaces() {
            return None;
        }
        let slot = self.work.slots.get(place)?;
        let mut made = slot.workloads.iter();
        let last = made.find(|made| made.generation == slot.generation)?;
        let was_seen = last.trial.is_some() || slot.serving == Some(last.generation);
        let mut workloads = self.observation.workloads.iter();
        let is_newer = |one: &Workload| one.name == last.name || one.generation >= last.generation;
        let is_over = workloads.any(|one| one.place == *place && is_newer(one));
        (!last.pending_delete && !was_seen && !is_over).then_some(last)
    }

    /// One more than was ever used here, by the record and by what is seen (invariant: it never goes down). If the record
    /// was lost, the names on members that do not answer are all that is left to tell.
    fn next_generation(&self, place: &Place) -> u64 {
        let recorded = self.work.slots.get(place).map(|slot| slot.generation);
        let workloads = self.observation.workloads.iter();
        let here = workloads.filter(|workload| workload.place == *place);
        let seen = here.map(|workload| workload.generation).max();
        let unclear = self.observation.unclear.iter();
        let unclear = unclear.filter_map(|name| self.spec.parse_generation(name, place));
        recorded
            .max(seen)
            .max(unclear.max())
            .map_or(0, |highest| highest.saturating_add(1))
    }
}

/// Whether a volume that is there is the declared one: a pool that is not named may be any. Whether there is data in another
/// pool than the declared one is asked before (`preflight/kept.rs`).
fn is_kept(declared: &Volume, seen: &ObservedVolume) -> bool {
    let pool = declared.pool.as_ref();
    pool.is_none_or(|pool| *pool == seen.pool)
}
