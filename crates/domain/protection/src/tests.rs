//! Tests of the declarations, of the data id, and of restic's commands. The simulator tests the rest.

mod location;
mod retention;

use core::time::Duration;

use domain_fleet::data::backup::BackupState;
use domain_fleet::data::backup::stored::{ResticSnapshot, StoredBackup};
use domain_fleet::data::{Activity, DataRecord};
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{COUNTER, DATA_ID, StoredVolume};
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::image::Image;
use domain_spec::protection::Protection;
use domain_spec::protection::declared::{DeclaredBackup, DeclaredProtection, DeclaredStandby};
use domain_spec::value::given::Given;
use domain_spec::value::moment::Moment;

use super::backup::restic;

fn known(text: &str) -> Given<String> {
    Given::Known(text.to_owned())
}

fn db() -> Unit {
    Unit::App("db".to_owned())
}

fn with_backup(repository: &str) -> DeclaredProtection {
    DeclaredProtection {
        backup: Given::Known(DeclaredBackup {
            repository: known(repository),
            every: known("24h"),
            ..DeclaredBackup::default()
        }),
        secrets: Given::Known(["RESTIC_PASSWORD".to_owned()].into()),
        secrets_version: Given::Known(1),
        ..DeclaredProtection::default()
    }
}

fn read(declared: &DeclaredProtection) -> (Option<Protection>, String) {
    let mut issues = Vec::new();
    let protection = declared.read(Some(&"m1".to_owned()), &mut issues);
    (
        protection,
        issues.iter().map(|issue| format!("{issue}\n")).collect(),
    )
}

fn stored(data_id: &str, tags: &[String]) -> StoredBackup {
    let listed = ResticSnapshot {
        id: "0123456789abcdef".to_owned(),
        hostname: db().key(),
        paths: vec!["/data/db-data".to_owned()],
        tags: [tags, &[format!("data:{data_id}")]].concat(),
        ..ResticSnapshot::default()
    };
    StoredBackup::parse(&listed, Moment(1)).expect("a backup")
}

#[test]
fn only_remote_repositories_without_a_password_are_accepted() {
    for valid in [
        "s3:https://s3.example.net:9000/homelab",
        "sftp:me@nas:/srv/a@b",
        "sftp://me@nas:2222//srv",
        "rest:http://nas:8000/",
        "b2:bucket:path",
    ] {
        assert_eq!(read(&with_backup(valid)).1, "", "{valid}");
    }
    for local in [
        "/srv/backups",
        "backups",
        "./s3:x",
        "local:/srv",
        "C:\\backups",
        "s3:",
        "",
    ] {
        assert!(
            read(&with_backup(local))
                .1
                .contains("The repository is not remote"),
            "{local}"
        );
    }
    for url in ["https://s3.example.net/homelab", "http://nas:8000/"] {
        let issues = read(&with_backup(url)).1;
        assert!(issues.contains("The repository names no backend"), "{url}");
    }
    for leaking in [
        "rest:https://me:hunter2@nas/",
        "s3:https://key:hunter2/x@s3.example.net/b",
        "sftp:me:hunter2@nas:/srv",
    ] {
        let issues = read(&with_backup(leaking)).1;
        assert!(
            issues.contains("contains a password") && !issues.contains("hunter2"),
            "{leaking}: {issues}"
        );
    }
}

#[test]
fn all_problems_of_a_declaration_are_reported_at_once() {
    let declared = DeclaredProtection {
        standby: Given::Known(DeclaredStandby {
            every: known("9s"),
            member: known("m1"),
            ..DeclaredStandby::default()
        }),
        secrets: Given::Known(["RESTIC_REPOSITORY".to_owned()].into()),
        secrets_version: Given::Absent,
        ..with_backup("/srv")
    };
    let issues = read(&declared).1;
    for text in [
        "standby.every: The interval is too short",
        "needs a second member",
        "not remote",
        "no version",
        "no password",
        "name of a backup secret",
    ] {
        assert!(issues.contains(text), "{text} is not in {issues}");
    }
}

#[test]
fn no_protection_starts_a_new_generation() {
    let plain = AppSpec::new(
        "db",
        AppType::GenericExclusive,
        Replicas::Count(1),
        "postgres:17".parse().expect("an image"),
    );
    let protection = read(&with_backup("b2:bucket")).0.expect("a protection");
    let protected = AppSpec {
        protection: Protection {
            excluded: ["cache".to_owned()].into(),
            ..protection
        },
        ..plain.clone()
    };
    assert_eq!(protected.hash(), plain.hash());
    assert!(!protected.declares_same(&plain));
}

#[test]
fn data_gets_a_new_id_only_if_a_known_volume_was_created_again() {
    let volume = |name: &str, keys: &[(&str, &str)]| StoredVolume {
        name: name.to_owned(),
        config: keys
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect(),
        ..StoredVolume::default()
    };
    let record = DataRecord {
        identified: ["a".to_owned(), "b".to_owned()].into(),
        ..DataRecord::default()
    };
    let a = volume("a", &[(DATA_ID, "old")]);
    assert_eq!(record.data_id(&[a.clone(), volume("added", &[])]), "old");
    assert_ne!(record.data_id(&[a.clone(), volume("b", &[])]), "old");
    assert_eq!(
        record.data_id(&[a, volume("b", &[(DATA_ID, "adopted"), (COUNTER, "1")])]),
        "adopted"
    );
}

#[test]
fn other_data_gets_no_backup_until_a_person_starts_again() {
    let (state, backups) = (BackupState::default(), [stored("old", &[])]);
    assert_eq!(state.check_series(&db(), "new", &[]), Ok(()));
    assert_eq!(state.check_series(&db(), "old", &backups), Ok(()));
    assert!(
        state
            .check_series(&db(), "new", &backups)
            .is_err_and(|error| error.contains("`homelabctl restore db`"))
    );
    assert_eq!(
        BackupState {
            starts_again: true,
            ..state
        }
        .check_series(&db(), "new", &backups),
        Ok(())
    );
}

#[test]
fn rclone_is_refused_because_the_default_image_lacks_it() {
    let issues = read(&with_backup("rclone:drive:homelab")).1;
    assert!(issues.contains("rclone"), "{issues}");
}

#[test]
fn an_apply_and_an_agent_give_new_data_the_same_id() {
    let id = |created: u8| {
        DataRecord::default().data_id(&[StoredVolume {
            name: "db-data".to_owned(),
            created_at: created.to_string(),
            ..StoredVolume::default()
        }])
    };
    assert_eq!(id(1), id(1));
    assert_ne!(id(1), id(2));
}

#[test]
fn a_backup_names_the_images_of_its_time() {
    let image = Image {
        digest: Some("sha256:ab".to_owned()),
        .."ghcr.io/org/db:17".parse().expect("an image")
    };
    let mut new = stored("id", &[]);
    new.point.images = [("db".to_owned(), image)].into();
    let command = restic::backup(&new, None);
    let tags = Vec::from_iter(
        command
            .iter()
            .filter_map(|word| word.strip_prefix("--tag="))
            .map(str::to_owned),
    );
    assert_eq!(stored("id", &tags).point.images, new.point.images);
}

#[test]
fn the_repository_is_checked_once_a_month() {
    let state = BackupState {
        checked_at: Some(Moment(0)),
        ..BackupState::default()
    };
    let after = |days: u64| Moment(0).plus(Duration::from_secs(days * 86_400));
    assert_eq!(
        [29, 30].map(|days| state.is_check_due(after(days))),
        [false, true]
    );
}

#[test]
fn scheduled_snapshots_pause_for_a_day_after_a_long_freeze() {
    let mut record = DataRecord::default();
    record.record_freeze_time(Duration::from_secs(30), Moment(0));
    assert_eq!(record.check_schedule(Moment(1)), Ok(()));
    record.record_freeze_time(Duration::from_secs(31), Moment(0));
    assert!(
        record
            .check_schedule(Moment(86_399_000))
            .is_err_and(|reason| reason.contains("for 31 s"))
    );
    assert_eq!(record.check_schedule(Moment(86_400_000)), Ok(()));
}

#[test]
fn retries_slow_down_but_never_exceed_the_interval() {
    let mut record = DataRecord::default();
    let delays = [0; 4].map(|now| {
        record.record_failure(Activity::Copy, "full", 1, Moment(now));
        record.failures[&Activity::Copy]
            .retry_at(Duration::from_secs(100), None)
            .0
            / 1000
    });
    assert_eq!(delays, [15, 30, 60, 100]);
}

#[test]
fn the_failures_of_an_outage_delay_no_retry_after_it() {
    let at = |seconds| Moment(0).plus(Duration::from_secs(seconds));
    let mut record = DataRecord::default();
    for _ in 0..10 {
        record.record_failure(Activity::Copy, "full", 1, at(1000));
    }
    for (returned, retry) in [
        (None, 1900),
        (Some(800), 1900),
        (Some(900), 1015),
        (Some(1100), 1015),
    ] {
        let every = Duration::from_secs(3600);
        let found = record.failures[&Activity::Copy].retry_at(every, returned.map(at));
        assert_eq!(found, at(retry), "{returned:?}");
    }
}
