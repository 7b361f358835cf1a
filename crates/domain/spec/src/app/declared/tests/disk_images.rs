//! Tests `image.file`, `image.url` and `image.checksum`.

use super::*;

type Change = fn(&mut DeclaredImage);

fn appliance(change: Change) -> Declared {
    Declared {
        workload: oci_as("vm").workload,
        ..image(|image| {
            image.url = known("https://example.org/os.qcow2.xz?token=hunter2");
            image.checksum = known(&format!("sha256:{}", "ab".repeat(32)));
            change(image);
        })
    }
}

#[test]
fn only_the_checksum_of_a_disk_image_gets_into_the_spec() {
    let spec = |change: Change| appliance(change).spec().expect("a spec");
    let stored = serde_json::to_string(&spec(|_| {}).image).expect("a document");
    assert_eq!(stored, r#"{"alias":"disk:abababab-271a413b"}"#);
    let moved = spec(|image| {
        (image.url, image.file) = (Given::Absent, known("os.img"));
        image.checksum = known(&"AB".repeat(32));
    });
    assert_eq!(moved, spec(|_| {}));
    assert_ne!(
        moved.hash(),
        spec(|image| image.checksum = known(&("ab".repeat(31) + "ac"))).hash()
    );
}

#[test]
fn a_mistake_in_a_disk_image_says_what_to_write_and_quotes_no_url() {
    let mistakes: [(Change, &str); 12] = [
        (|image| image.checksum = Given::Absent, "needs a checksum"),
        (
            |image| image.checksum = known("sha256:ab"),
            "64 hexadecimal",
        ),
        (
            |image| image.checksum = known(&"ü".repeat(32)),
            "64 hexadecimal",
        ),
        (
            |image| image.checksum = known(&format!("sha512:{}", "ab".repeat(32))),
            "with 128",
        ),
        (|image| image.url = Given::Absent, "exactly one"),
        (|image| image.file = known("os.img"), "exactly one"),
        (
            |image| image.file = core::mem::take(&mut image.url),
            "set `url` instead",
        ),
        (
            |image| image.url = known("ftp://example.org/hunter2"),
            "https://",
        ),
        (
            |image| image.url = known("https://me:hunter2@example.org/a"),
            "password",
        ),
        (
            |image| image.url = known("https://example.org/a hunter2"),
            "percent-encoding",
        ),
        (|image| image.alias = known("os"), "remove `alias`"),
        (|image| image.track = known("follow"), "remove `track`"),
    ];
    for (mistake, words) in mistakes {
        let app = appliance(mistake);
        let said = format!("{:?} {:?}", app.check(), app.disk_image());
        assert_eq!(app.check().len(), 1, "{words}: {said}");
        assert!(said.contains(words) && !said.contains("hunter2"), "{said}");
    }
}

#[test]
fn all_mistakes_of_a_disk_image_come_at_once() {
    let issues = image(|image| image.url = known("example.org")).check();
    assert_eq!(
        Vec::from_iter(issues.iter().map(|issue| issue.summary.as_str())),
        [
            "The address of a disk image is not valid",
            "A disk image needs a checksum",
            "A disk image can't run as a container",
        ]
    );
}

#[test]
fn unknown_values_of_a_disk_image_wait_for_the_apply() {
    for app in [
        appliance(|image| image.url = Given::Unknown),
        appliance(|image| image.checksum = Given::Unknown),
        image(|image| (image.alias, image.url) = (known("os"), Given::Unknown)),
    ] {
        assert!(matches!(app.spec(), Err(SpecError::Unknown)), "{app:?}");
    }
}
