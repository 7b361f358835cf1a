//! Tests which apps can keep their root disk.

use super::*;

fn machine(keep: Given<bool>, size: Given<String>) -> Declared {
    Declared {
        r#type: known("generic-exclusive"),
        replicas: known("1"),
        image: Given::Known(DeclaredImage {
            alias: known("haos"),
            ..DeclaredImage::default()
        }),
        root_disk: Given::Known(DeclaredRootDisk { keep, size }),
        ..valid_app()
    }
}

fn refusals(declared: &Declared) -> Vec<String> {
    Vec::from_iter(declared.check().into_iter().map(|one| one.summary))
}

#[test]
fn only_a_kept_root_disk_has_a_size() {
    for (keep, count) in [
        (Given::Known(true), 0),
        (Given::Unknown, 0),
        (Given::Known(false), 1),
    ] {
        assert_eq!(refusals(&machine(keep, known("32GiB"))).len(), count);
    }
    assert_eq!(
        refusals(&machine(Given::Known(true), known("large"))).len(),
        1
    );
}

#[test]
fn names_all_reasons_against_keeping_a_root_disk() {
    let declared = Declared {
        r#type: known("generic-stateless"),
        replicas: known("2"),
        image: Given::Known(DeclaredImage {
            reference: known("docker.io/library/nginx:1"),
            ..DeclaredImage::default()
        }),
        ..machine(Given::Known(true), Given::default())
    };
    let subjects = ["of this type", "with several replicas", "with an OCI image"];
    assert_eq!(
        refusals(&declared),
        subjects.map(|one| format!("An app {one} can't keep its root disk"))
    );
}
