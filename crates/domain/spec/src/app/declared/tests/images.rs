//! Tests how images and addresses are parsed, and which spellings are equivalent.

use super::*;

#[test]
fn images_of_every_protocol_are_read() {
    let spec = |declared: &Declared| declared.spec().expect("a sound declaration");
    let simplestreams = remote("simplestreams", "https://Images.example.net/", "debian/13");
    let server = spec(&simplestreams).image.server.expect("a server");
    assert_eq!(
        (server.protocol.as_str(), server.url.as_str()),
        ("simplestreams", "https://images.example.net")
    );
    spec(&oci_by_digest("pinned"));
    spec(&oci_as("container"));
    let own = spec(&image(|image| {
        image.protocol = known("incus");
        image.alias = known("web/v1");
    }));
    assert_eq!(own, spec(&valid_app()));
}

#[test]
fn changing_track_starts_no_generation() {
    let spec = |track: &str| {
        let declared = image(|image| {
            image.alias = known("web/v1");
            image.track = known(track);
        });
        declared.spec().expect("a sound declaration")
    };
    let (pinned, follow) = (spec("pinned"), spec("follow"));
    assert!(!pinned.declares_same(&follow));
    assert!(pinned.names_same_image(&follow));
    assert_eq!(pinned.hash(), follow.hash());
    assert_eq!(pinned.hash(), valid_app().spec().expect("sound").hash());
}

/// The same alias can name one image for containers and another image for virtual machines. A local alias may also have
/// been moved to a different image since the last apply.
#[test]
fn workload_kind_is_part_of_the_image_identity() {
    let of_kind = |mut declared: Declared, kind: Kind| {
        declared.workload = Given::Absent;
        let mut spec = declared.spec().expect("a sound declaration");
        spec.workload.kind = kind;
        spec
    };
    for declared in [
        remote("simplestreams", "https://h", "debian/13"),
        valid_app(),
    ] {
        let container = of_kind(declared.clone(), Kind::Container);
        assert!(!container.names_same_image(&of_kind(declared, Kind::Vm)));
    }
}

/// Incus allows a colon in an alias, so validation can't tell whether `images:` in `images:alpine/3.22` is a remote.
#[test]
fn an_alias_may_look_like_a_remote() {
    let written = image(|image| image.alias = known("images:alpine/3.22"));
    let spec = written.spec().expect("a valid declaration");
    assert_eq!(spec.image.reference.as_str(), "images:alpine/3.22");
}

/// Writing the same MAC or IPv6 address differently must keep the spec hash, because a new hash replaces all workloads.
#[test]
fn another_spelling_of_an_address_is_no_change() {
    use crate::app::{AppType, Replicas};
    use crate::image::{Image, ImageReference};
    let with = |hwaddr: &str, address: &str| {
        let image = Image::local(ImageReference::Alias("a".to_owned()));
        let mut spec = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
        let nic = [
            ("type", "nic"),
            ("hwaddr", hwaddr),
            ("ipv6.address", address),
        ];
        let nic = nic.map(|(key, value)| (key.to_owned(), value.to_owned()));
        spec.workload.devices.insert("eth0".to_owned(), nic.into());
        spec
    };
    let published = with("10:66:6A:00:00:01", "fd00::1");
    let same = with("10-66-6a-00-00-01", "FD00:0::1");
    assert_ne!(same.hash(), published.hash());
    assert!(same.declares_same(&published) && published.declares_same(&same));
    assert_eq!(same.with_spelling_of(&published).hash(), published.hash());
    let other = with("10:66:6a:00:00:02", "fd00::1");
    assert!(!other.declares_same(&published));
    assert_eq!(
        other.clone().with_spelling_of(&published).hash(),
        other.hash()
    );
}

#[test]
fn automatic_updates_need_a_tag_and_a_way_back_and_change_no_hash() {
    let auto = |change: fn(&mut Declared)| {
        let mut declared = image(|image| {
            (image.alias, image.track, image.min_age) = (known("app"), known("auto"), known("72h"))
        });
        change(&mut declared);
        declared
    };
    let summaries = |declared: Declared| {
        Vec::from_iter(declared.check().into_iter().map(|issue| issue.summary)).join("; ")
    };
    let (spec, pinned) = (
        auto(|_| {}).spec().expect("an app"),
        image(|image| image.alias = known("app"))
            .spec()
            .expect("an app"),
    );
    assert_eq!(
        (spec.image.min_age_seconds, spec.hash()),
        (Some(72 * 3600), pinned.hash())
    );

    let mut database = auto(|declared| {
        let volume = crate::app::declared::DeclaredVolume {
            path: known("/data"),
            ..Default::default()
        };
        (declared.r#type, declared.replicas) = (known("generic-exclusive"), known("1"));
        declared.volumes = Given::Known([("data".to_owned(), Given::Known(volume))].into());
    });
    assert_eq!(
        summaries(database.clone()),
        "Automatic updates need `snapshot_before_upgrade`"
    );
    database.protection.snapshot_before_upgrade = Given::Known(true);
    assert_eq!(summaries(database), "");
    for (declared, refusal) in [
        (
            auto(|declared| declared.r#type = known("agent")),
            "doesn't update itself",
        ),
        (
            image(|image| (image.alias, image.min_age) = (known("app"), known("1h"))),
            "`image.min_age` needs",
        ),
        (
            image(|image| {
                (image.alias, image.fingerprint, image.track) =
                    (Given::Absent, known("0123456789ab"), known("auto"))
            }),
            "can't follow",
        ),
    ] {
        assert!(summaries(declared).contains(refusal), "{refusal}");
    }
}
