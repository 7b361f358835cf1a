//! Plans and validates a restore test, without changing anything. The test starts an isolated copy of an app or a stack
//! on restored data, and runs its health checks.

use domain_fleet::data::point::PointKind;
use domain_fleet::moves::restore::Restore;
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::report::in_seconds;
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::VolumeCopy;
use domain_spec::value::moment::Moment;

use super::EMPTY_ADVICE;
use super::sandbox::MAX_APPS;
use crate::backup::restic;
use crate::moves::RestoreRequest;
use crate::report::last_backup;

#[derive(Debug, Clone)]
pub struct TestPlan {
    pub unit: Unit,
    /// The temporary volumes. `copy.id` is the id of the test's scratch space, and the member `copy.to` runs the test.
    pub copy: VolumeCopy,
    pub restore: Restore,
    /// Whether the status shows the result, because the point is the unit's newest backup.
    pub is_recorded: bool,
}

impl TestPlan {
    /// Returns the plan, or all validation errors. `id` must be unique.
    pub fn new(request: &RestoreRequest, site: &Site, id: Moment) -> Result<Self, Vec<String>> {
        let unit = &request.unit;
        let mut reasons = Self::obstacles(site, unit);
        if !(1..=MAX_APPS).contains(&site.apps.len()) {
            reasons.push(format!(
                "a test needs 1 to {MAX_APPS} apps, and {unit} has {}",
                site.apps.len()
            ));
        }
        let (volumes, mut restore) = request.content(site, true, &mut reasons);
        if !reasons.is_empty() {
            return Err(reasons);
        }
        let member = restic::member(site, unit);
        let copy = VolumeCopy {
            id: id.0.to_string(),
            owner: unit.key(),
            from: member.clone(),
            to: member,
            volumes,
            rounds: 0,
        };
        let is_newest =
            last_backup(&site.fleet, unit).is_none_or(|last| last.id == request.point.id);
        // Fall back to the recorded size, because restic lists no sizes before version 0.17.
        if let Some(last) =
            last_backup(&site.fleet, unit).filter(|_| is_newest && request.options.from.is_none())
        {
            restore.point.bytes = restore.point.bytes.or(last.bytes);
        }
        let is_recorded = is_newest
            && request.point.kind == PointKind::Backup
            && request.options.from.is_none()
            && request.options.into.is_none();
        Ok(Self {
            unit: unit.clone(),
            copy,
            restore,
            is_recorded,
        })
    }

    /// Returns what keeps any test of the unit from running now.
    pub fn obstacles(site: &Site, unit: &Unit) -> Vec<String> {
        let admitted = operation::check(
            &site.fleet,
            Kind::RestoreTest,
            &[Target::Unit(unit), Target::AllMembers],
            site.now,
        );
        let mut reasons = Vec::from_iter(admitted.err());
        let offline = site
            .members
            .iter()
            .filter(|member| !site.is_reachable(&member.name));
        reasons.extend(offline.map(|member| format!("the test needs a new bridge, which Incus doesn't create while member {} is offline", member.name)));
        if site.fleet.backup(unit).is_none() {
            reasons.push(format!("{unit} has no `backup`"));
        }
        reasons
    }

    /// Returns the result of a test whose apps have become healthy. The test still fails if the backup has no data.
    pub fn verdict(&self) -> Result<String, String> {
        let (unit, point) = (&self.unit, &self.restore.point);
        if point.is_empty() {
            Err(format!(
                "the test has failed: {point} has no file, or only empty ones.\n{}",
                EMPTY_ADVICE.trim_end_matches('.')
            ))
        } else {
            Ok(format!(
                "The test has passed: {unit} is healthy with the data of {point}."
            ))
        }
    }

    /// Describes the test, one sentence per line.
    pub fn describe(&self, now: Moment) -> Vec<String> {
        let (unit, point) = (&self.unit, &self.restore.point);
        let first = format!(
            "The test starts an isolated copy of {unit} with the data of {point}, which is {} old. The {unit} itself keeps running.",
            in_seconds(now, point.at)
        );
        [first]
            .into_iter()
            .chain(self.restore.describe_volumes(&self.copy.volumes, &[]))
            .collect()
    }
}
