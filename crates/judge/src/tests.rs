//! Shows that each rule detects its fault, and accepts only its own excuses.

use super::*;

const LATER: Duration = Duration::from_secs(10);

/// `db` has confirmed the values 1 to 3, one each second.
fn judge() -> Judge {
    let mut judge = Judge::default();
    for value in 1..=3 {
        judge.confirm("db", value, Duration::from_secs(value));
    }
    judge
}

fn store(place: Place, values: &[u64]) -> Store {
    Store {
        app: "db".into(),
        place,
        values: values.iter().copied().collect(),
    }
}

fn live(values: &[u64]) -> Store {
    store(
        Place::Live {
            member: "m1".into(),
        },
        values,
    )
}

fn copy(values: &[u64]) -> Store {
    store(
        Place::Copy {
            member: "m2".into(),
        },
        values,
    )
}

fn rescue(values: &[u64]) -> Store {
    store(
        Place::Rescue {
            member: "m3".into(),
        },
        values,
    )
}

fn message(result: Result<(), Violation>) -> String {
    result.expect_err("a violation").to_string()
}

#[test]
fn a_value_stays_in_a_live_volume_a_rescue_volume_or_a_backup() {
    let stores = [live(&[1]), rescue(&[2]), store(Place::Backup, &[3])];
    assert_eq!(judge().check_stores(&stores), Ok(()));
    let foreign = Store {
        app: "other".into(),
        ..live(&[2, 3])
    };
    let result = judge().check_stores(&[live(&[1]), copy(&[2, 3]), foreign]);
    assert_eq!(message(result), "confirmed values are gone: 2-3 of db");
}

#[test]
fn a_deletion_excuses_the_values_that_no_other_store_had() {
    let mut judge = judge();
    judge.delete_store(&rescue(&[1, 2]), &[live(&[1, 3])]);
    assert_eq!(
        message(judge.check_stores(&[])),
        "confirmed values are gone: 1, 3 of db"
    );
}

#[test]
fn a_destroyed_disk_excuses_the_values_that_no_other_disk_had() {
    let mut judge = judge();
    judge.destroy_disk("m1", &[live(&[1, 2, 3]), copy(&[1, 2])]);
    assert_eq!(judge.check_stores(&[copy(&[1, 2])]), Ok(()));
    assert_eq!(
        message(judge.check_stores(&[])),
        "confirmed values are gone: 1-2 of db"
    );
}

#[test]
fn a_user_can_give_up_only_those_values_of_a_last_copy_that_were_restored() {
    let mut judge = judge();
    judge.destroy_disk("m1", &[live(&[1, 2, 3]), copy(&[1, 2, 3])]);
    judge.delete_store(&rescue(&[1, 2]), &[copy(&[1, 2, 3])]);
    assert_eq!(
        message(judge.check_stores(&[])),
        "confirmed values are gone: 3 of db"
    );
}

#[test]
fn no_app_starts_empty_or_on_older_data() {
    let start = |held: Values| judge().check_data("db", &held, LATER);
    // The answer to the write of 4 was lost.
    assert_eq!(start([1, 2, 3, 4].into()), Ok(()));
    assert_eq!(message(start([].into())), "an app started empty: db");
    assert_eq!(
        message(start([1, 2].into())),
        "an app started on older data: db lacks 3"
    );
}

#[test]
fn an_announcement_permits_its_loss_once() {
    let mut judge = judge();
    let kept = judge.held_at("db", Duration::from_secs(2));
    judge.announce_loss("db", kept.clone());
    assert_eq!(judge.check_data("db", &kept, LATER), Ok(()));
    judge.confirm("db", 4, LATER);
    assert_eq!(judge.held_at("db", LATER), [1, 2, 4].into());
    assert!(judge.check_data("db", &kept, LATER).is_err());
    assert!(judge.check_stores(&[live(&[1, 2, 4])]).is_err());
}

#[test]
fn a_smaller_or_withdrawn_announcement_permits_nothing() {
    let mut judge = judge();
    judge.announce_loss("db", [1, 2].into());
    let id = judge.announce_loss("db", [1].into());
    judge.withdraw(id);
    assert!(judge.check_data("db", &[1].into(), LATER).is_err());
}

#[test]
fn only_a_false_confirmation_of_its_member_excuses_a_second_workload() {
    let both = ["m1", "m2"].map(|member| Workload {
        name: "db".into(),
        member: member.into(),
    });
    let mut judge = judge();
    judge.confirm_falsely("m3");
    assert_eq!(judge.check_reachable("db", &both[..1]), Ok(()));
    assert!(judge.check_reachable("db", &both).is_err());
    judge.confirm_falsely("m1");
    assert_eq!(judge.check_reachable("db", &both), Ok(()));
    judge.end_false_confirmation("m1");
    assert!(judge.check_reachable("db", &both).is_err());
}

#[test]
fn a_run_ends_without_problems_and_with_apps_that_answer() {
    let db = ["db".to_owned()];
    assert_eq!(judge().check_end(&[], &[]), Ok(()));
    assert!(matches!(
        judge().check_end(&db, &[]),
        Err(Violation::NoWayOut { .. })
    ));
    assert!(matches!(
        judge().check_end(&[], &db),
        Err(Violation::OutageNotReported { .. })
    ));
}
