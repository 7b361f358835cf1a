//! What a container gets from its image: volumes, their owners, and the processor.

use super::*;
use crate::image::ImageInfo;
use crate::volumes::{conflicts, of_container};

#[test]
fn a_file_goes_to_its_nearest_mount_point() {
    let file = json!({ "source": { "text": "" }, "mode": 0o644, "owner": { "uid": 0 } });
    let files = json!({ "/data/a": file, "/data/db/b": file, "/database": file, "/media/c": file });
    let mounts = json!({ "media": { "source": "/srv", "path": "/media", "read_only": true } });
    let web =
        json!({ "image": "web", "volumes": { "data": "/data" }, "files": files, "mounts": mounts });
    let spec = AppSpec::parse(&json!({ "containers": { "web": web } })).expect("a valid spec");
    let image = ImageInfo {
        volumes: ["data/", "/data/db", "/media"].map(str::to_owned).into(),
        ..ImageInfo::default()
    };
    let (volumes, web) = (
        of_container("app", &spec, "web", &image),
        &spec.containers["web"],
    );
    assert_eq!(volumes.len(), 2);
    assert_eq!(
        json!(web.files_by_mount_point(&volumes)),
        json!({ "/": ["/database"], "/data": ["/data/a"], "/data/db": ["/data/db/b"], "/media": ["/media/c"] })
    );
    assert_eq!(web.unwritable_file(&volumes), Some("/media/c"));
}

#[test]
fn a_new_volume_belongs_to_its_owner_or_to_its_only_user() {
    let web = json!({ "image": "web", "volumes": { "own": "/a", "owned": "/b", "shared": "/c" } });
    let db = json!({ "image": "db", "volumes": { "owned": "/b", "shared": "/c" }, "volume_owners": { "owned": { "uid": 7 } } });
    let spec =
        AppSpec::parse(&json!({ "containers": { "web": web, "db": db } })).expect("a valid spec");
    let image = ImageInfo {
        user: "472".to_owned(),
        ..ImageInfo::default()
    };
    let owners = of_container("app", &spec, "web", &image)
        .into_iter()
        .map(|volume| Some(volume.initial_owner?.uid));
    assert_eq!(Vec::from_iter(owners), [Some(472), Some(7), None]);
}

#[test]
fn an_image_for_another_processor_needs_an_emulator() {
    let image = |architecture: &str| ImageInfo {
        architecture: architecture.to_owned(),
        ..ImageInfo::default()
    };
    assert_eq!(
        ["arm64", "arm", "amd64"].map(|one| image(one).runs_on("aarch64", &[])),
        [true, true, false]
    );
    assert!(image("amd64").runs_on("aarch64", &["qemu-x86_64".to_owned()]));
}

#[test]
fn containers_must_agree_on_the_owner_and_the_files_of_a_shared_volume() {
    let container = |path: &str, uid: u32, text: &str| {
        let file = json!({ "source": { "text": text }, "mode": 0o644, "owner": { "uid": 0 } });
        json!({ "image": "web", "volumes": { "data": path }, "volume_owners": { "data": { "uid": uid } }, "files": { format!("{path}/key"): file, "/own": file } })
    };
    for (uid, text, expected) in [(1, "a", 0), (2, "a", 1), (1, "b", 1)] {
        let spec = json!({ "containers": { "db": container("/a", 1, "a"), "web": container("/b", uid, text) } });
        assert_eq!(
            conflicts(&AppSpec::parse(&spec).expect("a valid spec")).len(),
            expected
        );
    }
}
