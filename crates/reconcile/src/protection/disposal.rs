//! Deletes or keeps the copies of a unit's data, as `domain_protection::disposal` decides.

use domain_fleet::moves::MoveRecord;
use domain_fleet::site::Site;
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

/// Records the copy of a move as a rescue point, if its original is lost. Returns whether it is.
pub(crate) async fn keep_orphaned_copy(
    context: &Context,
    moving: &MoveRecord,
    site: &Site,
) -> Result<bool, Error> {
    let Some(point) = moving.orphaned_copy(site) else {
        return Ok(false);
    };
    Box::pin(record::update(context, &moving.unit, |record| {
        record.add_rescue(&point)
    }))
    .await?;
    Ok(true)
}
