//! Tests which devices a virtual machine can have.

use super::*;

/// Returns the number of issues of an exclusive app with one device, such as `type=nic nictype=ipvlan`.
fn refusals(kind: &str, migrates: bool, device: &str) -> usize {
    let settings = device.split(' ').map(|pair| match pair.split_once('=') {
        Some((key, value)) => (key.to_owned(), known(value)),
        None => (pair.to_owned(), Given::Unknown),
    });
    let devices = [("one".to_owned(), Given::Known(settings.collect()))];
    let declared = Declared {
        r#type: known("generic-exclusive"),
        replicas: known("1"),
        live_migration: Given::Known(migrates),
        workload: Given::Known(DeclaredWorkload {
            kind: known(kind),
            devices: Given::Known(devices.into()),
            ..DeclaredWorkload::default()
        }),
        ..valid_app()
    };
    declared.check().len()
}

#[test]
fn a_virtual_machine_refuses_the_devices_of_containers() {
    for device in [
        "type=unix-char source=/dev/ttyUSB0",
        "type=unix-block source=/dev/sdb",
        "type=unix-hotplug vendorid=1a86",
        "type=nic nictype=ipvlan parent=eth0",
        "type=gpu gputype=mig",
        "type=proxy listen=tcp:0.0.0.0:80 connect=tcp:127.0.0.1:80",
    ] {
        let found = ["container", "vm"].map(|kind| refusals(kind, false, device));
        assert_eq!(found, [0, 1], "{device}");
    }
}

#[test]
fn live_migration_refuses_what_belongs_to_a_member() {
    for device in [
        "type=usb vendorid=1a86",
        "type=pci address=01:00.0",
        "type=gpu",
        "type=nic nictype=sriov parent=eth0",
        "type=disk source=/srv path=/srv",
        "type=disk pool=shared source=data io.bus=nvme",
    ] {
        let found = [false, true].map(|migrates| refusals("vm", migrates, device));
        assert_eq!(found, [0, 1], "{device}");
    }
}

#[test]
fn a_migrating_machine_keeps_the_devices_that_incus_accepts() {
    for device in [
        "type=disk source=cloud-init:config",
        "type=disk pool=local path=/",
        "type=nic network=incusbr0",
        "type=proxy nat=true listen=tcp:192.0.2.1:80 connect=tcp:0.0.0.0:80",
        "type=proxy nat listen=tcp:192.0.2.1:80 connect=tcp:0.0.0.0:80",
    ] {
        assert_eq!(refusals("vm", true, device), 0, "{device}");
    }
}
