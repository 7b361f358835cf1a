//! Deletes or keeps the copies of a unit's data, as `domain_protection::disposal` decides.

use domain_fleet::data::point::Point;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_protection::disposal::Disposal;

use super::record;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::volume_copy;

pub(crate) async fn execute(
    fence: &Fence<'_>,
    volume: &StoredVolume,
    disposal: &Disposal,
) -> Result<(), Error> {
    match disposal {
        Disposal::Keep => Ok(()),
        Disposal::Rescue(rename) => volume_copy::rename(fence, rename).await,
        Disposal::Delete => volume_copy::delete(fence, volume).await,
    }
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
