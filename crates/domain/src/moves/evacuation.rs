//! Chooses where a unit goes when its member is evacuated.

use super::{Request, Unit};
use crate::app::observation::{ListedInstance, Member};

/// Returns the moves that take `unit` off `member`, to the least busy member first. The first one without issues wins.
pub fn evacuation_requests(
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
    others.sort_by_cached_key(|one| (!one.schedulable, load(&one.name)));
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
