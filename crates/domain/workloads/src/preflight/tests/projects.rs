//! Tests project limits and restrictions, and conflicts between projects.

use domain_fleet::facts::ForeignVolume;

use super::*;
use crate::rollout::Inputs;

/// If a project sets a limit such as `limits.memory`, each instance must set it too, directly or through a profile.
#[test]
fn project_limit_requires_an_instance_limit_and_counts_profiles() {
    let mut there = Facts {
        project_config: Some(device(&[("limits.memory", "4GiB")])),
        ..facts()
    };
    let missing = "workload.config: The project \"default\" demands `limits.memory`";
    expect(&stateless(1), &there, &[missing]);
    // If the workload is up to date, the rollout creates no instance, so the project limit causes no issue.
    let same = workload("web-g0", &stateless(1).hash());
    assert_eq!(issue_texts(&stateless(1), &there, &[same]), [""; 0]);
    let limits = device(&[("limits.memory", "3GiB")]);
    there.profile_config.insert("default".to_owned(), limits);
    expect(&stateless(1), &there, &[]);
    let no_room = "replicas: The project \"default\" has no room for the app";
    expect(&stateless(2), &there, &[no_room]);
}

#[test]
fn a_limit_of_disk_space_demands_sizes() {
    let declared = with_data(Volume::local("/data"));
    for (limit, expected) in [
        ("limits.disk", 2),
        ("limits.disk.pool.local", 2),
        ("limits.disk.pool.shared", 0),
    ] {
        let there = Facts {
            project_config: Some(device(&[(limit, "10GiB")])),
            ..facts()
        };
        let told = issue_texts(&declared, &there, &[]);
        assert_eq!(told.len(), expected, "{limit}: {told:?}");
    }
}

/// Incus refuses a member outside `restricted.cluster.groups`, even for administrators.
#[test]
fn members_that_the_project_may_not_use_are_left_out() {
    for (restricted, groups, forbidden) in [
        ("true", "apps, edge", vec!["n2"]),
        ("true", "", vec![]),
        ("false", "apps", vec![]),
    ] {
        let there = Facts {
            project_config: Some(device(&[
                ("restricted", restricted),
                ("restricted.cluster.groups", groups),
            ])),
            ..facts()
        };
        let mut members = members(&["n1", "n2"]);
        members[0].groups.push("apps".to_owned());
        let mut seen = of_app("web", &[], &members, &RolloutRecord::default());
        there.annotate(&stateless(1), &mut seen);
        let found: Vec<&str> = seen.forbidden.iter().map(String::as_str).collect();
        assert_eq!(found, forbidden, "{restricted} {groups}");
    }
}

/// The DNS of a managed network ignores projects, so instance names must be unique across them.
#[test]
fn skips_names_that_another_project_uses_on_the_same_network() {
    let nic = |network: &str| {
        let nic = device(&[("type", "nic"), ("network", network)]);
        Devices::from([("eth0".to_owned(), nic)])
    };
    let neighbour = |name: &str, project: &str, network: &str| ClusterInstance {
        name: name.to_owned(),
        project: project.to_owned(),
        devices: nic(network),
        ..ClusterInstance::default()
    };
    let mut there = facts();
    there.networks = device(&[("incusbr0", "bridge"), ("other", "bridge")]);
    there.profiles.insert("default".to_owned(), nic("incusbr0"));
    there.instances = vec![
        neighbour("web-g0", "staging", "incusbr0"),
        neighbour("web-g1", "staging", "other"),
        neighbour("web-g2", "default", "incusbr0"),
    ];
    let mut seen = of_app("web", &[], &members(&["n1"]), &RolloutRecord::default());
    there.annotate(&stateless(1), &mut seen);
    assert_eq!(seen.elsewhere, BTreeSet::from(["web-g0".to_owned()]));
    let steps = crate::rollout::forecast::steps(&Inputs::new(
        &stateless(1),
        &seen,
        &RolloutRecord::default(),
        domain_spec::value::moment::Moment(0),
    ));
    assert_eq!(steps, ["replica 0: create generation 1 from app/v1"]);
}

#[test]
fn a_volume_of_another_project_is_never_attached() {
    let declared = with_data(Volume::local("/data"));
    let other = |pool: &str| ForeignVolume {
        name: "web-data".to_owned(),
        pool: pool.to_owned(),
        project: "staging".to_owned(),
    };
    let mut seen = of_app("web", &[], &members(&["n1"]), &RolloutRecord::default());
    assert_eq!(
        check_foreign_volumes(&declared, &facts(), &seen, &[other("shared")]),
        []
    );
    let told = check_foreign_volumes(&declared, &facts(), &seen, &[other("local")]);
    assert_eq!(told.len(), 1);
    assert!(
        told[0]
            .summary
            .contains("web-data belongs to the project \"staging\"")
    );
    // Once the app has its own volume, a volume of the same name in another project is no conflict.
    seen.volumes.push(data_volume("local", "n1"));
    assert_eq!(
        check_foreign_volumes(&declared, &facts(), &seen, &[other("local")]),
        []
    );
}

#[test]
fn refuses_volume_names_that_are_too_long() {
    let mut declared = exclusive(1);
    declared.name = "a".repeat(40);
    declared
        .volumes
        .insert("b".repeat(24), Volume::local("/data"));
    expect(&declared, &facts(), &[]);
    let limited = Facts {
        volume_name_length: Some(64),
        ..facts()
    };
    expect(
        &declared,
        &limited,
        &["The name of a storage volume is too long"],
    );
}

/// Incus deletes an ephemeral instance when it stops. An upgrade that stops one could therefore not be rolled back.
#[test]
fn an_ephemeral_workload_is_not_stopped_for_its_successor() {
    let mut seen = workload("web-g0", "other");
    seen.ephemeral = true;
    let refused = issue_texts(&exclusive(1), &facts(), &[seen.clone()]);
    assert!(
        refused[0].contains("web-g0 on n1 is ephemeral"),
        "{refused:?}"
    );
    assert_eq!(issue_texts(&stateless(1), &facts(), &[seen]), [""; 0]);
}

#[test]
fn linstor_and_truenas_hold_replicated_volumes() {
    let declared = with_data(volume(VolumeClass::Replicated, None));
    for (driver, refusals) in [("linstor", &[][..]), ("truenas", &[]), ("zfs", &["zfs"])] {
        let mut there = facts();
        there.pools.get_mut("shared").expect("a pool").driver = driver.to_owned();
        expect(&declared, &there, refusals);
    }
}
