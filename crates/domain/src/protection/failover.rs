//! Decides whether a unit can run from its copy, and what happens to the data that stays on the failed member.

use super::{DataRecord, Point, PointKind, Stale};
use crate::agent::FleetView;
use crate::app::observation::MemberStatus;
use crate::moves::{Phase, Rename, Site, Unit, ties};
use crate::recovery::{self, FenceRecord};
use crate::volume_copy::{Role, Source, VolumeCopy, counter};

/// Returns the member that has the unit's live data, as far as workloads and records show it.
pub(super) fn home<'a>(view: &'a FleetView<'_>, unit: &Unit) -> Option<&'a str> {
    if let Some((_, moving)) = view
        .fleet
        .moves
        .get(unit)
        .filter(|(_, moving)| moving.owns_apps())
    {
        return Some(moving.home());
    }
    match unit {
        Unit::Stack(name) => view.fleet.stack(name)?.spec.as_ref()?.member.as_deref(),
        Unit::App(name) => {
            let (record, seen) = (view.fleet.apps.get(name)?, view.apps.get(name.as_str())?);
            let workload = seen
                .workloads
                .iter()
                .rfind(|one| !record.work.is_pending_delete(one));
            workload
                .and_then(|one| one.member.as_deref())
                .or_else(|| Some(&view.fleet.data_of(unit)?.standby.as_ref()?.copy.from))
        }
    }
}

/// Returns the copy from which the unit restarts if `home` fails, or else why it must wait for that member.
pub fn copy<'a>(view: &FleetView<'a>, unit: &Unit, home: &str) -> Result<&'a Point, String> {
    if let Some(tie) = view.fleet.specs_of(unit).flat_map(ties).next() {
        return Err(format!("{unit} uses {tie} of {home}"));
    }
    let record = view.fleet.data_of(unit);
    let is_current = |point: &&Point| {
        point.member != home && Some(point.at) > record.and_then(|record| record.switched_at)
    };
    let copies: Vec<&Point> = record
        .into_iter()
        .flat_map(|record| record.newest(PointKind::Copy))
        .filter(is_current)
        .collect();
    let is_online = |name: &str| {
        view.members
            .iter()
            .any(|member| member.name == name && member.status == MemberStatus::Online)
    };
    match copies.first() {
        None => Err("it has no good copy yet".to_owned()),
        Some(newest) if is_online(&newest.member) => Ok(newest),
        Some(newest) => Err(format!(
            "its copy is on {}, which is not online",
            newest.member
        )),
    }
}

/// Returns a person's confirmation that `member` is off. A dead lease only shows that the member has lost a disk.
pub fn confirmation<'a>(view: &FleetView<'a>, member: &str) -> Option<&'a FenceRecord> {
    recovery::fence(view, member).filter(|fence| fence.by != recovery::SANLOCK)
}

/// Returns the copy from which the unit must restart now.
pub fn due<'a>(view: &FleetView<'a>, unit: &Unit) -> Option<&'a Point> {
    view.fleet.standby(unit)?;
    let home = home(view, unit)?;
    confirmation(view, home)?;
    // A move that waits for the failed member gives way, unless it has renamed only some volumes.
    let is_free =
        view.fleet.moves.get(unit).is_none_or(|(_, moving)| {
            moving.obstacle.is_some() && moving.phase != Phase::Committed
        });
    let is_held = unit
        .apps(view.fleet)
        .iter()
        .any(|app| view.fleet.holds_failover(app, view.now));
    copy(view, unit, home).ok().filter(|_| is_free && !is_held)
}

impl Stale {
    /// Returns the renames that turn the outdated volumes into rescue volumes.
    pub fn renames(&self, unit: &Unit, site: &Site) -> Vec<Rename> {
        let set = VolumeCopy {
            id: self.id.clone(),
            owner: unit.key(),
            from: self.member.clone(),
            to: String::new(),
            volumes: Vec::new(),
            rounds: 0,
        };
        let rename = |(index, source): (usize, &Source)| {
            let mut here = site
                .superseded
                .iter()
                .chain(&site.volumes)
                .filter(|one| one.member == self.member);
            let volume = here.find(|one| {
                one.pool == source.pool
                    && one.name == source.name
                    && counter(&one.config) <= counter(&source.keys)
            })?;
            Some(Rename {
                keys: set.retirement(&Source::from(volume)),
                name: set.name(Role::Rescue, index),
                volume: volume.clone(),
            })
        };
        self.volumes.iter().enumerate().filter_map(rename).collect()
    }
}

impl DataRecord {
    /// Returns the leftovers of failovers whose member answers again, or was removed.
    pub fn returned<'a>(
        &'a self,
        members: &'a [crate::app::observation::Member],
    ) -> impl Iterator<Item = &'a Stale> {
        let is_offline = |name: &String| {
            members
                .iter()
                .any(|member| member.name == *name && member.status == MemberStatus::Offline)
        };
        self.stale
            .iter()
            .filter(move |stale| !is_offline(&stale.member))
    }
}

/// Whether no failover of the unit has failed since the latest confirmation.
pub(crate) fn is_first_attempt(view: &FleetView<'_>, unit: &Unit) -> bool {
    let failure = view
        .fleet
        .data_of(unit)
        .and_then(|record| record.failures.get(&super::Activity::Failover));
    failure.is_none_or(|failure| {
        view.fleet
            .fences
            .values()
            .any(|fence| fence.at > failure.at)
    })
}
