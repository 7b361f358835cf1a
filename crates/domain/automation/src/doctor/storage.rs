//! Checks the pools, their free space, and whether all data has a backup.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::facts::Facts;
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::unit::Unit;
use domain_protection::advice;
use domain_spec::app::Replicas;

use super::{Observation, finding};
use crate::usage::forecast;

pub(super) fn check(observation: &Observation, fleet: &Fleet, facts: &Facts, report: &mut Report) {
    if !facts.pools.contains_key(&facts.storage_pool) {
        report.problems.push(Finding::new(
            format!("The storage pool {} does not exist", facts.storage_pool),
            "Run `incus admin init`, and choose btrfs or ZFS. Or give the profile `default` a root disk in one of your pools.",
        ));
    }
    for (name, _) in facts.pools.iter().filter(|(_, pool)| !pool.is_ready) {
        report.problems.push(Finding::new(
            format!("The storage pool {name} is not ready"),
            format!("`incus storage show {name}` shows its status. Create it on every member, or delete it."),
        ));
    }
    for machine in &observation.machines {
        for (pool, usage) in &machine.pools {
            report
                .problems
                .extend(forecast::full_pool(pool, &machine.name, *usage));
        }
    }
    let units = pools_by_unit(fleet, facts);
    report
        .problems
        .extend(advice::wrong_usage(units.values().flatten().copied(), facts).map(finding));
    for (unit, pools) in units {
        let slow = fleet
            .protection(&unit)
            .and_then(|protection| advice::slow_pools(&unit, protection, pools, facts));
        report.notes.extend(slow.map(finding));
        check_backup(fleet, &unit, report);
    }
}

fn check_backup(fleet: &Fleet, unit: &Unit, report: &mut Report) {
    let summary = format!("The data of {unit} has no backup");
    let mut specs = unit
        .apps(fleet)
        .into_iter()
        .filter_map(|app| fleet.apps.get(&app)?.spec());
    if specs.any(|spec| spec.replicas != Replicas::Count(1)) {
        report.notes.push(Finding::new(
            summary,
            "`backup` needs an app with one replica. Use the program's own backup.",
        ));
    } else if fleet.backup(unit).is_none() {
        report.problems.push(Finding::new(
            summary,
            "Set `backup` in its resource, or `backup` and `backup_secrets` in its module. The guide \"Backups and restores\" has the lines.",
        ));
    } else if fleet.agent().is_none() {
        report.problems.push(Finding::new(summary, "Only the agent makes backups. Add a `homelab_app` with `type = \"agent\"` and `replicas = \"per-node\"`."));
    } else if fleet
        .data_of(unit)
        .is_none_or(|record| record.backup.last.is_none())
    {
        report.problems.push(Finding::new(format!("{summary} yet"), format!("Run `homelabctl backup {}`, which shows whether the repository and its password work.", unit.argument())));
    }
}

/// Returns the units that have volumes, each with the pools of its apps' volumes.
fn pools_by_unit<'a>(fleet: &'a Fleet, facts: &'a Facts) -> BTreeMap<Unit, BTreeSet<&'a str>> {
    let mut units = BTreeMap::<_, BTreeSet<_>>::new();
    let specs = fleet
        .apps
        .values()
        .filter(|record| !record.is_destroyed())
        .filter_map(AppRecord::spec);
    for spec in specs.filter(|spec| spec.has_data() || !spec.stack_volumes.is_empty()) {
        units.entry(Unit::of(spec)).or_default().extend(
            spec.volumes
                .values()
                .filter_map(|volume| facts.pool_of(volume))
                .map(String::as_str),
        );
    }
    units
}
