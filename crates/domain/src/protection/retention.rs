//! Decides which backups stay, and when none is deleted.

use super::Backup;
use crate::moves::{Site, Unit};
use crate::volume_copy::{DATA_OF, Role, StoredVolume};

/// With this many backups a pause ends, because their list must fit into the agent's memory.
const MAX_BACKUPS_IN_PAUSE: usize = 5000;

/// Returns the options of `restic forget` that choose the backups to keep.
pub(super) fn options(backup: &Backup) -> impl Iterator<Item = String> {
    // A rule such as `daily` keeps only the last backup of a day, so each one would displace the one before.
    let has_periods = backup.keep.keys().any(|rule| rule != "last");
    let declared = backup
        .keep
        .iter()
        .map(|(rule, count)| format!("--keep-{rule}={count}"));
    declared.chain(has_periods.then(|| "--keep-within=48h".to_owned()))
}

/// Whether the unit keeps all its `stored` backups for now. A rescue volume shows that a restore or a failover has
/// brought older data back, and that the user may still need another backup.
pub fn is_paused(site: &Site, unit: &Unit, stored: usize) -> bool {
    let is_rescue = |volume: &StoredVolume| {
        Role::Rescue.set_of(volume).is_some() && volume.config.get(DATA_OF) == Some(&unit.key())
    };
    stored < MAX_BACKUPS_IN_PAUSE && site.volumes.iter().any(is_rescue)
}
