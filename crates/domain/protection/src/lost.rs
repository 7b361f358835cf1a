//! Detects that a volume or a copy is gone, for example together with its member. Keeps the app from silently starting
//! on an empty volume, and tells the user how to get the data back.

use core::time::Duration;

use domain_fleet::data::Activity;
use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::data::survivors::{Creator, check_may_create};
use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;
use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::site::volumes::DeclaredVolume;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_ID, Source, StoredVolume, is_own_snapshot};
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::{AppSpec, Replicas, key};
use domain_spec::value::issue::{Issue, attribute, element};
use domain_workloads::preflight::image_volumes::NEEDS_PERSON;

use super::report;

/// How often the agent checks that the copies still exist.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// The advice for a lost root disk. Only an apply with `-replace` creates it again.
const REPLACE: &str =
    "To start from the image instead, run `tofu apply` with `-replace` for this app.";

/// Whether the app has run with data in this volume. Always false for an app with several replicas, which is expected
/// to replicate its data itself.
fn has_had_data(fleet: &Fleet, app: &str, volume: &str) -> bool {
    let record = fleet.apps.get(app).filter(|record| !record.is_destroyed());
    let has = |spec: &AppSpec| {
        spec.replicas == Replicas::Count(1)
            && spec.data_volumes().contains_key(volume)
            && !spec.protection.excluded.contains(volume)
    };
    record
        .and_then(|record| record.last_good())
        .is_some_and(has)
}

/// What a rollout does about a volume that has had data, and is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnLoss {
    Refuse,
    /// Create an empty volume. An apply that began after the loss does this, because its plan has warned about it.
    CreateEmpty,
}

/// The phrase that identifies a recorded failure as an error of [`check_is_new`].
pub const WOULD_START_EMPTY: &str = "is gone, so it would start empty";

/// Fails if this volume, which is about to be created, would replace a lost one.
pub fn check_is_new(fleet: &Fleet, spec: &AppSpec, volume: &str) -> Result<(), String> {
    if spec.replicas == Replicas::Count(1) && has_had_data(fleet, &spec.name, volume) {
        return Err(format!(
            "its volume {volume} {WOULD_START_EMPTY}. `homelabctl status` says how to get the data back"
        ));
    }
    Ok(())
}

/// Fails if a stack has lost a volume of its own. This is for an apply that has waited for a move: a plan reports no
/// [`volumes`] during a move, so the user has not accepted the loss.
pub fn check_stack_after_move(
    fleet: &Fleet,
    unit: &Unit,
    stored: &[StoredVolume],
) -> Result<(), String> {
    let mut lost = volumes(fleet, unit, stored).into_iter();
    let own = lost.find(|one| !one.new.config.contains_key(key::APP));
    own.map_or(Ok(()), |one| {
        Err(format!(
            "its volume {} {WOULD_START_EMPTY}. `homelabctl status` says how to get the data back",
            one.new.name
        ))
    })
}

/// Returns the volumes of a unit that have existed, but are not among `stored`. A volume that a failover has replaced
/// counts as missing.
pub fn volumes(fleet: &Fleet, unit: &Unit, stored: &[StoredVolume]) -> Vec<DeclaredVolume> {
    // Report nothing during a move, which renames the volumes and gives its own advice.
    if fleet
        .moves
        .get(unit)
        .is_some_and(|(_, moving)| moving.owns_apps())
    {
        return Vec::new();
    }
    let has_existed = |one: &DeclaredVolume| match (
        one.new.config.get(key::APP),
        one.new.config.get(key::VOLUME),
    ) {
        // Check the app's unit, because an app that changes its stack is listed in both stacks until its rollout ends.
        (Some(app), Some(volume)) => {
            fleet.unit_of(app) == *unit && has_had_data(fleet, app, volume)
        }
        _ => fleet
            .stack(unit.name())
            .is_some_and(|entry| entry.is_idle()),
    };
    let mut lost = fleet.declared_volumes(unit, "");
    lost.retain(|one| {
        has_existed(one)
            && stored
                .iter()
                .all(|volume| !one.has_name(&volume.name) || fleet.is_outdated(volume))
    });
    lost
}

/// Returns the newest copy or backup that still exists, judging only by the cluster's volumes and records.
fn best_point<'a>(fleet: &'a Fleet, unit: &Unit, stored: &[StoredVolume]) -> Option<&'a Point> {
    let copy = fleet
        .data_of(unit)?
        .newest(PointKind::Copy)
        .find(|copy| copy.exists(stored));
    report::last_backup(fleet, unit)
        .into_iter()
        .chain(copy)
        .max_by_key(|point| point.at)
}

/// Returns advice on restoring the lost volume `name` from data that a move, a restore or a failover has replaced. Even
/// a later backup may lack that data. The text begins with a space.
fn rescue_advice(
    fleet: &Fleet,
    unit: &Unit,
    name: &str,
    stored: &[StoredVolume],
) -> Option<String> {
    if let Some(old) = stored
        .iter()
        .find(|one| one.name == name && fleet.is_outdated(one))
    {
        let condition = match fleet.agent() {
            Some(_) => "When that member is online",
            None => "After `homelabctl agent deploy`",
        };
        return Some(format!(
            " Member {} still has the data from before the failover. {condition}, the agent turns it into a rescue volume, which you can restore.",
            old.member
        ));
    }
    let has_volume = |point: &&Point| {
        let mut volumes = point.volumes.iter();
        volumes.any(|old| old.name == name && point.holder(old, stored).is_some())
    };
    let rescue = fleet
        .data_of(unit)?
        .newest(PointKind::Rescue)
        .filter(has_volume)
        .min_by_key(|point| point.is_retired && (point.may_be_torn || point.snapshot.is_some()))?;
    // A move made this copy while the apps were writing, so it may be inconsistent.
    if rescue.may_be_torn || rescue.snapshot.as_deref().is_some_and(is_own_snapshot) {
        return Some(format!(
            " `homelabctl snapshots {}` also lists the copy of an unfinished move, which may be inconsistent.",
            unit.argument()
        ));
    }
    Some(format!(
        " A rescue volume may have data that no copy or backup has. To start from it, run `homelabctl restore {} {}`.",
        unit.argument(),
        rescue.id
    ))
}

fn restore_advice(unit: &Unit, point: &Point) -> String {
    format!(
        "To start from that {}, run `homelabctl restore {} {}`.",
        point.kind.as_str(),
        unit.argument(),
        point.id
    )
}

/// Returns the problem of a unit whose volume is gone, or was created again without its data.
pub(crate) fn problem(fleet: &Fleet, unit: &Unit, stored: &[StoredVolume]) -> Option<Finding> {
    let Some(DeclaredVolume {
        new: StoredVolume { name, .. },
        ..
    }) = volumes(fleet, unit, stored).pop()
    else {
        return recreated(fleet, unit, stored);
    };
    let gone = format!("Volume {name} of {unit} is gone");
    let mut finding = match best_point(fleet, unit, stored) {
        Some(copy) if copy.kind == PointKind::Copy => Finding::new(
            format!("{gone}, but {} has a copy", copy.member),
            restore_advice(unit, copy),
        ),
        Some(backup) => Finding::new(
            format!("{gone}, but it has a backup"),
            restore_advice(unit, backup),
        ),
        None if is_root_disk(&name) => Finding::new(
            gone,
            format!(
                "`homelabctl snapshots {}` lists what is left of the data. {REPLACE}",
                unit.argument()
            ),
        ),
        None => Finding::new(
            gone,
            format!(
                "`homelabctl snapshots {}` lists what is left of the data. To start empty instead, add \"{name}\" to `start_without`, and run `tofu apply`.",
                unit.argument()
            ),
        ),
    };
    finding
        .help
        .extend(rescue_advice(fleet, unit, &name, stored));
    let has_others = fleet.declared_volumes(unit, "").iter().any(|other| {
        stored
            .iter()
            .any(|one| other.has_name(&one.name) && !fleet.is_outdated(one))
    });
    let partial = report::last_backup(fleet, unit)
        .filter(|backup| has_others && backup.volumes.iter().any(|old| old.name == name));
    finding.help.extend(partial.map(|backup| {
        format!(
            " To keep the other volumes as they are, run `homelabctl restore {} {} --into {name}`.",
            unit.argument(),
            backup.id
        )
    }));
    Some(finding.about(Object::Data(unit.clone(), Activity::Copy)))
}

fn recreated(fleet: &Fleet, unit: &Unit, stored: &[StoredVolume]) -> Option<Finding> {
    let record = fleet
        .data_of(unit)
        .filter(|record| !record.backup.starts_again && !fleet.moves.contains_key(unit))?;
    let backup =
        report::last_backup(fleet, unit).filter(|backup| record.is_after_switch(backup))?;
    let declared = fleet.declared_volumes(unit, "");
    let is_other_data = |old: &&Source| {
        let mut namesakes = stored
            .iter()
            .filter(|one| (&one.pool, &one.name) == (&old.pool, &old.name));
        declared.iter().any(|one| one.has_name(&old.name))
            && namesakes.any(|one| one.config.get(DATA_ID) != old.keys.get(DATA_ID))
    };
    backup.volumes.iter().find(is_other_data)?;
    let help = format!(
        "{} To keep the new data instead, run `homelabctl backup {} --start-again`.",
        restore_advice(unit, backup),
        unit.argument()
    );
    let summary =
        format!("The {unit} has started on an empty volume, and its earlier data is in {backup}");
    Some(Finding::new(summary, help).about(Object::Data(unit.clone(), Activity::Copy)))
}

/// The first sentence of [`warnings`] about a volume without a copy. Strict mode leaves it out.
pub const CREATES_EMPTY: &str = "The apply creates it again, empty.";

/// Returns the warnings of a plan about the lost volumes of `app`, or with `None` about those of the stack itself.
pub fn warnings(
    fleet: &Fleet,
    unit: &Unit,
    app: Option<&str>,
    stored: &[StoredVolume],
) -> Vec<Issue> {
    let warning = |DeclaredVolume { new, .. }| {
        let effect = match check_may_create(fleet, &new.name, stored, Creator::Rollout) {
            Ok(()) if is_root_disk(&new.name) => {
                &format!("The apply refuses to create it again. {REPLACE}")
            }
            Ok(()) => CREATES_EMPTY,
            Err(_) => "The apply refuses to create it empty.",
        };
        let advice = best_point(fleet, unit, stored)
            .map(|point| format!(" Its data is in {point}. {}", restore_advice(unit, point)));
        let rescue = rescue_advice(fleet, unit, &new.name, stored).unwrap_or_default();
        let path = match new.config.get(key::VOLUME)?.as_str() {
            ROOT_DISK => attribute(ROOT_DISK),
            volume => element("volumes", volume),
        };
        let issue = Issue::new(
            path,
            format!("Volume {} of {unit} is gone", new.name),
            format!(
                "{effect}{}{rescue} {NEEDS_PERSON}",
                advice.unwrap_or_default()
            ),
        );
        (new.config.get(key::APP).map(String::as_str) == app).then_some(issue)
    };
    volumes(fleet, unit, stored)
        .into_iter()
        .filter_map(warning)
        .collect()
}
