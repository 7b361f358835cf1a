//! Tests which data of a destroyed app a new one must mount.

use domain_fleet::store::entry::{Entry, Executor};
use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::volume_copy::StoredVolume;
use domain_spec::app::root_disk::RootDisk;
use domain_spec::app::{AppSpec, StackMount, Volume, key};
use domain_spec::value::moment::Moment;

use super::image_volumes;
use crate::preflight::returning::{has_volumes, left_behind, living_predecessors, predecessors};

/// Parses `NAME IMAGE STACK KEY:PATH[:SHARED]…`. The path `/` stands for a kept root disk.
fn app(text: &str) -> AppSpec {
    let words = Vec::from_iter(text.split(' '));
    let mut spec = image_volumes::app("/", &[]);
    spec.volumes.clear();
    spec.name = words[0].to_owned();
    spec.image = words[1].parse().expect("a reference");
    spec.stack = Some(words[2].to_owned());
    for word in &words[3..] {
        let parts = Vec::from_iter(word.split(':').map(str::to_owned));
        if let Some(shared) = parts.get(2) {
            let mount = StackMount {
                volume: shared.clone(),
                path: parts[1].clone(),
                read_only: false,
                subpath: None,
            };
            spec.stack_volumes.insert(parts[0].clone(), mount);
        } else if parts[1] == "/" {
            spec.root_disk = Some(RootDisk::default());
        } else {
            spec.volumes
                .insert(parts[0].clone(), Volume::local(&parts[1]));
        }
    }
    spec
}

/// An app with the times of its create and its destroy.
type Earlier<'a> = (&'a str, u8, Option<u8>);

fn fleet(earlier: &[Earlier<'_>]) -> Fleet {
    let mut fleet = Fleet::default();
    for (text, created, deleted) in earlier {
        let entry = Entry {
            revision: 2,
            spec: Some(app(text)),
            unread: None,
            resume_info: None,
            owner: "me".to_owned(),
            created: Some(Moment((*created).into())),
            applied: None,
            executor: Executor::Provider,
            project: None,
            deleted: deleted.map(|time| Moment(time.into())),
        };
        let record = AppRecord {
            entry: Some(entry),
            ..AppRecord::default()
        };
        fleet.apps.insert(app(text).name, record);
    }
    fleet
}

fn stored(volumes: &[&str]) -> Vec<StoredVolume> {
    Vec::from_iter(volumes.iter().map(|name| {
        let owner = name.split_once('-');
        StoredVolume {
            name: (*name).to_owned(),
            config: owner
                .map(|(app, _)| (key::APP.to_owned(), app.to_owned()))
                .into_iter()
                .collect(),
            ..StoredVolume::default()
        }
    }))
}

/// Returns what `new` leaves behind.
fn left(new: &str, earlier: &[Earlier<'_>], volumes: &[&str]) -> String {
    let (new, fleet) = (app(new), fleet(earlier));
    let left = left_behind(&new, &predecessors(&new, &fleet), &stored(volumes));
    Vec::from_iter(left.into_iter().map(|one| one.data)).join(" ")
}

#[test]
fn a_returning_app_must_see_its_volumes_as_before() {
    let earlier = [("db pg:1 a data:/d m:/m/x:media", 1, Some(2))];
    for (new, expected) in [
        ("db pg:2 a data:/d m:/m/x:media", ""),
        ("db pg:1 a data:/d other:/m/x:media more:/more", ""),
        ("db pg:1 b data:/d", ""),
        ("sql pg:2 a data:/d m:/m/x:media", "db-data"),
        ("sql pg:1 a files:/d/17", "db-data"),
        ("db pg:1 b data:/d m:/m/x:media", "stack.a.media"),
        ("db pg:1 a data:/d m:/m/x:films", "stack.a.media"),
        ("db pg:1 a data:/d m:/n:media", "stack.a.media"),
        ("db pg:1 a data:/d above:/m", "stack.a.media"),
        ("db pg:1 a data:/d inside:/d/x", "/d/x"),
        ("db pg:1 a data:/d m:/m/x:media inside:/m/x/y", "/m/x/y"),
        ("cache redis:1 a data:/d", ""),
        ("client pg:1 a dumps:/dumps", ""),
    ] {
        let volumes = ["db-0-data", "stack.a.media"];
        assert_eq!(left(new, &earlier, &volumes), expected, "{new}");
        assert_eq!(left(new, &earlier, &[]), "", "{new}");
    }
}

#[test]
fn two_apps_of_one_program_are_not_taken_for_each_other() {
    let (one, two) = ("one pg:1 a data:/d", "two pg:1 a data:/d");
    let volumes = ["one-data", "two-data"];
    assert_eq!(left(two, &[(one, 1, None)], &volumes), "");
    let together = [(one, 1, Some(3)), (two, 2, Some(4))];
    assert_eq!(left(one, &together, &volumes), "");
    assert_eq!(left(two, &together, &volumes), "");
    let renamed = [(one, 1, Some(2)), (two, 3, Some(4))];
    assert_eq!(left(two, &renamed, &volumes), "");
    assert_eq!(left(one, &renamed, &volumes), "two-data");
}

#[test]
fn a_machine_of_another_name_leaves_the_kept_root_disk_behind() {
    let (home, disk) = ("home os:1 a root:/", ["home-root_disk"]);
    let earlier = [(home, 1, Some(2))];
    for (new, expected) in [
        (home, ""),
        ("house os:2 a root:/", "home-root_disk"),
        ("house os:1 a root:/ data:/d", "home-root_disk"),
        ("house os:1 a data:/d", ""),
        ("router other:1 a root:/", ""),
    ] {
        assert_eq!(left(new, &earlier, &disk), expected, "{new}");
        assert_eq!(left(new, &earlier, &[]), "", "{new}");
    }
    assert!(has_volumes(&app(home), &stored(&disk)));
}

#[test]
fn a_living_app_is_a_predecessor_only_of_a_later_app_with_its_program() {
    let (one, two) = ("one pg:1 a data:/d", "two pg:2 a data:/d");
    for (new, earlier, expected) in [
        (two, &[(one, 1, None)][..], 1),
        (two, &[(one, 1, Some(2))], 0),
        (one, &[(one, 1, None)], 0),
        (two, &[(one, 1, None), (two, 2, None)], 0),
        (two, &[(one, 1, None), (two, 2, Some(3))], 0),
        (two, &[(two, 1, Some(2)), (one, 3, None)], 1),
        ("cache redis:1 a data:/d", &[(one, 1, None)], 0),
    ] {
        let found = living_predecessors(&app(new), &fleet(earlier)).len();
        assert_eq!(found, expected, "{new} after {earlier:?}");
    }
}
