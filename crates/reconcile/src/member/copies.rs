//! Reads the standby copies and the retired volumes of a member that leaves the cluster. `domain_protection::disposal`
//! decides which of them may be deleted.

use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_OF, Role, StoredVolume};
use domain_machines::member::observation::{Member, StandbyCopy};
use domain_protection::disposal::is_spare;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::protection::rescue::with_inventory;

/// Sets `member.copies`, and sets `member.receives` to the unit that is being copied to the member now, if any.
pub(super) async fn observe(cluster: &Cluster, member: &mut Member) -> Result<(), Error> {
    with_inventory(cluster, |inventory| {
        let fleet = inventory.fleet;
        let copy = |volume: &StoredVolume| {
            (Role::Standby.set_of(volume)).or(Role::Retired.set_of(volume))?;
            let unit = Unit::parse(volume.config.get(DATA_OF)?)?;
            Some(StandbyCopy {
                is_spare: is_spare(inventory, &unit, volume),
                volume: volume.clone(),
                unit,
            })
        };
        let volumes = inventory.volumes.iter();
        let here = volumes.filter(|one| one.member == member.name);
        member.copies = here.filter_map(copy).collect();
        let is_running = |unit: &&Unit| {
            let round = fleet.running_round(unit);
            round.is_some_and(|set| set.to == member.name)
        };
        member.receives = fleet.data.keys().find(is_running).cloned();
    })
    .await
}
