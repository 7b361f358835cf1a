//! Validates the `standby` of a unit (an app, or a stack with its apps). The standby is the member that gets scheduled
//! copies of the unit's data. The checks refuse a short `standby.every` or an automatic failover if the cluster or the
//! apps can't support it.
//!
//! A stack and its apps are separate resources. Each is checked against the other, so the one that is applied later is
//! refused.

mod lease;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use domain_fleet::facts::Facts;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::is_copy_on_write;
use domain_spec::app::AppSpec;
use domain_spec::protection::declared::{MIN_INTERVAL, at};
use domain_spec::protection::{Protection, Standby};
use domain_spec::stack::StackSpec;
use domain_spec::value::issue::{Issue, attribute};
use domain_workloads::unpack::declared_root_pool;

pub use lease::check_declared;

/// The minimum cluster size for an automatic failover. A majority must remain when one member fails.
const MIN_MEMBERS: usize = 3;

/// Checks that the members and the agents support an automatic failover. Runs only when `protection` turns it on, so a
/// later removal of a member doesn't block applies.
pub fn check_fleet(
    unit: &Unit,
    protection: &Protection,
    members: &BTreeSet<String>,
    fleet: &Fleet,
) -> Vec<Issue> {
    if !protection.has_auto_failover() || fleet.has_auto_failover(unit) {
        return Vec::new();
    }
    let declared = fleet
        .members
        .iter()
        .filter(|(_, entry)| entry.deleted.is_none());
    let count = BTreeSet::from_iter(declared.map(|(name, _)| name).chain(members)).len();
    let mut issues = Vec::new();
    if count < MIN_MEMBERS {
        issues.push(Issue::new(
            at("standby", "failover"),
            format!("The automatic failover of {unit} needs three members"),
            format!(
                "A majority of the members must agree that one has failed, and the cluster has {}. Add members first, or \
                 remove `standby.failover`.",
                count.max(1)
            ),
        ));
    }
    let agent = fleet.agent().and_then(|(_, record)| record.spec());
    if let Some(agent) = agent.filter(|agent| agent.primary.is_some()) {
        issues.push(Issue::new(
            at("standby", "failover"),
            format!("The automatic failover of {unit} needs agents without `primary`"),
            format!(
                "No agent would act if the primary's member failed. Remove `primary` from app {} and apply. Then set \
                 `standby.failover`.",
                agent.name
            ),
        ));
    }
    issues
}

/// Checks an app against its own standby, or against that of its `stack`. `others` are the stack's other apps.
pub fn check_app(
    spec: &AppSpec,
    stack: Option<&StackSpec>,
    others: &[&AppSpec],
    facts: &Facts,
) -> Vec<Issue> {
    let protection = stack.map_or(&spec.protection, |stack| &stack.protection);
    let Some(standby) = &protection.standby else {
        return Vec::new();
    };
    let unit = Unit::of(spec);
    let mut issues = Vec::new();
    if spec.has_data() {
        let apps = [others, &[spec]].concat();
        let path = stack.map_or_else(|| at("standby", "every"), |_| attribute("volumes"));
        issues.extend(
            check_interval(&unit, standby, &pools(stack, &apps, facts), facts)
                .map(|issue| Issue { path, ..issue }),
        );
    }
    if protection.has_auto_failover() {
        if stack.is_none() {
            issues.extend(lease::check_project(&unit, facts));
        }
        issues.extend(
            lease::check_app(spec, facts)
                .into_iter()
                .map(|issue| Issue {
                    detail: format!(
                        "{} Otherwise remove `standby.failover` from {unit}.",
                        issue.detail
                    ),
                    ..issue
                }),
        );
    }
    issues
}

/// Like [`check_app`], against the stack and its apps as they are stored in `fleet`. Also checks `primary` of the agent
/// app.
pub fn check_app_in_fleet(spec: &AppSpec, fleet: &Fleet, facts: &Facts) -> Vec<Issue> {
    let stack = spec
        .stack
        .as_ref()
        .and_then(|name| fleet.stack(name)?.spec.as_ref());
    let mut others = stack.map_or_else(Vec::new, |stack| published_apps(&stack.name, fleet));
    others.retain(|other| other.name != spec.name);
    let mut issues = check_app(spec, stack, &others, facts);
    issues.extend(check_primary(spec, fleet));
    issues
}

/// Checks a stack against its published apps.
pub fn check_stack(stack: &StackSpec, fleet: &Fleet, facts: &Facts) -> Vec<Issue> {
    let Some(standby) = &stack.protection.standby else {
        return Vec::new();
    };
    let (unit, apps) = (
        Unit::Stack(stack.name.clone()),
        published_apps(&stack.name, fleet),
    );
    let pools = pools(Some(stack), &apps, facts);
    let mut issues = Vec::from_iter(check_interval(&unit, standby, &pools, facts));
    // Check only when the automatic failover is being turned on. OpenTofu applies a stack before its apps, so a refusal
    // at other times would block the apply that corrects an app.
    if stack.protection.has_auto_failover() && !fleet.has_auto_failover(&unit) {
        issues.extend(lease::check_project(&unit, facts));
        let containers = apps.iter().copied().chain(fleet.jobs_of(&stack.name));
        let of_apps = containers.flat_map(|app| lease::check_app(app, facts));
        issues.extend(of_apps.map(|issue| {
            let detail = format!(
                "{} Apply that first, and then set `standby.failover`.",
                issue.detail
            );
            Issue::new(at("standby", "failover"), issue.summary, detail)
        }));
    }
    issues
}

/// Refuses `primary` on the agent app while any unit has an automatic failover.
pub fn check_primary(spec: &AppSpec, fleet: &Fleet) -> Option<Issue> {
    spec.primary.as_ref()?;
    let mut units = fleet.protected_units().into_iter();
    let unit = units.find(|unit| fleet.has_auto_failover(unit))?;
    Some(Issue::new(
        attribute("primary"),
        format!("The automatic failover of {unit} needs agents without `primary`"),
        format!(
            "No agent would act if the primary's member failed. Remove `primary`, or first remove `standby.failover` from \
             {unit} and apply."
        ),
    ))
}

/// Returns the specs of a stack's apps, except those that are destroyed or are leaving the stack.
pub fn published_apps<'a>(stack: &'a str, fleet: &'a Fleet) -> Vec<&'a AppSpec> {
    let present = fleet
        .apps_of(stack)
        .filter(|(_, record)| !record.is_destroyed());
    present
        .filter_map(|(_, record)| record.spec())
        .filter(|spec| spec.stack.as_deref() == Some(stack))
        .collect()
}

/// Returns the pool of each volume.
fn pools(stack: Option<&StackSpec>, apps: &[&AppSpec], facts: &Facts) -> Vec<String> {
    let shared = stack.into_iter().flat_map(|stack| stack.volumes.values());
    let own = apps.iter().flat_map(|app| app.volumes.values());
    let kept = apps.iter().filter(|app| app.keeps_root_disk());
    shared
        .map(|volume| volume.pool.clone())
        .chain(own.map(|volume| volume.pool.clone()))
        .chain(kept.map(|app| declared_root_pool(app, facts)))
        .map(|pool| pool.unwrap_or_else(|| facts.storage_pool.clone()))
        .collect()
}

/// Refuses an interval below a minute if the workloads have to be frozen for each copy.
fn check_interval(
    unit: &Unit,
    standby: &Standby,
    pools: &[String],
    facts: &Facts,
) -> Option<Issue> {
    let reason = match pools {
        _ if standby.every() >= MIN_INTERVAL => return None,
        [] => return None,
        [pool] => {
            let driver = &facts.pools.get(pool)?.driver;
            (!is_copy_on_write(driver))
                .then(|| format!("its pool {pool} has the driver {driver}"))?
        }
        _ => format!("it has {} volumes", pools.len()),
    };
    Some(Issue::new(
        at("standby", "every"),
        format!("The standby of {unit} needs an interval of at least a minute"),
        format!(
            "Each copy pauses {unit}, because {reason}. Set `standby.every = \"1m\"`, or keep the data in one volume on btrfs \
             or ZFS."
        ),
    ))
}

/// Returns the warning about the costs of an automatic failover, for a plan that turns it on.
pub fn price(unit: &Unit) -> Issue {
    Issue::new(
        at("standby", "failover"),
        format!("With an automatic failover, {unit} needs the agents to stay reachable"),
        "Its member cuts off its network after 15 s without the member's agent, or without most of the other agents, as when \
         the switch reboots. The network returns with them. If most members fail at once, it stays cut off until they \
         return or you run `homelabctl release-leases MEMBER`.\n\n\
         A failover loses the writes since the last copy, at most `max_loss`.\n\n\
         This change restarts no app. But if it is the fleet's first `failover = \"auto\"`, each agent restarts once after \
         the apply. New clients then can't reach a `service.address` for some seconds.",
    )
}

/// Warns about an automatic failover in a fleet without agents. A plan can't know whether it will create them.
pub fn missing_agent(unit: &Unit, fleet: &Fleet) -> Option<Issue> {
    fleet.agent().is_none().then(|| {
        Issue::new(
            at("standby", "failover"),
            format!("The automatic failover of {unit} needs the agents"),
            "The fleet has no agents yet, so nothing copies the data or fails over. Declare a `homelab_app` with \
             `type = \"agent\"`, unless this plan creates one.",
        )
    })
}
