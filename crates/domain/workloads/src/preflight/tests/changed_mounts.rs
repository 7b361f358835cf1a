//! Tests the warnings about data that a change of `volumes` leaves behind.

use domain_fleet::volume_copy::{MOUNT_PATH, StoredVolume};
use domain_spec::app::{Extension, Mount, MountSource, Tmpfs, key, volume_name};

use super::image_volumes::{app, incus};
use crate::preflight::changed_mounts::{carried, first_kept, left_by_destroy, new_paths};

#[test]
fn the_first_volume_of_a_stopped_app_warns_about_the_data_that_is_there() {
    for (old, new, warnings) in [
        (&[][..], &["/srv/data"][..], 1),
        (&[], &["/srv"], 1),
        (&["/srv/data/db"], &["/srv/data/db", "/srv/data"], 1),
        (&[], &["/other"], 0),
        (&["/srv/data"], &["/srv/data", "/other"], 0),
    ] {
        let (before, spec) = (app("/srv/data", old), app("/srv/data", new));
        let found = first_kept(&spec, &before, &incus("7.0.2"), &[], true);
        assert_eq!(found.len(), warnings, "{old:?} {new:?}");
        for left in found {
            assert_eq!(left.data, "/srv/data");
            assert!(
                left.issue.detail.contains("tar -C /srv/data -c"),
                "{left:?}"
            );
        }
    }
}

#[test]
fn a_new_tmpfs_declares_the_data_a_cache() {
    let before = app("/data", &[]);
    let mut spec = before.clone();
    let tmpfs = &mut spec.workload.tmpfs;
    tmpfs.insert("/data".to_owned(), Tmpfs::default());
    assert_eq!(first_kept(&spec, &before, &incus("7.0.2"), &[], true), []);
}

#[test]
fn a_volume_with_another_path_gets_a_warning() {
    let before = app("/pg", &["/pg/data", "/logs"]);
    assert_eq!(new_paths(&before, &before), []);
    let mut spec = before.clone();
    spec.volumes.get_mut("/pg/data").expect("a volume").path = "/pg".to_owned();
    let found = new_paths(&spec, &before);
    assert_eq!(found.len(), 1);
    assert!(
        found[0]
            .issue
            .summary
            .ends_with(r#"from "/pg/data" to "/pg""#)
    );
}

#[test]
fn a_shared_volume_with_another_path_is_left_behind_too() {
    let mounted = |path: &str| {
        let mut spec = app("/a", &[]);
        let mount = serde_json::json!({ "volume": "files", "path": path, "read_only": false });
        let mount = serde_json::from_value(mount).expect("a mount");
        spec.stack = Some("media".to_owned());
        spec.stack_volumes.insert("data".to_owned(), mount);
        spec
    };
    let found = new_paths(&mounted("/b"), &mounted("/a"));
    assert!(
        matches!(&found[..], [left] if left.data == "stack.media.files"),
        "{found:?}"
    );
}

#[test]
fn a_first_volume_is_filled_unless_it_has_older_files() {
    let (mut before, mut spec) = (app("/srv/data", &[]), app("/srv/data", &["/srv"]));
    spec.image = "db:1".parse().expect("a reference");
    spec.image.config = before.image.config.clone();
    before.image = spec.image.clone();
    let mut facts = incus("7.0.2");
    facts
        .server
        .extensions
        .insert(Extension::INITIAL_COPY.name.to_owned());
    let (name, path) = carried(&spec, &before).pop_first().expect("a volume");
    assert_eq!(path, "/srv");
    assert_eq!(first_kept(&spec, &before, &facts, &[], false), []);
    let keys = [(key::APP, spec.name.as_str()), (key::VOLUME, name)];
    let old = StoredVolume {
        config: keys
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into(),
        ..StoredVolume::default()
    };
    let found = first_kept(&spec, &before, &facts, &[old], false);
    assert!(
        matches!(&found[..], [left] if left.data == "/srv"),
        "{found:?}"
    );
}

#[test]
fn a_volume_inside_another_one_hides_its_folder() {
    let (before, spec) = (
        app("/srv", &["/srv"]),
        app("/srv", &["/srv", "/srv/photos"]),
    );
    assert!(carried(&spec, &before).is_empty());
    let found = new_paths(&spec, &before);
    assert!(
        matches!(&found[..], [left] if left.data == "/srv/photos"),
        "{found:?}"
    );
}

#[test]
fn a_writable_mount_with_another_source_leaves_its_data_behind() {
    let mounting = |source: &str, read_only| {
        let mut spec = app("/srv", &[]);
        let mount = Mount {
            source: MountSource::Folder(source.to_owned()),
            path: "/srv".to_owned(),
            read_only,
            shift: true,
            same_everywhere: false,
        };
        spec.mounts.insert("files".to_owned(), mount);
        spec
    };
    let count = |spec, before| new_paths(&spec, &before).len();
    assert_eq!(count(mounting("/b", false), mounting("/a", false)), 1);
    assert_eq!(count(app("/srv", &["/srv"]), mounting("/a", false)), 1);
    assert_eq!(count(mounting("/a", true), mounting("/a", false)), 0);
    assert_eq!(count(mounting("/b", true), mounting("/a", true)), 0);
}

#[test]
fn an_app_that_is_created_again_without_its_volume_or_path_leaves_its_data_behind() {
    let spec = app("/srv", &["/srv"]);
    let volume = spec.volumes.keys().next().expect("a volume");
    for (old_path, count) in [("/srv", 0), ("/data", 1)] {
        let keys = [(key::VOLUME, volume.as_str()), (MOUNT_PATH, old_path)];
        let stored = StoredVolume {
            name: volume_name(&spec.name, None, volume),
            config: keys
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into(),
            ..StoredVolume::default()
        };
        let stored = [stored];
        assert_eq!(left_by_destroy(&app("/srv", &[]), &stored).len(), 1);
        assert_eq!(left_by_destroy(&spec, &stored).len(), count, "{old_path}");
    }
}

#[test]
fn a_tmpfs_inside_a_volume_hides_its_folder() {
    let before = app("/srv", &["/srv"]);
    let mut spec = before.clone();
    spec.workload
        .tmpfs
        .insert("/srv/cache".to_owned(), Tmpfs::default());
    assert_eq!(new_paths(&spec, &before).len(), 1);
    assert_eq!(new_paths(&spec, &spec), []);
}
