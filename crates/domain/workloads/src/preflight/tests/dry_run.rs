//! Tests the content of the dry-run profile, and the messages for settings that Incus refuses.

use super::*;
use crate::preflight::dry_run::DryRun;

fn declared() -> AppSpec {
    let mut declared = exclusive(1);
    let workload = &mut declared.workload;
    workload.config = device(&[("limits.memory", "1GiB")]);
    workload.environment = device(&[("MOTD", "hello")]);
    let nic = device(&[("type", "nic"), ("network", "lan")]);
    workload.devices.insert("eth0".to_owned(), nic);
    declared
}

/// An upgrade that changes only the image needs no dry run.
#[test]
fn skips_settings_that_a_running_workload_has() {
    let declared = declared();
    let trial = DryRun::of(&declared);
    let mut seen = workload("web-g0", "other");
    let config = seen.config.get_or_insert_default();
    config.extend(trial.config.clone());
    let mut devices = trial.devices.clone();
    // The running workload also has a MAC address that Incus generated. This must not count as a difference.
    let nic = devices.entry("eth0".to_owned()).or_default();
    nic.insert("hwaddr".to_owned(), "10:66:6a:00:00:01".to_owned());
    let there = Facts {
        instances: vec![ClusterInstance {
            name: "web-g0".to_owned(),
            project: "default".to_owned(),
            devices,
            ..ClusterInstance::default()
        }],
        ..facts()
    };
    assert!(trial.is_already_accepted(&declared, &there, &[seen.clone()]));
    let change = |change: fn(&mut AppSpec)| {
        let mut declared = declared.clone();
        change(&mut declared);
        DryRun::of(&declared).is_already_accepted(&declared, &there, &[seen.clone()])
    };
    assert!(!change(|app| {
        app.workload
            .environment
            .insert("MOTD".to_owned(), "a\nb".to_owned());
    }));
    assert!(!change(|app| {
        let nic = app.workload.devices.entry("eth0".to_owned()).or_default();
        nic.insert("mtu".to_owned(), "9000".to_owned());
    }));
}

/// The dry run omits a disk's `recursive`, because the member that validates the disk may lack its source folder.
#[test]
fn omits_settings_that_depend_on_the_member() {
    let mut declared = declared();
    let disk = [("type", "disk"), ("source", "/srv"), ("path", "/srv")];
    let recursive = [disk.as_slice(), &[("recursive", "true")]].concat();
    let devices = &mut declared.workload.devices;
    devices.insert("srv".to_owned(), device(&recursive));
    assert_eq!(DryRun::of(&declared).devices["srv"], device(&disk));
}

/// Most Incus errors don't name the invalid key. So if Incus refuses the dry run, each setting is tried separately.
#[test]
fn reports_incus_errors_at_the_setting() {
    let declared = declared();
    let reasons = [
        "Unknown configuration key: limits.memory",
        "Environment variables cannot contain line breaks",
        "Device validation failed for \"eth0\": Invalid value for device option \"mtu\": not an integer",
    ];
    let parts = DryRun::of(&declared).parts(&declared).into_iter();
    let told = parts
        .zip(reasons)
        .map(|(part, reason)| part.refusal(reason).to_string());
    let expected = [
        "workload.config[\"limits.memory\"]: Incus doesn't know limits.memory. Correct the spelling",
        "workload.environment[\"MOTD\"]: Incus refuses the environment variable MOTD. Incus says: Environment variables cannot",
        "workload.devices[\"eth0\"][\"mtu\"]: Incus refuses the device eth0. Incus says: Invalid value",
    ];
    let told: Vec<String> = told.collect();
    assert_eq!(told.len(), expected.len());
    for (told, expected) in told.iter().zip(expected) {
        assert!(told.starts_with(expected), "{told}");
    }
}
