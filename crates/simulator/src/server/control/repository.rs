//! Lets a test read and change restic's repository.

use std::time::Duration;

use super::super::StoredBackup;
use super::Control;

const FLEET_TAG: &str = "fleet:";

impl Control {
    /// Returns the backups, oldest first.
    pub fn backups(&self) -> Vec<StoredBackup> {
        self.0.state().repository.backups.clone()
    }

    /// Returns how often `restic prune` has run.
    pub fn prunes(&self) -> usize {
        self.0.state().repository.prunes
    }

    pub fn make_repository_append_only(&self) {
        self.0.state().repository.is_append_only = true;
    }

    pub fn set_repository_reachable(&self, is_reachable: bool) {
        self.0.state().repository.is_unreachable = !is_reachable;
    }

    /// Leaves the lock of a prune that was killed long ago.
    pub fn leave_stale_lock(&self) {
        self.0.state().repository.has_stale_lock = true;
    }

    /// Stores a backup again, as if another fleet had made it this much `earlier`. Returns its id.
    pub fn add_foreign_backup(&self, mut backup: StoredBackup, earlier: Duration) -> String {
        backup.time -= earlier;
        backup.tags.retain(|tag| !tag.starts_with(FLEET_TAG));
        backup.tags.push(format!("{FLEET_TAG}other"));
        self.0.state().repository.add(backup)
    }

    /// Removes the name of the fleet from all backups, as if release 0.2 had made them.
    pub fn untag_backups(&self) {
        for backup in &mut self.0.state().repository.backups {
            backup.tags.retain(|tag| !tag.starts_with(FLEET_TAG));
        }
    }

    /// Deletes the repository, while its server still answers.
    pub fn lose_repository(&self) {
        let repository = &mut self.0.state().repository;
        repository.exists = false;
        repository.backups.clear();
    }
}
