//! Tests the choice of a standby while members are away.

use domain_fleet::data::DataRecord;
use domain_fleet::data::standby::StandbyState;
use domain_fleet::store::history::{Author, EventKind, of_member};
use domain_fleet::store::reboot::Phase;
use domain_fleet::testing;

use super::*;

/// Decides for a unit on m1 whose last copy went to m2. The members m1 to m4 are online, and the words of `state`
/// change that. `failed=N` and `returned=N` are events of m2, `N` seconds ago.
fn decide(state: &str) -> (Result<Target, String>, Option<Remedy>) {
    let (unit, now) = (Unit::App("db".to_owned()), testing::NOW);
    let (mut fleet, mut standby) = (Fleet::default(), Standby::new(60));
    let mut members =
        ["m1", "m2", "m3", "m4"].map(|name| Member::with_status(name, MemberStatus::Online));
    let copy_to = |fleet: &mut Fleet, unit: Unit, to: &str| {
        let copy = VolumeCopy {
            id: "1".to_owned(),
            owner: unit.key(),
            from: "m1".to_owned(),
            to: to.to_owned(),
            volumes: Vec::new(),
            rounds: 0,
        };
        let record = DataRecord {
            standby: Some(StandbyState {
                unpacked: Default::default(),
                copy,
                is_refreshing: false,
            }),
            ..DataRecord::default()
        };
        fleet.data.insert(unit, (1, record));
    };
    copy_to(&mut fleet, unit.clone(), "m2");
    for word in state.split_whitespace() {
        let (key, value) = word.split_once('=').expect("a key and a value");
        let member = members.iter_mut().find(|one| one.name == value);
        match (key, member) {
            ("offline", Some(member)) => member.status = MemberStatus::Offline,
            ("evacuated", Some(member)) => member.status = MemberStatus::Evacuated,
            ("arm", Some(member)) => member.architecture = "aarch64".to_owned(),
            ("named", _) => standby.member = Some(value.to_owned()),
            ("last", _) => copy_to(&mut fleet, unit.clone(), value),
            ("busy", _) => copy_to(&mut fleet, Unit::App("other".to_owned()), value),
            ("reboot", _) => {
                fleet.reboot = testing::rebooting("m2").reboot;
                let (_, record) = fleet.reboot.as_mut().expect("a round");
                if value == "failed" {
                    record.phase = Phase::Failed(String::new());
                }
            }
            ("failed" | "returned", _) => {
                let author = Author {
                    name: "agent".to_owned(),
                    at: Moment(now.0 - value.parse::<i64>().expect("seconds") * 1000),
                };
                let kind = match key {
                    "failed" => EventKind::Failure,
                    _ => EventKind::Return,
                };
                let event = author.event(kind, of_member("m2"), "");
                fleet.history.insert(fleet.history.len().to_string(), event);
            }
            _ => panic!("{word}"),
        }
    }
    let choice = Choice {
        fleet: &fleet,
        members: &members,
        specs: Vec::new(),
        home: "m1",
        now,
        unit: &unit,
        standby: &standby,
    };
    (choice.target(), choice.absence().map(|one| one.remedy))
}

#[test]
fn a_standby_that_stays_away_is_replaced_by_the_member_with_the_fewest_copies() {
    for (state, expected) in [
        ("", ["m3", "m4"].as_slice()),
        ("busy=m3", &["m4", "m3"]),
        ("arm=m3", &["m4"]),
        ("evacuated=m4", &["m3"]),
        ("reboot=failed", &["m3", "m4"]),
    ] {
        let names = expected.iter().map(|name| (*name).to_owned());
        let (target, _) = decide(&format!("offline=m2 failed=90 {state}"));
        assert_eq!(target, Ok(Target::Replacement(names.collect())), "{state}");
    }
}

#[test]
fn an_offline_standby_stays_until_all_conditions_hold() {
    let in_a_second = Some(testing::NOW.plus(Duration::from_secs(1)));
    for (state, remedy) in [
        ("", Remedy::Replace(None)),
        ("failed=89", Remedy::Replace(in_a_second)),
        ("failed=900 returned=800", Remedy::Replace(None)),
        ("failed=900 named=m2", Remedy::AwaitNamed),
        ("failed=900 named=m1", Remedy::AwaitNamed),
        ("failed=900 offline=m1", Remedy::AwaitHome),
        ("failed=900 evacuated=m1", Remedy::AwaitHome),
        ("failed=900 reboot=running", Remedy::AwaitReboot),
        ("failed=900 arm=m3 offline=m4", Remedy::AwaitOnly),
        // A failover has taken the unit to its standby.
        ("last=m1 arm=m3 arm=m4", Remedy::AwaitOnly),
    ] {
        assert_eq!(
            decide(&format!("offline=m2 {state}")),
            (Err("the standby m2 is offline".to_owned()), Some(remedy)),
            "{state}"
        );
    }
}

#[test]
fn a_unit_waits_for_no_member_that_is_not_its_standby() {
    for (state, expected) in [
        ("failed=900", "m2"),
        ("offline=m3", "m2"),
        ("offline=m2 last=m3", "m3"),
        ("offline=m2 last=m1", "m3"),
        ("offline=m2 named=m4", "m4"),
        ("evacuated=m2", "m3"),
    ] {
        let target = Target::Member(expected.to_owned());
        assert_eq!(decide(state), (Ok(target), None), "{state}");
    }
}
