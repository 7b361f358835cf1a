//! Chooses the cluster member that runs a stack. The stack stays on that member until it is moved.

use std::collections::BTreeSet;

use domain_fleet::observation::{MemberStatus, Observation};
use domain_fleet::store::Fleet;
use domain_fleet::unit::UnitsByMember;
use domain_spec::stack::StackSpec;
use domain_spec::value::issue::{Issue, attribute};

use crate::rollout::placement::load;
use crate::stack::observed::{Located, ObservedStack};

/// Chooses the member that runs the stack; `None` on a standalone server. `cluster` gives each member's load, and the
/// members that the project may not use. `cluster.workloads` are those of the app with the same name as the stack.
/// `expected` has the apps and stacks that may have no instance yet.
///
/// # Errors
/// If the declared member doesn't exist, if the stack's data is on several members, or if no member takes workloads.
pub fn choose_member(
    declared: &StackSpec,
    observed: &ObservedStack,
    fleet: &Fleet,
    cluster: &Observation,
    expected: &UnitsByMember,
) -> Result<Option<String>, Issue> {
    if let Some(member) = &declared.member {
        check_declared(member, observed, cluster)?;
    }
    if observed.members.is_empty() {
        return Ok(None);
    }
    let published = fleet
        .stack(&declared.name)
        .and_then(|entry| entry.spec.as_ref());
    let kept = published.and_then(|spec| spec.member.clone());
    let kept = kept.filter(|member| observed.has_member(Some(member)));
    if let Some(member) = declared.member.clone().or(kept) {
        return Ok(Some(member));
    }
    let located = volumes(observed).chain(observed.workloads.iter().cloned());
    let homes: BTreeSet<String> = located.filter_map(|one| one.member).collect();
    match Vec::from_iter(homes).as_slice() {
        [] => home_of_namesake(&declared.name, fleet, cluster)
            .map_or_else(|| least_busy(cluster, expected), Ok)
            .map(Some),
        [home] => Ok(Some(home.clone())),
        homes => Err(refusal(
            format!("Stack {} has data on several members", declared.name),
            format!(
                "The stack has volumes or workloads on the members {}. The provider can't tell which member has the \
                 current data. Set `member`.",
                homes.join(" and ")
            ),
        )),
    }
}

/// Returns the member with the data of the app that has the stack's name, so that this app can join the stack.
fn home_of_namesake(name: &str, fleet: &Fleet, observation: &Observation) -> Option<String> {
    let spec = fleet.apps.get(name)?.last_good()?;
    let workloads = observation.workloads.iter();
    let newest = workloads.max_by_key(|one| (one.status.is_reachable(), one.generation))?;
    let may_join = spec.stack.is_none() && spec.has_data();
    newest.member.clone().filter(|_| may_join)
}

/// Returns an issue if moving to the declared member would leave volumes or workloads behind.
pub fn check_move(
    declared: &StackSpec,
    published: Option<&StackSpec>,
    observed: &ObservedStack,
) -> Option<Issue> {
    let member = declared.member.as_ref()?;
    let before = published.and_then(|spec| spec.member.as_ref());
    if observed.members.is_empty() || before == Some(member) {
        return None;
    }
    // A replicated volume has no member. Treat it as being on the stack's current member, unless that member is gone.
    let before = before.filter(|before| observed.has_member(Some(before)));
    let elsewhere = |all: Vec<Located>| -> Vec<String> {
        let is_here = |name: &str| {
            all.iter()
                .any(|one| one.name == name && one.member.as_ref() == Some(member))
        };
        let left = all.iter().filter(|one| !is_here(&one.name));
        left.filter_map(|one| {
            Some(format!(
                "{} on {}",
                one.name,
                one.member.as_ref().or(before)?
            ))
        })
        .collect()
    };
    let name = &declared.name;
    let volumes = elsewhere(volumes(observed).collect());
    let workloads = elsewhere(observed.workloads.clone());
    if volumes.is_empty() && workloads.is_empty() {
        return None;
    }
    if let Err(issue) = check_exists(member, observed) {
        return Some(issue);
    }
    if !volumes.is_empty() {
        return Some(refusal(
            format!("Stack {name} has volumes, so it can't move to {member}"),
            format!(
                "These volumes would stay behind: {}. To move them, set `allow_stop = true` in an existing stack. Otherwise set \
                 `member` to the member that has them, or leave `member` out.",
                volumes.join(", ")
            ),
        ));
    }
    Some(refusal(
        format!("Stack {name} has workloads, so it can't move to {member}"),
        format!(
            "These workloads would stay behind: {}. To move them with a brief stop, set `allow_stop = true`.",
            workloads.join(", ")
        ),
    ))
}

/// Returns the volumes of the stack and of its apps.
fn volumes(observed: &ObservedStack) -> impl Iterator<Item = Located> {
    let shared = observed.volumes.iter().map(|one| Located {
        name: one.name.clone(),
        member: one.member.clone(),
    });
    shared.chain(observed.app_volumes.iter().cloned())
}

fn check_exists(member: &str, observed: &ObservedStack) -> Result<(), Issue> {
    let members = observed.members.iter().map(|one| one.name.as_str());
    let names: Vec<&str> = members.chain(observed.standalone.as_deref()).collect();
    if !names.contains(&member) {
        let seen = match &observed.standalone {
            Some(server) => format!("The server {server} is not in a cluster. Leave `member` out."),
            None => format!("The members are {}. Choose one of them.", names.join(", ")),
        };
        return Err(refusal(format!("The member {member} does not exist"), seen));
    }
    Ok(())
}

fn check_declared(
    member: &str,
    observed: &ObservedStack,
    cluster: &Observation,
) -> Result<(), Issue> {
    check_exists(member, observed)?;
    if cluster.forbidden.contains(member) {
        return Err(refusal(
            format!("The project may not use the member {member}"),
            "The member is in none of the project's `restricted.cluster.groups`. Choose another member.",
        ));
    }
    Ok(())
}

fn least_busy(cluster: &Observation, expected: &UnitsByMember) -> Result<String, Issue> {
    let open = cluster.members.iter().filter(|member| {
        member.status == MemberStatus::Online
            && member.schedulable
            && !cluster.forbidden.contains(&member.name)
    });
    let names = open.map(|member| &member.name);
    let best = names.min_by_key(|name| (load(cluster, expected, name), *name));
    best.cloned().ok_or_else(|| {
        refusal(
            "No member can take the stack",
            "No member is online and open for new instances. `incus cluster list` shows the members. Bring a \
             member back online, or set `member`.",
        )
    })
}

fn refusal(summary: impl Into<String>, detail: impl Into<String>) -> Issue {
    Issue::new(attribute("member"), summary, detail)
}
