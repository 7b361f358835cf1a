//! Keeps, retires or deletes the copies of a unit's data, as `domain_protection::disposal` decides. A retired volume is
//! deleted later by the volume collector.

use domain_fleet::data::point::Point;
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_protection::collector;
use domain_protection::disposal::Disposal;
use domain_protection::retirement::{Retire, is_half_retired, of_destroyed};
use domain_spec::value::moment::Moment;

use super::record;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::protection::moves;
use crate::volume::configure;
use crate::volume::copies::{self, location};

pub(crate) async fn execute(
    fence: &Fence<'_>,
    volume: &StoredVolume,
    disposal: &Disposal,
) -> Result<(), Error> {
    match disposal {
        Disposal::Keep => Ok(()),
        Disposal::Rescue(rename) => copies::rename(fence, rename).await,
        Disposal::Retire(changes) => retire(fence, changes).await,
        #[expect(clippy::disallowed_methods, reason = "the copy has no data of its own")]
        Disposal::Delete => copies::delete(fence, volume).await,
    }
}

pub(crate) async fn retire(fence: &Fence<'_>, retire: &Retire) -> Result<(), Error> {
    if let Some((live, keys)) = &retire.successor {
        configure(fence, location(live), keys).await?;
    }
    copies::rename(fence, &retire.rename).await
}

/// Allows the retired predecessors of `deleted` to expire. Call this before deleting that volume for the user.
pub(crate) async fn release_predecessors(
    fence: &Fence<'_>,
    fleet: &Fleet,
    volumes: &[StoredVolume],
    deleted: &StoredVolume,
) -> Result<(), Error> {
    for (volume, keys) in collector::releases(fleet, volumes, deleted) {
        configure(fence, location(&volume), &keys).await?;
    }
    Ok(())
}

/// Retires the live volumes that `is_target` selects, for the destroy of `unit` that began at `destroyed_at`.
pub(crate) async fn retire_destroyed(
    fence: &Fence<'_>,
    unit: &Unit,
    destroyed_at: Moment,
    is_target: impl Fn(&StoredVolume) -> bool,
) -> Result<(), Error> {
    let site = moves::site_with(fence.cluster(), unit, moves::Further::Retired).await?;
    let is_due = |one: &&StoredVolume| is_target(one) || is_half_retired(one, destroyed_at);
    for volume in site.volumes.iter().filter(is_due) {
        if !volume.users.is_empty() {
            return Err(Error::refused(format!(
                "volume {} is in use by {}. Detach it there first",
                volume.name,
                volume.users.join(", ")
            )));
        }
        release_predecessors(fence, &site.fleet, &site.volumes, volume).await?;
        retire(fence, &of_destroyed(unit, volume, destroyed_at, site.now)).await?;
    }
    Ok(())
}

/// Records data of a move as a rescue point, so that a restore can use it.
pub(crate) async fn keep_as_rescue(
    context: &Context,
    unit: &Unit,
    point: &Point,
) -> Result<(), Error> {
    Box::pin(record::update(context, unit, |record| {
        record.add_rescue(point)
    }))
    .await
}
