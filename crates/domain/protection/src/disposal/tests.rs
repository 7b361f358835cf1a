//! Tests which copies may go with a member that leaves the cluster.

use domain_fleet::data::point::Point;

use super::*;

/// A cluster whose member m3 has the copy of the live volume on m1.
struct Case {
    record: DataRecord,
    live: StoredVolume,
    copy: StoredVolume,
    status: MemberStatus,
    is_moving: bool,
}

fn volume(name: &str, member: &str, keys: &[(&str, &str)]) -> StoredVolume {
    let keys = keys.iter();
    StoredVolume {
        name: name.to_owned(),
        member: member.to_owned(),
        config: keys
            .map(|&(key, value)| (key.into(), value.into()))
            .collect(),
        ..StoredVolume::default()
    }
}

fn is_deleted(change: fn(&mut Case)) -> bool {
    let unit = Unit::App("db".to_owned());
    let keys = [(ROLE, "standby"), (DATA_OF, "app-db"), (ORIGIN, "db-data")];
    let mut case = Case {
        record: DataRecord::default(),
        live: volume("db-data", "m1", &[(DATA_ID, "first")]),
        copy: volume("homelab.standby.7.0", "m3", &keys),
        status: MemberStatus::Online,
        is_moving: false,
    };
    case.record.points.push(Point {
        member: "m3".to_owned(),
        set: Some("7".to_owned()),
        volumes: vec![(&case.live).into()],
        ..Point::new("7".to_owned(), PointKind::Copy, Moment(7))
    });
    change(&mut case);
    let fleet = Fleet {
        data: [(unit.clone(), (1, case.record))].into(),
        locked: case.is_moving.then(|| unit.clone()).into_iter().collect(),
        ..Fleet::default()
    };
    let members = [
        Member::with_status("m1", case.status),
        Member::with_status("m3", MemberStatus::Online),
    ];
    let volumes = [case.live, case.copy];
    let inventory = VolumeInventory {
        fleet: &fleet,
        members: &members,
        volumes: &volumes,
    };
    is_spare(&inventory, &unit, &volumes[1])
}

#[test]
fn a_copy_goes_with_its_member_if_another_online_member_has_the_live_volume() {
    assert!(is_deleted(|_| {}));
    // Newer copies have displaced it.
    assert!(is_deleted(
        |case| case.record.points[0].set = Some("8".to_owned())
    ));
}

#[test]
fn a_copy_that_may_be_the_last_holder_of_its_data_keeps_its_member() {
    type Change = fn(&mut Case);
    let cases: [(&str, Change); 10] = [
        ("the live volume is gone", |case| case.live.name.clear()),
        ("it is offline", |case| case.status = MemberStatus::Offline),
        ("it is evacuated", |case| {
            case.status = MemberStatus::Evacuated;
        }),
        ("it leaves too", |case| case.live.member = "m3".to_owned()),
        ("it was created again", |case| case.live.config.clear()),
        ("a restore has replaced the data", |case| {
            case.record.switched_at = Some(Moment(8));
        }),
        ("the copy is a rescue", |case| {
            case.record.points[0].kind = PointKind::Rescue;
        }),
        ("the record was lost", |case| case.record.points.clear()),
        ("a failover is running", |case| case.is_moving = true),
        ("an instance uses the copy", |case| {
            case.copy.users.push("shell".to_owned());
        }),
    ];
    for (name, change) in cases {
        assert!(!is_deleted(change), "{name}");
    }
}
