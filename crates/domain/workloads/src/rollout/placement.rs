//! Chooses the member for a new workload. We don't leave this to Incus's scheduler, which was seen to pick dead members
//! and to put parallel creates on the same member.

use domain_fleet::observation::{MemberStatus, Observation, Workload};
use domain_fleet::unit::UnitsByMember;
use domain_spec::app::place::Place;
use domain_spec::app::{Placement, VolumeClass};
use domain_spec::image::supports_architecture;

use super::Inputs;

/// Returns the member for the next workload, or `None` if Incus is not clustered. Prefers the member on which this
/// workload has failed least often, then the one with the fewest workloads of this app, then the best failure domain,
/// then the member with the lowest [`load`].
///
/// A per-node workload runs on its machine, even if Incus's scheduler excludes that member.
pub fn choose(inputs: &Inputs<'_>, place: &Place) -> Result<Option<String>, NoMember> {
    choose_within(inputs, place, inputs.spec.placement.as_ref())
}

/// Like [`choose`], but with `placement` instead of the app's own.
pub(crate) fn choose_within(
    inputs: &Inputs<'_>,
    place: &Place,
    placement: Option<&Placement>,
) -> Result<Option<String>, NoMember> {
    let observation = inputs.observation;
    if observation.members.is_empty() {
        return Ok(None);
    }
    if let Some(machine) = place.machine() {
        return Ok(Some(machine.to_owned()));
    }
    if let Some(member) = placement.and_then(|placement| placement.member.as_ref()) {
        let is_free = inputs.is_open(member)
            && is_eligible(observation, member, placement)
            && !observation.occupied.contains(member);
        let closed = || NoMember::Declared {
            member: member.clone(),
        };
        return is_free.then(|| Some(member.clone())).ok_or_else(closed);
    }
    let group = placement.and_then(|placement| placement.group.as_ref());
    observation
        .members
        .iter()
        .filter(|member| inputs.is_open(&member.name))
        .filter(|member| {
            let of_group = group.is_some() && observation.group_only.contains(&member.name);
            member.schedulable || of_group
        })
        .filter(|member| group.is_none_or(|group| member.groups.contains(group)))
        .filter(|member| !observation.occupied.contains(&member.name))
        .filter(|member| !observation.forbidden.contains(&member.name))
        .filter(|member| {
            let needed = observation.architecture.as_ref();
            needed.is_none_or(|needed| supports_architecture(&member.architecture, needed))
        })
        .min_by_key(|member| {
            let failures =
                inputs
                    .rollout_record
                    .failed_creates(place, &inputs.spec_hash, &member.name);
            (
                failures,
                count_on(observation, &member.name),
                domain_rank(observation, &member.name),
                load(observation, &inputs.memory.reserved.units, &member.name),
                member.name.clone(),
            )
        })
        .map(|member| Some(member.name.clone()))
        .ok_or_else(|| NoMember::Unsuitable {
            group: group.cloned(),
            members: observation
                .members
                .iter()
                .map(|member| member.name.clone())
                .collect(),
            occupied: observation.occupied.iter().cloned().collect(),
        })
}

/// Returns a member's load, for placing both new stacks and new apps: first its number of units (stacks, and apps
/// outside of stacks), then its number of instances. `expected` has the units that may have no instance there yet.
///
/// Units are compared first, because a stack is placed before its number of apps is known.
pub fn load(observation: &Observation, expected: &UnitsByMember, member: &str) -> (usize, usize) {
    let none = std::collections::BTreeSet::new();
    let [listed, expected] =
        [&*observation.units, expected].map(|units| units.get(member).unwrap_or(&none));
    let instances = observation.load.get(member).copied().unwrap_or_default();
    (
        listed.len() + expected.difference(listed).count(),
        instances,
    )
}

/// Returns a sort key for the failure domain of `member`. Domains without an offline member sort first, then those with
/// the fewest workloads of this app.
fn domain_rank(observation: &Observation, member: &str) -> (bool, usize) {
    let domain = observation.failure_domains.get(member);
    let mut peers = observation
        .members
        .iter()
        .filter(|one| observation.failure_domains.get(&one.name) == domain);
    // Skip the count if no member has a domain, as in most clusters.
    let counted = peers
        .clone()
        .filter(|_| !observation.failure_domains.is_empty());
    let count = counted.map(|one| count_on(observation, &one.name)).sum();
    (peers.any(|one| one.status == MemberStatus::Offline), count)
}

/// Returns a member to which `workload` could move to spread its app: one with at least two fewer of the app's workloads.
pub fn emptier_member(inputs: &Inputs<'_>, workload: &Workload) -> Option<String> {
    let count = |member: &str| count_on(inputs.observation, member);
    let here = count(workload.member.as_ref()?);
    choose(inputs, &workload.place)
        .ok()?
        .filter(|other| count(other) + 2 <= here)
}

/// Counts the app's reachable workloads on a member.
pub fn count_on(observation: &Observation, member: &str) -> usize {
    let is_here =
        |one: &&Workload| one.member.as_deref() == Some(member) && one.status.is_reachable();
    observation.workloads.iter().filter(is_here).count()
}

/// Whether a member is online, is allowed by `placement` and by the Incus project, and can run the app's image.
pub fn is_eligible(observation: &Observation, member: &str, placement: Option<&Placement>) -> bool {
    let mut members = observation.members.iter();
    members.any(|one| {
        let is_placed = placement.is_none_or(|placement| one.is_in(placement));
        let is_allowed = !observation.forbidden.contains(member);
        let needed = observation.architecture.as_ref();
        let fits = needed.is_none_or(|needed| supports_architecture(&one.architecture, needed));
        one.name == member && one.status == MemberStatus::Online && is_placed && is_allowed && fits
    })
}

/// The reason why no member can take a workload.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoMember {
    /// No member meets all requirements.
    #[error(
        "no member can take a workload: none of {} is online and suitable. A suitable member accepts new instances and \
         supports the image's architecture{}{}",
        members.join(", "),
        group.as_ref().map(|group| format!(". The member must also be in the cluster group {group}")).unwrap_or_default(),
        occupied_clause(occupied)
    )]
    Unsuitable {
        /// The required cluster group.
        group: Option<String>,
        /// The members that were considered.
        members: Vec<String>,
        /// The members on which another instance uses a host port or an address that the workload needs.
        occupied: Vec<String>,
    },
    /// The app or its stack must run on `member`, but that member can't take the workload.
    #[error(
        "the app must run on member {member}, which can't take a workload. Check that the member is online, is in an \
         allowed cluster group and supports the image's architecture. Also check that no other instance there uses the \
         app's host ports or fixed addresses"
    )]
    Declared { member: String },
    /// The replica has a local volume on a member that is not online.
    #[error("a volume of {place} is on member {member}, which is not online")]
    Pinned { place: Place, member: String },
}

fn occupied_clause(occupied: &[String]) -> String {
    match occupied {
        [] => String::new(),
        names => format!(
            ". The workload can only start with the app's host ports and fixed addresses free (other instances use \
             them on {})",
            names.join(", ")
        ),
    }
}

/// Returns the member on which an exclusive workload can restart, or else why it must wait for its own member.
pub fn recovery_destination(inputs: &Inputs<'_>, workload: &Workload) -> Result<String, String> {
    let (spec, home) = (inputs.spec, workload.member.as_deref().unwrap_or_default());
    if spec.stack.is_some() {
        return Err(format!("its stack is on {home}"));
    }
    // Only an app with replicated volumes has its root disk on the shared pool.
    let is_shared = |volume: &domain_spec::app::Volume| volume.class == VolumeClass::Replicated;
    if spec.volumes.is_empty()
        || !spec.volumes.values().all(is_shared)
        || workload.place.machine().is_some()
    {
        return Err(format!("its disk is on {home}"));
    }
    if let Some(tie) = crate::rollout::relocation::ties(spec).first() {
        return Err(format!("it uses {tie} of {home}"));
    }
    // Ignore `placement.member`, because it may name the failed member.
    let placement = spec.group().map(Placement::in_group);
    let chosen = choose_within(inputs, &workload.place, placement.as_ref());
    chosen
        .ok()
        .flatten()
        .ok_or_else(|| "no other member can take it".to_owned())
}
