//! Validates the move of an app or a stack to another member. Reports all problems before any workload stops.

use std::collections::BTreeSet;

use domain_fleet::facts::PoolSpace;
use domain_fleet::moves::lock::why_not_applied;
use domain_fleet::moves::method::Method;
use domain_fleet::observation::{Member, MemberStatus, Observation, Workload};
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{StoredVolume, is_copy_on_write};
use domain_spec::app::{AppSpec, Replicas};
use domain_spec::image::supports_architecture;
use domain_spec::value::issue::{Issue, attribute};
use domain_workloads::preflight::occupied_members;
use domain_workloads::rollout::relocation::ties;

use super::Plan;

/// A pool without copy-on-write needs room for this many times the data: the copy, four snapshots and the clone.
const FULL_COPIES: u64 = 6;

impl Plan {
    /// Returns an issue that refuses this move.
    pub fn refusal(&self, summary: impl Into<String>, detail: impl Into<String>) -> Issue {
        let path = match self.request.unit {
            Unit::App(_) => "placement",
            Unit::Stack(_) => "member",
        };
        Issue::new(attribute(path), summary, detail)
    }
}

pub(super) fn all(plan: &Plan, site: &Site) -> Vec<Issue> {
    let mut found = Vec::new();
    let (unit, to) = (&plan.request.unit, &plan.request.to);
    match site.members.iter().find(|member| member.name == *to) {
        Some(target) => {
            members(plan, site, target, &mut found);
            site.specs().for_each(|(spec, observation)| {
                app(plan, site, (spec, observation), target, &mut found)
            });
        }
        None => {
            let names: Vec<&str> = site
                .members
                .iter()
                .map(|member| member.name.as_str())
                .collect();
            found.push((
                format!("The member {to:?} does not exist"),
                format!("The members are: {}.", names.join(", ")),
            ));
        }
    }
    entries(plan, site, &mut found);
    volumes(plan, site, &mut found);
    if plan.method.stops() && !plan.request.allow_stop {
        let attribute = if matches!(unit, Unit::App(_)) {
            "placement.allow_stop"
        } else {
            "allow_stop"
        };
        found.push((
            format!("The move would stop {unit} briefly"),
            format!("To allow that, set `{attribute} = true`, or pass --allow-stop to `homelabctl move`."),
        ));
    }
    found.dedup();
    found
        .into_iter()
        .map(|(summary, detail)| plan.refusal(summary, detail))
        .collect()
}

/// Summaries and details of issues.
type Found = Vec<(String, String)>;

fn members(plan: &Plan, site: &Site, target: &Member, found: &mut Found) {
    let to = &target.name;
    if target.status != MemberStatus::Online {
        let state = match target.status {
            MemberStatus::Evacuated => "evacuated",
            _ => "not online",
        };
        found.push((
            format!("Member {to} is {state}"),
            "Bring the member back or restore it, or choose another member.".to_owned(),
        ));
    }
    let of_volumes = plan.volumes.iter().map(|(_, volume)| &volume.member);
    let sources: BTreeSet<&String> = plan
        .workloads
        .iter()
        .flat_map(|one| &one.member)
        .chain(of_volumes)
        .collect();
    for source in site
        .members
        .iter()
        .filter(|member| sources.contains(&member.name))
    {
        let from = &source.name;
        let is_silent = plan
            .workloads
            .iter()
            .any(|one| one.member.as_ref() == Some(from) && !one.status.is_reachable());
        if source.status == MemberStatus::Offline || is_silent {
            found.push((format!("Member {from} doesn't answer"), format!("A move needs both members. `homelabctl what-if {from}` shows what happens without one.")));
        }
        if !supports_architecture(&target.architecture, &source.architecture) {
            found.push((
                format!(
                    "Member {to} has the architecture {}, and {from} has {}",
                    target.architecture, source.architecture
                ),
                "The image may not run there. Choose a member with the same architecture."
                    .to_owned(),
            ));
        }
    }
}

fn app(
    plan: &Plan,
    site: &Site,
    (spec, observation): (&AppSpec, &Observation),
    target: &Member,
    found: &mut Found,
) {
    let (name, to) = (&spec.name, &target.name);
    let mut refuse = |summary: String, detail: &str| found.push((summary, detail.to_owned()));
    if spec.replicas == Replicas::PerNode {
        refuse(
            format!("App {name} runs on every member"),
            "A per-node app can't move.",
        );
    }
    if let (Unit::App(_), Some(stack)) = (&plan.request.unit, &spec.stack) {
        refuse(
            format!("App {name} belongs to stack {stack}"),
            &format!("Move the whole stack: `homelabctl move --stack {stack} {to} --allow-stop`."),
        );
    }
    if plan.request.replica.is_some()
        && spec.member().is_some()
        && spec.replicas != Replicas::Count(1)
    {
        refuse(
            format!("App {name} has all its replicas on one member"),
            "Move all replicas, or remove `placement.member`.",
        );
    }
    if let Some(group) = spec
        .group()
        .filter(|group| !target.groups.iter().any(|one| one == group))
    {
        refuse(
            format!("Member {to} is not in the cluster group {group}"),
            "Choose a member of that group, or change `placement.group`.",
        );
    }
    if let Some(device) = observation.lacking.get(to) {
        refuse(
            format!("Member {to} doesn't have the device {device} of app {name}"),
            "Choose another member.",
        );
    } else if observation.without_qemu.contains(to) {
        refuse(
            format!("Member {to} can't run virtual machines"),
            domain_workloads::hardware::qemu::ADVICE,
        );
    } else if observation.forbidden.contains(to) {
        refuse(
            format!("The project may not use member {to}"),
            "The member is in none of the project's `restricted.cluster.groups`.",
        );
    }
    let has_own_there = observation
        .workloads
        .iter()
        .any(|one| one.member.as_ref() == Some(to));
    if !has_own_there && occupied_members(spec, &site.facts, observation).contains(to) {
        refuse(
            format!("Another instance on {to} uses a host port or an address of app {name}"),
            "Choose another member.",
        );
    }
    for tie in ties(spec) {
        refuse(
            format!("App {name} uses {tie} of its member"),
            "A move copies only volumes. Set `same_everywhere = true` on a folder that all members share, and list a device that other members have in `workload.devices_everywhere`.",
        );
    }
    if plan.method != Method::Live {
        let own = plan
            .workloads
            .iter()
            .filter(|one| observation.workload(&one.name).is_some());
        found.extend(protected(site, own));
    }
}

/// Returns an issue for each of `workloads` that Incus would refuse to delete.
pub(super) fn protected<'a>(site: &Site, workloads: impl Iterator<Item = &'a Workload>) -> Found {
    let is_protected = |one: &&Workload| {
        site.apps
            .iter()
            .any(|(_, observation)| observation.protected.contains(&one.name))
    };
    let issue = |one: &Workload| {
        (
            format!("Workload {} is protected against deletion", one.name),
            "A new workload replaces it. Unset `security.protection.delete`.".to_owned(),
        )
    };
    workloads.filter(is_protected).map(issue).collect()
}

/// Returns an issue for each instance outside the unit that uses `volume`. Incus can't rename a volume that is in use.
pub(super) fn other_users(site: &Site, volume: &StoredVolume) -> Found {
    let is_own = |name: &&String| {
        // Don't report the instances of running jobs. The check for conflicting operations handles those.
        let mut runs = site.fleet.current_runs();
        let mut observed = site.apps.iter().chain(&site.jobs);
        observed.any(|(_, observation)| observation.workload(name).is_some())
            || runs.any(|(_, run)| run.instance == **name)
    };
    let issue = |user| {
        (
            format!("Instance {user} uses volume {} too", volume.name),
            "Detach the volume from that instance.".to_owned(),
        )
    };
    volume
        .users
        .iter()
        .filter(|user| !is_own(user))
        .map(issue)
        .collect()
}

fn entries(plan: &Plan, site: &Site, found: &mut Found) {
    for (app, _) in site.apps.iter().filter(|_| site.next.is_none()) {
        found.extend(
            why_not_applied(app, site).map(|why| (format!("App {app} can't move now"), why)),
        );
    }
    let unit = &plan.request.unit;
    let members = plan
        .workloads
        .iter()
        .flat_map(|one| &one.member)
        .chain([&plan.request.to]);
    let targets = Vec::from_iter(
        members
            .map(|name| Target::Member(name))
            .chain([Target::Unit(unit)]),
    );
    // Skip this check for a move that is part of an apply's rollout, because the apply's own rules cover it.
    if site.next.is_none()
        && let Err(why) = operation::check(&site.fleet, Kind::Move, &targets, site.now)
            .and(site.fleet.check_can_start(unit))
    {
        found.push((
            format!("The {unit} can't move now"),
            format!("The reason: {why}."),
        ));
    }
    let is_known = match &plan.request.unit {
        Unit::App(_) => !site.apps.is_empty(),
        unit => site.stack(unit).is_some(),
    };
    if !is_known {
        found.push((
            format!("The fleet has no {}", plan.request.unit),
            "`homelabctl status` lists the apps.".to_owned(),
        ));
    }
}

fn volumes(plan: &Plan, site: &Site, found: &mut Found) {
    for (_, volume) in &plan.volumes {
        let StoredVolume {
            pool, name, member, ..
        } = volume;
        if let Some(twin) = site
            .volumes
            .iter()
            .chain(
                site.superseded
                    .iter()
                    .filter(|one| one.member == plan.request.to),
            )
            .find(|one| one.pool == *pool && one.name == *name && one.member != *member)
        {
            found.push((format!("Members {} and {} both have a volume {name}", member.min(&twin.member), member.max(&twin.member)),
                format!("Rename the one that isn't in use: `incus storage volume rename {pool} {name} NEW-NAME --target MEMBER`."),
            ));
        }
        found.extend(other_users(site, volume));
    }
}

pub fn check_space(plan: &Plan, space: &PoolSpace) -> Option<Issue> {
    let needed = space
        .data
        .saturating_mul(if is_copy_on_write(&space.driver) {
            1
        } else {
            FULL_COPIES
        });
    (needed > space.free).then(|| {
        let PoolSpace { pool, driver, free, .. } = space;
        plan.refusal(
            format!("The pool {pool} on {} has too little space", plan.request.to),
            format!("On a {driver} pool the move needs {} MiB, and {} MiB are free. Free some space, or choose another member.", needed >> 20, free >> 20),
        )
    })
}
