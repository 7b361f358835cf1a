//! Reads the notes about backups, restore tests and failed upgrades.

use domain_fleet::data::backup::BackupSecrets;
use domain_fleet::store::Fleet;
use domain_fleet::store::failed_upgrades::FailedUpgrades;
use domain_fleet::store::repository::{IDENTITY_KEY, IDENTITY_PROFILE, RepositoryRecord};
use domain_fleet::store::restore_test::TestRecord;
use domain_fleet::store::scratch::Scratch;
use domain_fleet::store::upload::Upload;
use domain_spec::app::secret::Secrets;

use super::{Keys, SECRET, read};

/// Does nothing for any other profile.
pub(super) fn add_note(fleet: &mut Fleet, name: &str, config: &Keys) {
    if name == IDENTITY_PROFILE {
        fleet.id = read(config, IDENTITY_KEY);
    } else if let Some(unit) = RepositoryRecord::unit_of(name) {
        fleet
            .repositories
            .extend(read(config, RepositoryRecord::KEY).map(|record| (unit, record)));
    } else if let Some(unit) = Upload::unit_of(name) {
        fleet
            .uploads
            .extend(read(config, Upload::KEY).map(|upload| (unit, upload)));
    } else if let Some(unit) = BackupSecrets::unit_of(name) {
        let values = config
            .get(SECRET)
            .and_then(|text| Secrets::from_stored(text));
        let secrets = read(config, BackupSecrets::VERSION_KEY).zip(values);
        fleet
            .backup_secrets
            .extend(secrets.map(|(version, values)| (unit, BackupSecrets { version, values })));
    } else if let Some(unit) = TestRecord::unit_of(name) {
        fleet
            .restore_tests
            .extend(read(config, TestRecord::KEY).map(|record| (unit, record)));
    } else if let Some(id) = Scratch::id_of(name) {
        fleet
            .scratch
            .extend(read(config, Scratch::KEY).map(|record| (id.to_owned(), record)));
    } else if let Some(app) = FailedUpgrades::app_of(name) {
        fleet
            .failed_upgrades
            .extend(read(config, FailedUpgrades::KEY).map(|record| (app.to_owned(), record)));
    }
}
