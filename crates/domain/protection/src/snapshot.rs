//! Decides how to take a consistent snapshot of all volumes of a unit (an app or a stack). Unless one atomic snapshot
//! covers the data, the workloads are frozen (paused) meanwhile.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::data::Workloads;
use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::data::snapshot::{RESERVE, prefix};
use domain_fleet::facts::PoolSpace;
use domain_fleet::observation::{ListedInstance, Observation, Power, Status, Workload};
use domain_fleet::site::Site;
use domain_fleet::store::AppRecord;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Source, StoredVolume, is_copy_on_write};
use domain_spec::app::key;
use domain_spec::value::moment::Moment;
use domain_workloads::rollout::removal::may_be_workload;

/// The heartbeat interval of the process that has frozen the workloads.
pub const FREEZE_HEARTBEAT: Duration = Duration::from_secs(5);
/// After this time without a heartbeat, another process thaws the workloads.
pub const FREEZE_TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the restore point for a new snapshot of `volumes`. `at` must be unique.
pub fn new_point(
    site: &Site,
    unit: &Unit,
    kind: PointKind,
    volumes: &[StoredVolume],
    mut at: Moment,
) -> Point {
    // Skip ids that are in use. A clock that was set back can repeat the time of an earlier point or set.
    let points = site
        .fleet
        .data_of(unit)
        .map_or(&[][..], |data| &data.points);
    let is_taken = |id: String| {
        let has_id = |point: &Point| point.id == id || point.set.as_ref() == Some(&id);
        points.iter().any(has_id)
    };
    while is_taken(at.0.to_string()) {
        at.0 += 1;
    }
    Point {
        member: site.home(unit),
        snapshot: Some(format!("{}{}", prefix(kind), at.0)),
        volumes: volumes.iter().map(Source::from).collect(),
        images: site.fleet.images_of(unit),
        is_incomplete: kind == PointKind::Upgrade
            && !crate::lost::volumes(&site.fleet, unit, &site.volumes).is_empty(),
        ..Point::new(at.0.to_string(), kind, at)
    }
}

/// Returns the apps that mount a volume.
fn with_volumes(site: &Site) -> impl Iterator<Item = &(String, Observation)> {
    site.apps.iter().filter(|(app, _)| {
        let mut specs = site
            .fleet
            .apps
            .get(app)
            .into_iter()
            .flat_map(|record| record.spec().into_iter().chain(record.last_good()));
        specs.any(|spec| spec.has_data() || !spec.stack_volumes.is_empty())
    })
}

/// Whether the workloads must be frozen to get a consistent snapshot of `volumes`.
pub fn needs_freeze(site: &Site, volumes: &[StoredVolume]) -> bool {
    let is_atomic = |volume: &StoredVolume| {
        site.facts
            .pools
            .get(&volume.pool)
            .is_some_and(|pool| is_copy_on_write(&pool.driver))
    };
    volumes.len() > 1 || !volumes.iter().all(is_atomic)
}

/// Whether a freeze would fail, because one of the unit's workloads is in `switching`: it is starting or stopping.
pub fn must_wait(site: &Site, volumes: &[StoredVolume], switching: &[String]) -> bool {
    let mut workloads = with_volumes(site).flat_map(|(_, observation)| &observation.workloads);
    needs_freeze(site, volumes)
        && workloads.any(|one| one.status.is_reachable() && switching.contains(&one.name))
}

/// Returns the running workloads and jobs that mount a volume.
pub fn writers(site: &Site) -> Workloads {
    let running = |(app, observation): &(String, Observation)| {
        let running = observation
            .workloads
            .iter()
            .filter(|one| one.status == Status::Running);
        (app.clone(), running.map(|one| one.name.clone()).collect())
    };
    with_volumes(site).chain(&site.jobs).map(running).collect()
}

/// Whether the instance with this name may mount a volume of the unit. The instance may have been created after `site`
/// was read.
///
/// An instance that a failover has left on an unreachable member doesn't count. `listed` shows it without its config.
pub fn may_write(site: &Site, unit: &Unit, listed: &[ListedInstance], instance: &str) -> bool {
    let is_left_behind = |one: &ListedInstance| {
        one.name == instance && one.config.is_none() && one.member != Some(site.home(unit))
    };
    let is_of = |(app, observation): &(String, Observation)| {
        observation.workload(instance).is_some() || may_be_workload(app, instance)
    };
    let is_of_other = |(app, record): (&String, &AppRecord)| {
        record.rollout_record.by_name(instance).is_some()
            && site.apps.iter().all(|(own, _)| own != app)
    };
    with_volumes(site).chain(&site.jobs).any(is_of)
        && !site.fleet.apps.iter().any(is_of_other)
        && !listed.iter().any(is_left_behind)
}

/// Fails if the snapshots may be inconsistent, because a workload has started or was thawed while they were taken.
///
/// `site` was read before the workloads in `frozen` were frozen, and `instances` were read after the snapshots.
pub fn check_frozen(
    site: &Site,
    frozen: &[String],
    instances: &[ListedInstance],
) -> Result<(), String> {
    let apps = BTreeMap::from_iter(
        with_volumes(site)
            .chain(&site.jobs)
            .map(|(app, seen)| (app, seen)),
    );
    let has_started = |one: &&ListedInstance| {
        let app = one.config.as_ref().and_then(|config| config.get(key::APP));
        app.and_then(|app| apps.get(app)).is_some_and(|before| {
            let is_same_start =
                |old: &Workload| old.name == one.name && old.started_at == one.started_at;
            one.power == Power::Running
                || one.ever_started && !before.workloads.iter().any(is_same_start)
        })
    };
    // Incus thaws a workload before it stops it, so a stopped one may have written too.
    let is_frozen = |name: &String| {
        instances
            .iter()
            .any(|one| one.name == *name && one.power == Power::Other && one.config.is_some())
    };
    let mut others = instances.iter().filter(|one| !frozen.contains(&one.name));
    let started = others.find(has_started).map(|one| &one.name);
    match started.or_else(|| frozen.iter().find(|name| !is_frozen(name))) {
        Some(name) => Err(format!("workload {name} may have run during the snapshot")),
        None => Ok(()),
    }
}

/// Fails if a pool on `member` has no room for a snapshot, or for `copies` full copies of the data.
pub fn check_space(space: &PoolSpace, member: &str, copies: u64) -> Result<(), String> {
    let needed = space
        .data
        .saturating_mul(copies + u64::from(!is_copy_on_write(&space.driver)))
        .saturating_add(RESERVE);
    let on = if member.is_empty() {
        String::new()
    } else {
        format!(" on {member}")
    };
    if needed > space.free {
        return Err(format!(
            "the pool {}{on} is too full: {} MiB are free, and {} MiB are needed",
            space.pool,
            space.free >> 20,
            needed >> 20
        ));
    }
    Ok(())
}
