//! Predicts whether a unit (an app or a stack) would fail over automatically now, and otherwise explains why not. Such
//! a failover needs a usable standby copy, a quorum, and an *armed* network lease: one that the unit's member can only
//! renew with grants from a majority of the agents (the *voters*).

use domain_fleet::data::point::Point;
use domain_fleet::observation::MemberStatus;
use domain_fleet::store::network_lease::{HolderRecord, LeaseMember, Voters};
use domain_fleet::unit::Unit;
use domain_fleet::view::{self, FleetView};
use domain_spec::value::duration;

use super::LONGEST_LEASE;
use super::situation::workloads_on;
use crate::failover;

/// Returns the copy from which the unit restarts automatically if its member fails now, or has failed.
pub fn outlook<'a>(view: &FleetView<'a>, unit: &Unit) -> Result<&'a Point, String> {
    if !view.fleet.has_auto_failover(unit) {
        return Err("its failover is manual".to_owned());
    }
    let home = failover::home(view, unit).ok_or("it has no workload yet")?;
    if is_evacuated(view, home) {
        return Err(format!(
            "{home} is evacuated. Bring that member online, or run `homelabctl move {} MEMBER --allow-stop` while it has power",
            unit.argument()
        ));
    }
    if let Some(record) = view.fleet.unreadable_of(unit) {
        return Err(format!("its record {} is unreadable", record.profile));
    }
    let copy = check_possible(view, unit, home)?;
    let workloads = workloads_on(view, unit, home);
    let names = || {
        let of_apps = workloads.iter().map(|(_, _, one)| one.name.as_str());
        of_apps.chain(view.fleet.started_jobs(unit, home))
    };
    let record = view.fleet.holders.get(unit).map(|(_, record)| record);
    let Err(reason) = check_armed(record, home, names()) else {
        return Ok(copy);
    };
    let unknown = LeaseMember::default();
    let member = view.fleet.lease_members.get(home).unwrap_or(&unknown);
    if let Some(problem) = &member.problem {
        Err(format!("the lease doesn't work on {home}: {problem}"))
    } else if let Some((name, why)) =
        names().find_map(|name| member.unguardable.get_key_value(name))
    {
        Err(format!("the lease can't cover {name}: {why}"))
    } else if !member.unheard.is_empty() {
        let unheard = Vec::from_iter(member.unheard.iter().map(String::as_str)).join(" and ");
        Err(format!(
            "the agent of {home} doesn't hear {unheard} on the LAN"
        ))
    } else if view::is_offline(view, home) {
        Err(reason)
    } else {
        Err(format!("{reason}, which takes up to three minutes"))
    }
}

/// Whether `member` is evacuated. Incus never lists an evacuated member as offline, so nothing fails over from it.
pub fn is_evacuated(view: &FleetView<'_>, member: &str) -> bool {
    let mut members = view.members.iter();
    members.any(|one| one.name == member && one.status == MemberStatus::Evacuated)
}

/// Returns the record if it is armed and covers all `workloads` on `home`. Only then does the voters' silence prove
/// that those workloads are cut off.
pub fn check_armed<'a, 'b>(
    record: Option<&'a HolderRecord>,
    home: &str,
    mut workloads: impl Iterator<Item = &'b str>,
) -> Result<&'a HolderRecord, String> {
    let record = record.filter(|record| record.member == home && record.is_armed());
    let record =
        record.ok_or_else(|| format!("the agent of {home} has not armed its lease yet"))?;
    match workloads.find(|name| !record.workloads.contains_key(*name)) {
        Some(name) => Err(format!("the agent of {home} has not guarded {name} yet")),
        None => Ok(record),
    }
}

/// Returns by how many the online members other than `member` exceed a majority, or `None` if they are not a majority.
pub fn spare_members(view: &FleetView<'_>, member: &str) -> Option<usize> {
    let others = view.members.iter().filter(|one| one.name != member);
    let online = others.filter(|one| one.status == MemberStatus::Online);
    online.count().checked_sub(view.members.len() / 2 + 1)
}

/// Checks all preconditions of a failover except the lease.
pub(super) fn check_possible<'a>(
    view: &FleetView<'a>,
    unit: &Unit,
    home: &str,
) -> Result<&'a Point, String> {
    let fleet = view.fleet;
    let standby = fleet.standby(unit).ok_or("it has no standby")?;
    if domain_fleet::store::shutdown::current(view).is_some() {
        return Err("the site is prepared for a shutdown".to_owned());
    }
    let apps = unit.apps(fleet);
    if let Some(app) = apps.iter().find(|app| fleet.hold(app, view.now).is_some()) {
        return Err(format!(
            "app {app} is on hold until you run `homelabctl unhold {app}`"
        ));
    }
    let copy = failover::copy(view, unit, home)?;
    if spare_members(view, home).is_none() {
        let mut others = view.members.iter().filter(|one| one.name != home);
        return Err(
            match others.find(|one| one.status == MemberStatus::Evacuated) {
                Some(one) => format!(
                    "{} is evacuated, so too few agents would remain without {home}",
                    one.name
                ),
                None => format!("the cluster would have no quorum without {home}"),
            },
        );
    }
    // Skip the age check for an offline member. It takes no more writes, and `fence` computes the actual loss.
    let age = view.now.since(copy.at);
    if age + LONGEST_LEASE > standby.max_loss() && !view::is_offline(view, home) {
        return Err(format!(
            "its copy is too old for a max_loss of {}",
            duration::format(standby.max_loss())
        ));
    }
    Ok(copy)
}

/// Returns the members whose agent has announced itself as a voter, each with its boot id.
pub(super) fn voters(view: &FleetView<'_>) -> Voters {
    let announced = view.members.iter().filter_map(|member| {
        let boot = view.fleet.lease_members.get(&member.name)?.boot?;
        Some((member.name.clone(), boot))
    });
    Voters(announced.collect())
}
