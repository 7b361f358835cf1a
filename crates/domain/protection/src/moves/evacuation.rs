//! Decides whether a unit (an app or a stack) with local data moves when its member is evacuated, and to which member.

use domain_fleet::observation::{ListedInstance, Member, Observation};
use domain_fleet::root_disk;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;
use domain_workloads::rollout::relocation::ties;

use super::Request;
use crate::report::last_copy;

/// What an evacuation does with a unit that has local data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    /// The unit has `allow_stop`. The evacuation fails if it can't move.
    Required,
    /// `failover = "auto"` already allows a stop. The unit stays if no member can take it.
    IfPossible,
    Stays,
}

impl Departure {
    /// `seen` returns the observation of an app.
    pub fn of<'a>(
        fleet: &Fleet,
        unit: &Unit,
        seen: impl Fn(&str) -> Option<&'a Observation>,
    ) -> Self {
        // A move discards the data on a root disk, unlike a stop. So a unit with such data moves only with
        // `allow_stop`.
        let is_free = |spec: &AppSpec| {
            ties(spec).is_empty()
                && seen(&spec.name)
                    .is_none_or(|seen| root_disk::holders(spec, seen).next().is_none())
        };
        if unit.allows_stop(fleet) {
            Self::Required
        } else if fleet.has_auto_failover(unit) && fleet.specs_of(unit).all(is_free) {
            Self::IfPossible
        } else {
            Self::Stays
        }
    }
}

/// Returns the possible moves of `unit` off `member`, best first: to its standby, then to the other members from the
/// least busy one. The caller takes the first move without issues.
pub fn evacuation_requests(
    fleet: &Fleet,
    unit: &Unit,
    member: &str,
    members: &[Member],
    instances: &[ListedInstance],
) -> Vec<Request> {
    let load = |name: &String| {
        instances
            .iter()
            .filter(|one| one.member.as_ref() == Some(name))
            .count()
    };
    let mut others = Vec::from_iter(members.iter().filter(|one| one.name != member));
    let standby = last_copy(fleet, unit).map(|copy| &copy.member);
    others.sort_by_cached_key(|one| {
        (
            standby != Some(&one.name),
            !one.schedulable,
            load(&one.name),
        )
    });
    let request = |other: &Member| Request {
        unit: unit.clone(),
        to: other.name.clone(),
        from: Some(member.to_owned()),
        replica: None,
        allow_stop: true,
        reason: format!("member {member} is being evacuated"),
    };
    others.into_iter().map(request).collect()
}
