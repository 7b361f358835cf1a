//! Tests which backups expire.

use domain_fleet::data::backup::stored::StoredBackup;
use domain_spec::protection::Backup;
use domain_spec::value::moment::Moment;

use super::{read, stored, with_backup};
use crate::backup::repository::Ownership;
use crate::backup::retention;

/// Returns a backup of this fleet from January 1970. Its id is the day and the hour.
fn at(day: i64, hour: i64) -> StoredBackup {
    let mut backup = stored("id", &["fleet:own".to_owned()]);
    backup.point.id = format!("{day}/{hour}");
    backup.point.at = Moment(((day - 1) * 24 + hour) * 3_600_000);
    backup.time = format!("1970-01-{day:02}T{hour:02}:00:00Z");
    backup
}

fn keep(rule: &str, count: u16) -> Backup {
    let protection = read(&with_backup("b2:bucket")).0.expect("a protection");
    Backup {
        keep: [(rule.to_owned(), count.into())].into(),
        ..protection.backup.expect("a backup")
    }
}

fn own() -> Ownership {
    Ownership {
        fleet: Some("own".to_owned()),
        ..Ownership::default()
    }
}

/// Returns the ids that the last of `all` displaces, newest first.
fn expired(declared: &Backup, ownership: &Ownership, all: &[StoredBackup]) -> Vec<String> {
    let (new, stored) = all.split_last().expect("a backup");
    retention::expired(declared, ownership, stored, new)
        .iter()
        .map(|one| one.point.id.clone())
        .collect()
}

#[test]
fn the_last_two_days_stay_unless_the_user_shortens_that() {
    let all = [at(1, 3), at(1, 9), at(3, 3), at(3, 8)];
    assert_eq!(expired(&keep("daily", 1), &own(), &all), ["1/3"]);
    let short = Backup {
        keep_within_seconds: Some(3600),
        ..keep("daily", 2)
    };
    assert_eq!(expired(&short, &own(), &all), ["3/3", "1/3"]);
}

/// The expected ids are from `restic forget --dry-run` of restic 0.18. The 4th is a Sunday.
#[test]
fn the_counts_mean_what_they_mean_to_restic() {
    let all = [
        (1, 3),
        (1, 9),
        (4, 23),
        (5, 0),
        (5, 1),
        (11, 23),
        (12, 0),
        (19, 6),
        (20, 5),
        (20, 6),
    ]
    .map(|(day, hour)| at(day, hour));
    for (rule, count, expected) in [
        ("hourly", 3, "12/0 11/23 5/1 5/0 4/23 1/9 1/3"),
        ("daily", 3, "20/5 11/23 5/1 5/0 4/23 1/9 1/3"),
        ("daily", 9, "20/5 5/0"),
        ("weekly", 3, "20/5 19/6 5/1 5/0 4/23 1/9 1/3"),
        ("monthly", 2, "20/5 19/6 12/0 11/23 5/1 5/0 4/23 1/9"),
        ("yearly", 1, "20/5 19/6 12/0 11/23 5/1 5/0 4/23 1/9 1/3"),
    ] {
        let declared = Backup {
            keep_within_seconds: Some(0),
            ..keep(rule, count)
        };
        assert_eq!(
            expired(&declared, &own(), &all).join(" "),
            expected,
            "{rule} {count}"
        );
    }
}

#[test]
fn backups_of_other_fleets_stay_until_they_are_taken_over() {
    let all = [
        StoredBackup {
            fleet: None,
            ..at(1, 0)
        },
        StoredBackup {
            fleet: Some("other".to_owned()),
            ..at(2, 0)
        },
        at(3, 0),
        at(9, 0),
    ];
    let mut ownership = own();
    assert_eq!(expired(&keep("last", 1), &ownership, &all), ["3/0"]);
    ownership.record.adopted = ["1/0".to_owned(), "2/0".to_owned()].into();
    assert_eq!(
        expired(&keep("last", 1), &ownership, &all),
        ["3/0", "2/0", "1/0"]
    );
}

#[test]
fn backups_of_other_data_of_a_renamed_volume_and_from_the_future_stay() {
    let mut renamed = at(2, 0);
    renamed.point.volumes[0].name = "db-old".to_owned();
    let all = [
        StoredBackup {
            data_id: "lost".to_owned(),
            ..at(1, 0)
        },
        renamed,
        at(3, 0),
        at(30, 0),
        at(9, 0),
    ];
    assert_eq!(expired(&keep("last", 1), &own(), &all), ["3/0"]);
}
