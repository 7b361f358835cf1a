//! Tests which retired volumes the collector takes, and when.

use std::sync::Arc;

use domain_fleet::data::DataRecord;
use domain_fleet::observation::Member;
use domain_fleet::volume_copy::{COUNTER, DATA_OF, ORIGIN, ROLE};

use super::*;
use crate::retirement::{self, Retire};

fn db() -> Unit {
    Unit::App("db".to_owned())
}

fn volume(name: &str, member: &str, keys: &[(&str, &str)]) -> StoredVolume {
    let keys = keys.iter();
    StoredVolume {
        name: name.to_owned(),
        member: member.to_owned(),
        created_at: format!("when {name} was created on {member}"),
        config: keys
            .map(|&(key, value)| (key.into(), value.into()))
            .collect(),
        ..StoredVolume::default()
    }
}

fn execute(site: &mut Site, Retire { successor, rename }: Retire) {
    for volume in &mut site.volumes {
        if let Some((_, keys)) = successor.as_ref().filter(|(live, _)| live == volume) {
            volume.config.extend(keys.clone());
        } else if *volume == rename.volume {
            volume.config.extend(rename.keys.clone());
            volume.name.clone_from(&rename.name);
        }
    }
}

/// Returns a cluster with the live volume on m1, and a copy on m2 that was retired at the time 0.
fn site() -> Site {
    let keys = [(ROLE, "standby"), (DATA_OF, "app-db"), (ORIGIN, "db-data")];
    let copy = volume("homelab.standby.7.0", "m2", &keys);
    let mut site = Site {
        fleet: Arc::default(),
        facts: Arc::default(),
        members: ["m1", "m2"]
            .map(|name| Member::with_status(name, MemberStatus::Online))
            .into(),
        apps: Vec::new(),
        jobs: Vec::new(),
        volumes: vec![volume("db-data", "m1", &[]), copy.clone()],
        superseded: Vec::new(),
        stack_volumes: Default::default(),
        next: None,
        fenced: Default::default(),
        now: Moment(0),
    };
    let retire = retirement::of_copy(&site, &db(), (&copy, "7"), None);
    execute(&mut site, retire);
    site
}

fn add_point(site: &mut Site, point: Point) {
    let data = &mut Arc::make_mut(&mut site.fleet).data;
    let (_, record) = data.entry(db()).or_insert((1, DataRecord::default()));
    record.points.push(point);
}

/// Replaces the live volume, which becomes the last volume of the site.
fn restore(site: &mut Site) {
    let mut old = site.volumes[0].clone();
    let point = Point {
        member: "m1".to_owned(),
        set: Some("9".to_owned()),
        volumes: vec![(&old).into()],
        ..Point::new("9".to_owned(), PointKind::Rescue, Moment(9))
    };
    add_point(site, point);
    old.name = "homelab.rescue.9.0".to_owned();
    let keys = [(ROLE, "rescue"), (DATA_OF, "app-db"), (ORIGIN, "db-data")];
    old.config.extend(volume("", "", &keys).config);
    site.volumes.push(old);
    (site.volumes[0].config).insert(COUNTER.to_owned(), "1".to_owned());
}

fn verdict(site: &Site) -> &'static str {
    match decide(site, &retired::sets(&site.volumes)[0]) {
        Verdict::Wait => "wait",
        Verdict::Rescue(..) => "rescue",
        Verdict::Delete => "delete",
    }
}

#[test]
fn a_retired_volume_goes_only_while_another_volume_has_its_writes() {
    type Change = fn(&mut Site);
    let cases: [(&str, Change, &str); 10] = [
        ("nothing has happened", |_| {}, "delete"),
        (
            "the app has moved on",
            |site| site.volumes[0].created_at = "later".to_owned(),
            "delete",
        ),
        ("a restore has kept the newer data", restore, "delete"),
        (
            "the live volume is gone",
            |site| drop(site.volumes.remove(0)),
            "rescue",
        ),
        (
            "it was created again",
            |site| site.volumes[0] = volume("db-data", "m2", &[]),
            "rescue",
        ),
        (
            "a restore's rescue volume is gone",
            |site| {
                restore(site);
                site.volumes.pop();
            },
            "rescue",
        ),
        (
            "only a copy of the newer data was kept",
            |site| {
                restore(site);
                for (_, record) in Arc::make_mut(&mut site.fleet).data.values_mut() {
                    record.points[0].snapshot = Some("homelab-standby-1".to_owned());
                }
            },
            "rescue",
        ),
        (
            "a member is offline",
            |site| site.members[0].status = MemberStatus::Offline,
            "wait",
        ),
        (
            "a move has locked the app",
            |site| Arc::make_mut(&mut site.fleet).locked.extend([db()]),
            "wait",
        ),
        (
            "an instance uses it",
            |site| site.volumes[1].users.push("shell".to_owned()),
            "wait",
        ),
    ];
    for (name, change, expected) in cases {
        let mut site = site();
        change(&mut site);
        assert_eq!(verdict(&site), expected, "{name}");
    }
}

#[test]
fn giving_a_rescue_volume_up_lets_its_earlier_states_expire() {
    let mut site = site();
    restore(&mut site);
    assert!(releases(&site.fleet, &site.volumes, &site.volumes[0]).is_empty());
    let released = releases(&site.fleet, &site.volumes, &site.volumes[2]);
    let [(_, keys)] = &released[..] else {
        panic!("{released:?}");
    };
    site.volumes[1].config.extend(keys.clone());
    site.volumes.pop();
    assert_eq!(verdict(&site), "delete");
}

#[test]
fn only_a_later_copy_makes_a_volume_due_before_its_day_is_over() {
    for (copied_at, age, expected) in [
        (None, LIFETIME, Some(Due::Expired)),
        (None, LIFETIME / 2, None),
        (Some(-1), LIFETIME / 2, None),
        (Some(1), LIFETIME / 2, Some(Due::IfSpaceIsNeeded)),
        (Some(1), MIN_AGE / 2, None),
    ] {
        let mut site = site();
        if let Some(at) = copied_at {
            let point = Point {
                volumes: vec![(&site.volumes[0]).into()],
                ..Point::new("8".to_owned(), PointKind::Copy, Moment(at))
            };
            add_point(&mut site, point);
        }
        let sets = retired::sets(&site.volumes);
        let (set, now) = (&sets[0], Moment(0).plus(age));
        let found = due(&site.fleet, (set, &sets), &set.volumes[0].1, now);
        assert_eq!(found, expected, "{copied_at:?}, {age:?}");
    }
}
