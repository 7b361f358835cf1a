//! Plans the move of a unit (an app or a stack) to another member, without changing anything: what moves, by which
//! method, and which issues prevent the move.

use domain_fleet::moves::MoveRecord;
use domain_fleet::moves::method::Method;
use domain_fleet::observation::Workload;
use domain_fleet::site::Site;
use domain_fleet::store::history::Author;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Source, StoredVolume, VolumeCopy};
use domain_spec::app::place::Place;
use domain_spec::value::issue::Issue;

use super::{check, effects};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    pub unit: Unit,
    pub to: String,
    /// The member that an evacuation or a reboot empties. Only its workloads move, and it stays their home.
    pub from: Option<String>,
    /// The ordinal of the only replica to move. `None` moves all replicas.
    pub replica: Option<String>,
    pub allow_stop: bool,
    /// Why the unit moves, for the history.
    pub reason: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub request: Request,
    pub method: Method,
    /// The workloads that are not on the new member yet.
    pub workloads: Vec<Workload>,
    /// The local volumes that are not on the new member yet, each with its replica. A stack's volumes have none.
    pub volumes: Vec<(Option<Place>, StoredVolume)>,
    /// The issues that prevent the move.
    pub issues: Vec<Issue>,
    /// What the move interrupts and deletes, one sentence per line.
    effects: Vec<String>,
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
            // Only `Method::Copy` moves volumes. With another method, these are volumes that the app no longer
            // declares.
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
            empties_member: self.request.from.is_some(),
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
