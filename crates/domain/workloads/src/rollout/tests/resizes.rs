//! Tests that enlarging a volume keeps the workload.

use super::*;

const GIB: u64 = 1 << 30;

/// Returns the steps after the spec changes from image v1 with a 1 GiB volume to `image` with `declared` GiB. `actual`
/// is the volume's current size in GiB.
fn steps(image: &str, declared: u64, actual: u64, has_unsized_hash: bool) -> String {
    let mut there = fixture_with(
        "alone data",
        "0 g0 v1 running healthy @m1, volume 0 data @m1",
    );
    there.observation.volumes[0].size = Some(actual * GIB);
    if has_unsized_hash {
        there.observation.workloads[0].unsized_spec = spec("v1 x1 alone data").unsized_hash();
    }
    let mut spec = spec(&format!("{image} x1 alone data"));
    spec.volumes
        .values_mut()
        .for_each(|volume| volume.size = Some(declared * GIB));
    summarize(&decide(&there.inputs(&spec)))
}

#[test]
fn only_larger_volumes_keep_the_workload() {
    let (resize, keep) = (
        "replica 0: resize volume data",
        "web-0-g0: keep as up to date",
    );
    assert_eq!(steps("v1", 2, 1, true), format!("{resize}; {keep}; again"));
    // An older provider version created the workload, so the workload has no `unsized_spec` hash.
    assert_eq!(
        steps("v1", 2, 1, false),
        format!("{keep}; {resize}; {keep}; again")
    );
    // An interrupted apply or a person has resized the volume.
    assert_eq!(steps("v1", 2, 2, true), format!("{keep}; again"));
    for (image, declared, actual) in [("v2", 2, 1), ("v2", 2, 2), ("v1", 2, 3)] {
        for has_unsized_hash in [false, true] {
            assert!(!steps(image, declared, actual, has_unsized_hash).contains(keep));
        }
    }
}

#[test]
fn an_abandoned_resize_is_undone_only_by_growing() {
    assert_eq!(steps("v1", 1, 2, true), "converged");
    assert!(steps("v1", 1, 0, true).starts_with("replica 0: resize volume data; "));
}
