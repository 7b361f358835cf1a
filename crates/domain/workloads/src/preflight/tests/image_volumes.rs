//! Tests which VOLUMEs of an image lose their data, and who may roll such an app out.

use domain_spec::app::Tmpfs;
use domain_spec::image::ImageConfig;

use super::*;
use crate::preflight::image_volumes::{check, losses};

/// Returns an app whose image has this VOLUME, with a volume at each path of `mounted`.
pub(super) fn app(of_image: &str, mounted: &[&str]) -> AppSpec {
    let mut spec = exclusive(1);
    spec.image.digest = Some(format!("sha256:{of_image}"));
    spec.image.config = Some(ImageConfig {
        volumes: [of_image.to_owned()].into(),
        ..ImageConfig::default()
    });
    let volumes = mounted
        .iter()
        .map(|path| ((*path).to_owned(), Volume::local(path)));
    spec.volumes.extend(volumes);
    spec
}

pub(super) fn incus(version: &str) -> Facts {
    let mut facts = facts();
    facts.server.version = version.to_owned();
    facts
}

#[test]
fn only_a_mount_at_or_around_a_volume_keeps_its_data() {
    for (of_image, mounted, warning) in [
        ("/data", "/data", None),
        ("data/", "/data", None),
        ("/srv/.././data", "/data", None),
        ("/data/db", "/data", None),
        ("/database", "/data", Some("mounts nothing there")),
        (
            "/data",
            "/data/plugins",
            Some("only a part of it, such as \"/data/plugins\""),
        ),
    ] {
        let found = losses(&app(of_image, &[mounted]), None, &incus("7.0.2"));
        assert_eq!(found.len(), warning.iter().len(), "{of_image}: {found:?}");
        for (loss, warning) in found.iter().zip(warning) {
            assert!(loss.issue("web").detail.contains(warning), "{loss:?}");
            assert!(!loss.is_refused() && !loss.needs_person());
        }
    }
}

#[test]
fn nested_paths_are_refused_where_incus_mounts_a_tmpfs() {
    for (versions, refusals) in [
        (["6.4", "6.23", "7.0.1", "7.1", "7.3"], 1),
        (["6.3", "7.0.2", "7.0.10", "7.4", "7.10"], 0),
    ] {
        for version in versions {
            let count = |mounted| check(&app("/pg/data", mounted), None, &incus(version)).len();
            assert_eq!(count(&["/pg"]), refusals, "{version}");
            assert_eq!(count(&["/pg/data/wal"]), refusals, "{version}");
            assert_eq!(count(&["/pg", "/pg/data"]) + count(&["/other"]), 0);
        }
    }
}

#[test]
fn a_declared_tmpfs_and_a_disk_of_a_profile_cover_a_volume() {
    let (spec, mut facts) = (app("/data/cache/pages", &["/data"]), incus("7.3"));
    let mut cached = spec.clone();
    cached
        .workload
        .tmpfs
        .insert("/data/cache".to_owned(), Tmpfs::default());
    assert_eq!(losses(&cached, None, &facts), []);
    let disk = device(&[("type", "disk"), ("path", "data/cache/pages")]);
    facts
        .profiles
        .insert("default".to_owned(), [("pages".to_owned(), disk)].into());
    assert_eq!(losses(&spec, None, &facts), []);
}

#[test]
fn only_a_person_rolls_out_an_app_that_already_writes_to_a_tmpfs() {
    let spec = app("/pg/data", &["/pg"]);
    let mut without_config = spec.clone();
    without_config.image.config = None;
    for before in [&spec, &without_config] {
        let loss = &losses(&spec, Some(before), &incus("7.0.1"))[0];
        assert!(loss.needs_person() && !loss.is_refused());
    }
}

#[test]
fn a_new_volume_needs_a_person_if_the_app_keeps_data() {
    for (old, mounted, needs_person) in [
        ("/data", &["/data"][..], true),
        ("/store/data", &["/store/data"], true),
        ("/store/", &["/data"], false),
        ("/data", &[], false),
    ] {
        let found = losses(
            &app("/store", mounted),
            Some(&app(old, mounted)),
            &incus("7.0.2"),
        );
        assert_eq!(found[0].needs_person(), needs_person, "{old} {mounted:?}");
        assert!(!found[0].is_refused());
    }
}
