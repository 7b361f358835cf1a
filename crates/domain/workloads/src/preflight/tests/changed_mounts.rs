//! Tests the warnings about data that a change of `volumes` leaves behind.

use domain_spec::app::Tmpfs;

use super::image_volumes::{app, incus};
use crate::preflight::changed_mounts::{first_kept, new_paths};

#[test]
fn the_first_volume_at_a_path_warns_about_the_data_that_is_there() {
    for (old, new, warnings) in [
        (&[][..], &["/srv/data"][..], 1),
        (&[], &["/srv"], 1),
        (&["/srv/data/db"], &["/srv/data/db", "/srv/data"], 1),
        (&[], &["/other"], 0),
        (&["/srv/data"], &["/srv/data", "/other"], 0),
    ] {
        let (before, spec) = (app("/srv/data", old), app("/srv/data", new));
        let found = first_kept(&spec, &before, &incus("7.0.2"));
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
    assert_eq!(first_kept(&spec, &before, &incus("7.0.2")), []);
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
