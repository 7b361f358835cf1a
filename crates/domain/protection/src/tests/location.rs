//! Tests the declaration of a backup that has its own secrets, and a repository on a NAS.

use domain_spec::app::declared::DeclaredShare;
use domain_spec::app::secret::{Secret, SecretMap};
use domain_spec::protection::Backup;
use domain_spec::protection::declared::{DeclaredBackup, DeclaredProtection, check_share_password};
use domain_spec::value::given::Given;

use super::{known, read, with_backup};
use crate::backup::location::{self, RepositoryAccess};

fn on_nas(folder: &str, change: impl FnOnce(&mut DeclaredBackup)) -> DeclaredProtection {
    let mut backup = DeclaredBackup {
        repository: known(folder),
        every: known("24h"),
        smb: Given::Known(DeclaredShare {
            server: known("nas.lan"),
            folder: known("backups"),
            username: known("me"),
            password_secret: known("NAS"),
            ..DeclaredShare::default()
        }),
        secrets: Given::Known(["RESTIC_PASSWORD", "NAS"].map(str::to_owned).into()),
        secrets_version: Given::Known(1),
        ..DeclaredBackup::default()
    };
    change(&mut backup);
    DeclaredProtection {
        backup: Given::Known(backup),
        ..DeclaredProtection::default()
    }
}

fn valid(declared: &DeclaredProtection) -> Backup {
    let (protection, issues) = read(declared);
    assert_eq!(issues, "");
    protection.and_then(|one| one.backup).expect("a backup")
}

#[test]
fn moving_the_secrets_into_the_backup_changes_nothing() {
    let mut inside = on_nas("b2:bucket", |backup| backup.smb = Given::Absent);
    assert_eq!(valid(&inside), valid(&with_backup("b2:bucket")));
    inside.secrets_version = Given::Known(5);
    assert_eq!(valid(&inside).secrets_version, 6);
}

#[test]
fn the_share_is_part_of_the_repositorys_name() {
    let declared = on_nas("my lab/a", |_| {});
    let backup = valid(&declared);
    assert_eq!(backup.repository, "//nas.lan/backups/my lab/a");
    assert_eq!(location::in_container(&backup), "/share/my lab/a");
}

#[test]
fn a_repository_cannot_leave_its_share() {
    for folder in [
        "",
        "..",
        "a/../../b",
        "/srv",
        "a/",
        "a\n",
        "rest:https://me:hunter2@nas",
    ] {
        let issues = read(&on_nas(folder, |_| {})).1;
        assert!(
            issues.contains("not a folder in the share") && !issues.contains("hunter2"),
            "{folder}: {issues}"
        );
    }
}

#[test]
fn a_folder_is_not_refused_while_its_share_is_unknown() {
    let declared = on_nas("homelab", |backup| backup.smb = Given::Unknown);
    assert_eq!(read(&declared), (None, String::new()));
}

#[test]
fn all_problems_of_a_share_are_reported_at_once() {
    let (_, issues) = read(&on_nas("..", |backup| {
        backup.nfs = backup.smb.clone();
        backup.secrets = Given::Known([].into());
    }));
    for text in [
        "two shares",
        "backup.nfs.export",
        "not a folder",
        "no password",
        "`password_secret` names no secret",
    ] {
        assert!(issues.contains(text), "{text} is not in {issues}");
    }
    assert!(
        !issues.contains("\"NAS\""),
        "that may be the password: {issues}"
    );
}

#[test]
fn a_password_that_mount_cannot_take_is_refused() {
    let backup = valid(&on_nas(".", |_| {}));
    for (password, is_refused) in [("a,b", false), ("a\n", true), ("", true)] {
        let secrets = SecretMap::from([("NAS".to_owned(), Secret::new(password))]);
        assert_eq!(
            check_share_password(&backup, &secrets).is_some(),
            is_refused
        );
    }
}

#[test]
fn only_a_backup_may_write_to_the_share() {
    let backup = valid(&on_nas(".", |_| {}));
    let is_read_only = |access| location::mount(&backup, access).map(|mount| mount.is_read_only);
    assert_eq!(
        [
            RepositoryAccess::None,
            RepositoryAccess::Read,
            RepositoryAccess::Write
        ]
        .map(is_read_only),
        [None, Some(true), Some(false)]
    );
}
