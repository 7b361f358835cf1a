//! Defines `Site`: the cluster state that a move, a restore or a copy reads for one unit, which is an app or a stack.

pub mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;
use domain_spec::stack::StackSpec;
use domain_spec::value::moment::Moment;

use crate::facts::Facts;
use crate::observation::{Member, Observation, Workload};
use crate::store::Fleet;
use crate::unit::Unit;
use crate::volume_copy::StoredVolume;

/// The state of the cluster, as far as a move needs it.
#[derive(Debug, Clone)]
pub struct Site {
    pub fleet: Arc<Fleet>,
    pub facts: Arc<Facts>,
    pub members: Vec<Member>,
    /// The unit's apps, in the order of [`Unit::apps`].
    pub apps: Vec<(String, Observation)>,
    /// The jobs of a stack that mount one of its volumes.
    pub jobs: Vec<(String, Observation)>,
    /// The custom volumes in the [scope](crate::volume_scope) of the unit, except the superseded ones.
    pub volumes: Vec<StoredVolume>,
    /// The volumes that a failover has replaced, and that still have the live name.
    pub superseded: Vec<StoredVolume>,
    /// The names of the volumes that belong to a stack itself or to its destroyed apps.
    pub stack_volumes: BTreeSet<String>,
    /// The spec that an apply is about to publish, if its rollout makes the move.
    pub next: Option<AppSpec>,
    /// The members that a person has confirmed to be off, each with its outage.
    pub fenced: BTreeMap<String, String>,
    pub now: Moment,
}

impl Site {
    pub fn specs(&self) -> impl Iterator<Item = (&AppSpec, &Observation)> {
        self.apps.iter().filter_map(|(app, observation)| {
            Some((
                self.next.as_ref().or(self.fleet.apps.get(app)?.spec())?,
                observation,
            ))
        })
    }

    /// Returns the local live volumes of the unit, each with its replica.
    pub fn live_volumes(&self, unit: &Unit) -> Vec<(Option<Place>, StoredVolume)> {
        let of_apps = || {
            self.apps
                .iter()
                .flat_map(|(_, observation)| &observation.volumes)
        };
        let with_place = |volume: &StoredVolume| {
            let own = of_apps().find(|one| one.name == volume.name && one.pool == volume.pool);
            match unit {
                Unit::App(_) => Some((Some(own?.place.clone()), volume.clone())),
                Unit::Stack(_) => (own.is_some() || self.stack_volumes.contains(&volume.name))
                    .then(|| (None, volume.clone())),
            }
        };
        self.volumes
            .iter()
            .filter(|volume| !volume.member.is_empty())
            .filter_map(with_place)
            .collect()
    }

    /// Returns the names of the unit's volumes on `member`; `None` if the unit isn't there.
    pub fn volumes_on(&self, unit: &Unit, member: &str) -> Option<BTreeSet<String>> {
        let here = self
            .live_volumes(unit)
            .into_iter()
            .filter(|(_, volume)| volume.member == member);
        let names: BTreeSet<String> = here.map(|(_, volume)| volume.name).collect();
        let is_here = self.stack(unit).map_or(!names.is_empty(), |stack| {
            stack.member.as_deref() == Some(member)
        });
        is_here.then_some(names)
    }

    /// Returns the volume with this name that a workload on `member` can use.
    pub fn volume(&self, pool: &str, name: &str, member: &str) -> Option<&StoredVolume> {
        let mut volumes = self.volumes.iter();
        volumes.find(|one| one.pool == pool && one.name == name && one.is_on(member))
    }

    /// Whether `member` is not listed as offline.
    pub fn is_reachable(&self, member: &str) -> bool {
        self.members.iter().all(|one| {
            one.name != member || one.status != crate::observation::MemberStatus::Offline
        })
    }

    pub fn stack(&self, unit: &Unit) -> Option<&StackSpec> {
        let Unit::Stack(name) = unit else { return None };
        self.fleet.stack(name)?.spec.as_ref()
    }

    /// Returns the unit's workloads, except those that are pending deletion.
    pub fn workloads(&self) -> impl Iterator<Item = &Workload> {
        self.apps.iter().flat_map(|(app, observation)| {
            let rollout_record = self
                .fleet
                .apps
                .get(app)
                .map(|record| &record.rollout_record);
            observation.workloads.iter().filter(move |one| {
                !rollout_record.is_some_and(|rollout_record| rollout_record.is_pending_delete(one))
            })
        })
    }

    /// Whether `member` has a workload or the data of the unit.
    pub fn is_on(&self, unit: &Unit, member: &str) -> bool {
        self.workloads()
            .any(|one| one.member.as_deref() == Some(member))
            || self.volumes_on(unit, member).is_some()
    }

    /// Returns a workload as it is now, if it is still on the same member.
    pub fn unmoved(&self, before: &Workload) -> Option<&Workload> {
        self.workloads()
            .find(|one| one.name == before.name && one.member == before.member)
    }
}
