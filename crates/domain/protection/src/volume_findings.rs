//! Derives status findings from the list of volumes: lost data, rescue volumes, and volumes that no app uses. A rescue
//! volume was live before a move, a restore or a failover.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::report::object::Object;
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_OF, MOUNT_PATH, Role, StoredVolume};
use domain_spec::app::key;
use domain_spec::stack;

use super::{disposal, lost, rescue, unused};

const PAUSE: &str = " Until then, the agent deletes no old backups.";

#[derive(Debug, Clone, Default)]
pub struct VolumeFindings {
    lost: BTreeMap<Unit, Finding>,
    rescued: Vec<(Unit, Finding)>,
    /// The rescue volumes that outages have left, by member.
    outages: BTreeMap<String, Vec<OutageRescue>>,
    /// Each note, with the units whose status shows it.
    notes: Vec<(BTreeSet<Unit>, Finding)>,
}

#[derive(Debug, Clone)]
struct OutageRescue {
    unit: Unit,
    volume: StoredVolume,
    /// The problem to report if this is the only rescue volume that the outage has left.
    problem: Finding,
    pauses_retention: bool,
}

impl VolumeFindings {
    /// `volumes` are the custom volumes of `project`. Read them right after the `fleet`.
    pub fn of(fleet: &Fleet, project: &str, volumes: &[StoredVolume]) -> Self {
        let stacks = fleet.stacks.keys().cloned().map(Unit::Stack);
        let mut units = BTreeSet::from_iter(
            fleet
                .apps
                .keys()
                .map(|app| fleet.unit_of(app))
                .chain(stacks),
        );
        units.retain(|unit| fleet.is_in_project(unit, project) && fleet.protection(unit).is_some());
        // An unused volume may belong to the units that have a newer volume at the same path.
        let mut by_path: BTreeMap<&String, Vec<&StoredVolume>> = BTreeMap::new();
        let mut by_owner: BTreeMap<Unit, Vec<StoredVolume>> = BTreeMap::new();
        for volume in volumes {
            if let Some(path) = volume.config.get(MOUNT_PATH) {
                by_path.entry(path).or_default().push(volume);
            }
            if let Some(unit) = owner(fleet, volume) {
                by_owner.entry(unit).or_default().push(volume.clone());
            }
        }
        let mut findings = Self::default();
        for unit in &units {
            let problem = lost::problem(fleet, unit, by_owner.get(unit).map_or(&[], Vec::as_slice));
            findings
                .lost
                .extend(problem.map(|problem| (unit.clone(), problem)));
        }
        for (unit, volume) in by_owner
            .iter()
            .flat_map(|(unit, all)| all.iter().map(move |one| (unit.clone(), one)))
        {
            let (place, delete) = (
                format!("{}/{}", volume.pool, volume.name),
                volume.delete_command(),
            );
            if disposal::is_rescue(fleet, &unit, volume) && !fleet.moves.contains_key(&unit) {
                let delete = rescue::delete_command(volume, volumes);
                let pause = fleet.backup(&unit).map_or("", |_| PAUSE);
                let arguments = unit.argument();
                let help = format!(
                    "It holds data that is no longer in use; see `homelabctl snapshots {arguments}`. When you no longer need it, run {delete}.{pause}"
                );
                let problem =
                    Finding::new(format!("The {unit} has a rescue volume, {place}"), help)
                        .about(Object::Volume(place));
                if rescue::is_from_outage(fleet, &unit, volume) {
                    let rescues = findings.outages.entry(volume.member.clone()).or_default();
                    rescues.push(OutageRescue {
                        unit,
                        volume: volume.clone(),
                        problem,
                        pauses_retention: !pause.is_empty(),
                    });
                } else {
                    findings.rescued.push((unit, problem));
                }
            } else if Role::Standby.set_of(volume).is_some() && fleet.standby(&unit).is_none() {
                let note = Finding::new(
                    format!("Nothing updates the copy {place} of {unit}"),
                    format!("If you no longer need it, run {delete}."),
                );
                findings.notes.push(([unit].into(), note));
            } else if unused::is_unused(fleet, volume) {
                let help = format!(
                    "To give its data to an app, run `homelabctl restore APP --from {}`. If you no longer need it, run {delete}.",
                    volume.name
                );
                let alike = volume
                    .config
                    .get(MOUNT_PATH)
                    .and_then(|path| by_path.get(path))
                    .into_iter()
                    .flatten();
                let successors = alike
                    .filter(|one| one.created_at > volume.created_at)
                    .filter_map(|one| owner(fleet, one));
                let stack = volume.config.get(stack::KEY).cloned().map(Unit::Stack);
                let note = Finding::new(format!("No app uses the volume {place}"), help)
                    .about(Object::Volume(place));
                findings
                    .notes
                    .push((successors.chain(stack).chain([unit]).collect(), note));
            }
        }
        findings
    }

    pub fn has_lost_data(&self, unit: &Unit) -> bool {
        self.lost.contains_key(unit)
    }

    pub fn units_with_lost_data(&self) -> impl Iterator<Item = &Unit> {
        self.lost.keys()
    }

    pub fn is_complete(&self) -> bool {
        self.lost.is_empty()
    }

    pub(crate) fn report(&self, report: &mut Report, only: Option<&Unit>) {
        let problems = self
            .lost
            .iter()
            .chain(self.rescued.iter().map(|(unit, problem)| (unit, problem)));
        report.problems.extend(
            problems
                .filter(|(unit, _)| only.is_none_or(|only| only == *unit))
                .map(|(_, problem)| problem.clone()),
        );
        let outages = self.outages.iter();
        report
            .problems
            .extend(outages.filter_map(|(member, all)| outage_problem(member, all, only)));
        let notes = self
            .notes
            .iter()
            .filter(|(units, _)| only.is_none_or(|only| units.contains(only)));
        report.notes.extend(notes.map(|(_, note)| note.clone()));
    }
}

/// Returns one problem for all rescue volumes of an outage. Its object stays the same as more volumes appear, so the
/// user is notified only once.
fn outage_problem(member: &str, all: &[OutageRescue], only: Option<&Unit>) -> Option<Finding> {
    let is_wanted = |one: &&OutageRescue| only.is_none_or(|only| *only == one.unit);
    let rescues = Vec::from_iter(all.iter().filter(is_wanted));
    let object = Object::Outage(member.to_owned());
    if rescues.len() < 2 {
        return Some(rescues.first()?.problem.clone().about(object));
    }
    let line = |OutageRescue { unit, volume, .. }: &&OutageRescue| {
        format!("The {unit} has left {}/{}.", volume.pool, volume.name)
    };
    let names = Vec::from_iter(rescues.iter().map(|one| one.volume.name.as_str()));
    let arguments = match only {
        Some(_) => format!("{} --member {member}", names.join(" ")),
        None => format!("--outage {member}"),
    };
    let pauses_retention = rescues.iter().any(|one| one.pauses_retention);
    let help = format!(
        "They hold the writes that the failover has lost; see `homelabctl history`. When you no longer need them, run `homelabctl delete-rescue {arguments}`.{}",
        if pauses_retention { PAUSE } else { "" }
    );
    let summary = format!(
        "The outage of {member} has left {} rescue volumes",
        rescues.len()
    );
    Some(Finding {
        reason: Some(Vec::from_iter(rescues.iter().map(line)).join("\n")),
        ..Finding::new(summary, help).about(object)
    })
}

fn owner(fleet: &Fleet, volume: &StoredVolume) -> Option<Unit> {
    let value = |key: &str| volume.config.get(key);
    match (value(DATA_OF), value(key::APP)) {
        (Some(unit), _) => Unit::parse(unit),
        (None, Some(app)) => Some(fleet.unit_of(app)),
        (None, None) => value(stack::KEY).cloned().map(Unit::Stack),
    }
}
