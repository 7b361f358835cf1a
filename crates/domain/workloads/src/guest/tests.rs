//! Tests what an app expects from the guest of a virtual machine.

use domain_spec::app::place::Place;
use domain_spec::app::{AppType, Replicas};
use domain_spec::image::{Image, ImageReference};

use super::*;

pub(crate) fn machine() -> AppSpec {
    let image = Image::local(ImageReference::Alias("v1".to_owned()));
    let mut spec = AppSpec::new("box", AppType::GenericExclusive, Replicas::Count(1), image);
    spec.workload.kind = Kind::Vm;
    spec
}

fn with_mounts(table: &str) -> Guest {
    Guest::Answers {
        mounts: Some(table.to_owned()),
    }
}

#[test]
fn only_a_virtual_machine_without_a_check_needs_incus_agent() {
    let mut spec = machine();
    let expected = Expectations::of(&spec, true);
    assert_eq!(expected.unmet_by(&Guest::Silent), [Unmet::Boot]);
    assert_eq!(expected.unmet_by(&with_mounts("")), []);
    assert!(Expectations::of(&spec, false).is_empty());
    spec.workload.kind = Kind::Container;
    assert!(Expectations::of(&spec, true).is_empty());
}

#[test]
fn a_volume_counts_only_if_the_guest_has_mounted_it() {
    let expected = Expectations {
        mounts: vec![("data".to_owned(), "/my data".to_owned())],
        ..Expectations::default()
    };
    for (guest, is_met) in [
        (
            with_mounts("incus_data /var/elsewhere virtiofs rw 0 0"),
            true,
        ),
        (with_mounts("incus_Zm9v /my\\040data 9p rw 0 0"), true),
        (with_mounts("/dev/sda8 /my\\040data ext4 rw 0 0"), false),
        (with_mounts("incus_data2 /other virtiofs rw 0 0"), false),
        (Guest::Answers { mounts: None }, true),
        (Guest::Silent, false),
    ] {
        assert_eq!(expected.unmet_by(&guest).is_empty(), is_met, "{guest:?}");
    }
}

#[test]
fn cloud_init_needs_incus_agent_or_its_disk() {
    let mut spec = machine();
    spec.workload.config = [("cloud-init.user-data".to_owned(), "{}".to_owned())].into();
    let unmet = |devices, guest| {
        Expectations::default()
            .with_cloud_init(&spec, &devices)
            .unmet_by(&guest)
    };
    assert_eq!(unmet(Devices::new(), Guest::Silent), [Unmet::CloudInit]);
    assert_eq!(unmet(Devices::new(), with_mounts("")), []);
    let disk = [("source".to_owned(), "cloud-init:config".to_owned())].into();
    assert_eq!(unmet([("seed".to_owned(), disk)].into(), Guest::Silent), []);
}

#[test]
fn the_plan_warns_once_about_the_variables_of_a_virtual_machine() {
    let with = AppSpec {
        secrets: Some(0),
        ..machine()
    };
    assert!(environment_warning(&with, Some(&machine())).is_some());
    assert_eq!(environment_warning(&with, Some(&with)), None);
    assert_eq!(environment_warning(&machine(), None), None);
}

#[test]
fn strict_mode_fails_a_machine_that_serves_only_after_an_edit() {
    let (spec, mut rollout_record) = (machine(), RolloutRecord::default());
    let workload = Workload {
        spec: spec.hash(),
        ..Workload::running("box-g0", Place::FIRST, None)
    };
    let expected = Expectations::of(&spec, true);
    assert!(expected.apply_to(&workload, &spec, &rollout_record, None));
    rollout_record
        .slots
        .entry(Place::FIRST)
        .or_default()
        .serving = Some(workload.generation);
    assert!(!expected.apply_to(&workload, &spec, &rollout_record, None));
    let edited = KeptState::Edited {
        revert_restarts: true,
    };
    assert!(expected.apply_to(&workload, &spec, &rollout_record, Some(edited)));
}
