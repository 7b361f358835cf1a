//! The dry run of a move: what moves, how, and every reason why it can't.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{MoveRecord, Unit, check, effects};
use crate::app::observation::{Member, Observation, Status, Workload};
use crate::app::preflight::Facts;
use crate::app::rollout::relocation::migrates;
use crate::app::spec::place::Place;
use crate::app::spec::{AppSpec, Strategy, VolumeClass};
use crate::stack::StackSpec;
use crate::store::Fleet;
use crate::store::history::Author;
use crate::value::issue::Issue;
use crate::value::moment::Moment;
use crate::volume_copy::{Source, StoredVolume, VolumeCopy};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    pub unit: Unit,
    pub to: String,
    /// Moves only the workloads of this member.
    pub from: Option<String>,
    /// Moves only this replica: its ordinal.
    pub replica: Option<String>,
    pub allow_stop: bool,
    /// Why the unit moves, for the history.
    pub reason: String,
}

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
    /// All custom volumes of the project, except the superseded ones.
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

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    /// A new generation starts next to the old one.
    Replace,
    /// The virtual machine moves with its root disk, and keeps running.
    Live,
    /// The old generation stops, and a new one starts.
    Restart,
    /// The local volumes are copied, in the phases of a [`MoveRecord`].
    Copy,
}

impl Method {
    pub fn of(spec: &AppSpec) -> Self {
        if spec.stack.is_some()
            || spec
                .volumes
                .values()
                .any(|volume| volume.class == VolumeClass::Local)
        {
            Self::Copy
        } else if spec.live_migration {
            Self::Live
        } else {
            Self::of_new_generation(spec)
        }
    }

    /// Like [`of`](Self::of), for a workload that may be outdated.
    pub fn of_workload(spec: &AppSpec, workload: &Workload) -> Self {
        match Self::of(spec) {
            Self::Live if !migrates(spec, workload) => Self::of_new_generation(spec),
            method => method,
        }
    }

    fn of_new_generation(spec: &AppSpec) -> Self {
        if spec.strategy() == Strategy::BlueGreen {
            Self::Replace
        } else {
            Self::Restart
        }
    }

    pub fn stops(self) -> bool {
        matches!(self, Self::Restart | Self::Copy)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub request: Request,
    pub method: Method,
    /// The workloads that are not on the new member yet.
    pub workloads: Vec<Workload>,
    /// The local volumes that are not on the new member yet, each with its replica. A stack's volumes have none.
    pub volumes: Vec<(Option<Place>, StoredVolume)>,
    /// The reasons why the move can't work.
    pub issues: Vec<Issue>,
    /// What the move interrupts and deletes, one sentence per line.
    effects: Vec<String>,
}

impl Site {
    pub fn specs(&self) -> impl Iterator<Item = (&AppSpec, &Observation)> {
        self.apps.iter().filter_map(|(app, seen)| {
            Some((
                self.next.as_ref().or(self.fleet.apps.get(app)?.spec())?,
                seen,
            ))
        })
    }

    /// Returns the local live volumes of the unit, each with its replica.
    pub(super) fn live_volumes(&self, unit: &Unit) -> Vec<(Option<Place>, StoredVolume)> {
        let of_apps = || self.apps.iter().flat_map(|(_, seen)| &seen.volumes);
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
    pub(super) fn volume(&self, pool: &str, name: &str, member: &str) -> Option<&StoredVolume> {
        let mut volumes = self.volumes.iter();
        volumes.find(|one| one.pool == pool && one.name == name && one.is_on(member))
    }

    /// Whether `member` is not listed as offline.
    pub fn is_reachable(&self, member: &str) -> bool {
        self.members.iter().all(|one| {
            one.name != member || one.status != crate::app::observation::MemberStatus::Offline
        })
    }

    pub(crate) fn stack(&self, unit: &Unit) -> Option<&StackSpec> {
        let Unit::Stack(name) = unit else { return None };
        self.fleet.stack(name)?.spec.as_ref()
    }
}

impl Plan {
    pub fn new(request: Request, site: &Site) -> Self {
        let leaves = |place: Option<&Place>, member: Option<&String>| {
            member.is_some_and(|member| {
                *member != request.to && request.from.iter().all(|from| from == member)
            }) && request
                .replica
                .iter()
                .all(|key| place.is_some_and(|place| place.key() == *key))
        };
        let mut volumes = site.live_volumes(&request.unit);
        volumes.retain(|(place, volume)| leaves(place.as_ref(), Some(&volume.member)));
        let mut plan = Self {
            method: match (&request.unit, site.specs().next()) {
                (Unit::App(_), Some((spec, _))) => Method::of(spec),
                _ => Method::Copy,
            },
            workloads: site
                .workloads()
                .filter(|one| leaves(Some(&one.place), one.member.as_ref()))
                .cloned()
                .collect(),
            volumes,
            issues: Vec::new(),
            effects: Vec::new(),
            request,
        };
        if plan.method != Method::Copy {
            // The app no longer declares these volumes.
            plan.volumes.clear();
        }
        plan.issues = check::all(&plan, site);
        plan.effects = effects::of_plan(&plan, site);
        plan
    }

    /// Returns the replica and the member whose data moves first; `None` if no data is left to move.
    pub fn first_source(&self, site: &Site) -> Option<(Option<Place>, String)> {
        match &self.request.unit {
            Unit::App(_) => self
                .volumes
                .first()
                .map(|(place, volume)| (place.clone(), volume.member.clone())),
            unit => Some((
                None,
                site.stack(unit)?
                    .member
                    .clone()
                    .filter(|member| *member != self.request.to)?,
            )),
        }
    }

    /// Returns the record that begins the next move of data. `run` is the id of the calling process.
    pub fn first_record(
        &self,
        site: &Site,
        author: &Author,
        run: Option<String>,
    ) -> Option<MoveRecord> {
        let Request {
            unit, to, reason, ..
        } = &self.request;
        let (place, from) = self.first_source(site)?;
        let volumes = self
            .volumes
            .iter()
            .filter(|(of, volume)| *of == place && volume.member == from);
        let before = site
            .fleet
            .moves
            .get(unit)
            .map(|(_, record)| record.deletable.clone());
        let copy = VolumeCopy {
            id: author.at.0.to_string(),
            owner: unit.key(),
            volumes: volumes.map(|(_, volume)| Source::from(volume)).collect(),
            to: to.clone(),
            from,
            rounds: 0,
        };
        Some(MoveRecord {
            place,
            reason: reason.clone(),
            deletable: before.unwrap_or_default(),
            ..MoveRecord::new(unit, &site.facts.project, copy, author, run)
        })
    }

    /// Describes the move, one sentence per line.
    pub fn describe(&self) -> Vec<String> {
        let to = &self.request.to;
        let volumes = self.volumes.iter().map(|(_, one)| {
            format!(
                "Volume {}/{} is copied from {} to {to}.",
                one.pool, one.name, one.member
            )
        });
        let workloads = self.workloads.iter().map(|one| {
            format!(
                "Workload {} {}.",
                one.name_and_member(),
                self.method.describe(one, to)
            )
        });
        volumes
            .chain(workloads)
            .chain(self.effects.clone())
            .collect()
    }
}

impl Method {
    /// Completes a sentence about a workload that moves to `to`.
    pub fn describe(self, workload: &Workload, to: &str) -> String {
        match self {
            Self::Replace => format!("keeps serving until a new generation on {to} is healthy"),
            Self::Live if workload.status == Status::Running => {
                format!("migrates to {to} while it runs")
            }
            Self::Live => format!("migrates to {to} with its root disk while it is off"),
            Self::Restart => format!("stops, and a new generation starts on {to}"),
            Self::Copy => format!(
                "stops while the last changes are copied, and a new generation starts on {to}"
            ),
        }
    }
}
