//! Tests the validation and the warnings of machines.

use super::*;

fn known(text: &str) -> Given<String> {
    Given::Known(text.to_owned())
}

/// Returns a valid machine that joins a cluster on a LAN.
fn valid() -> Declared {
    Declared {
        name: known("a"),
        mac: known("52-54-00-00-00-0A"),
        network: Given::Known(DeclaredNetwork {
            name: known("lan"),
            cidr: known("192.168.1.0/24"),
            gateway: known("192.168.1.1"),
            dns: Given::Known(vec![known("192.168.1.1")]),
        }),
        address: known("192.168.1.210"),
        role: known("join"),
        ..Declared::default()
    }
}

/// Returns the attribute path of each issue, and asserts that each issue suggests a fix.
fn issue_paths(machine: &Declared) -> Vec<String> {
    let issues = machine.check();
    let place = |issue: &Issue| {
        let text = issue.to_string();
        assert!(
            issue.detail.contains("xpected")
                || issue.detail.contains("Set ")
                || issue.detail.contains("Remove"),
            "{text}"
        );
        text.split(": ").next().unwrap_or_default().to_owned()
    };
    issues.iter().map(place).collect()
}

fn with(change: impl FnOnce(&mut Declared)) -> Declared {
    let mut machine = valid();
    change(&mut machine);
    machine
}

fn network(change: impl FnOnce(&mut DeclaredNetwork)) -> Declared {
    with(|machine| {
        if let Given::Known(network) = &mut machine.network {
            change(network);
        }
    })
}

fn disk(change: impl FnOnce(&mut disk::Declared)) -> Declared {
    let mut disk = disk::Declared::default();
    change(&mut disk);
    with(|machine| machine.install_disk = Given::Known(disk))
}

fn security(tpm: bool, secure_boot: bool) -> Declared {
    let security = DeclaredSecurity {
        tpm: Given::Known(tpm),
        secure_boot: Given::Known(secure_boot),
    };
    with(|machine| machine.security = Given::Known(security))
}

#[test]
fn valid_machines_are_accepted() {
    for machine in [
        valid(),
        with(|machine| machine.role = known("bootstrap")),
        with(|machine| machine.os = known("linux")),
        with(|machine| machine.role = Given::Absent),
        with(|machine| machine.dhcp = Given::Known(true)),
        network(|network| network.gateway = Given::Absent),
        Declared {
            name: known("dhcp-only"),
            mac: known("525400000001"),
            ..Declared::default()
        },
        disk(|disk| disk.id = known("nvme-eui.0025385b")),
        disk(|disk| disk.id = known("sdcard-0123")),
        disk(|disk| (disk.min_size, disk.max_size) = (known("100GB"), known("2TiB"))),
        disk(|disk| (disk.bus, disk.sort_order) = (known("nvme"), known("smallest"))),
        security(false, true),
    ] {
        assert_eq!(issue_paths(&machine), [""; 0], "{machine:?}");
    }
}

#[test]
fn each_fault_is_refused_at_its_attribute() {
    let refused = |path: &str, machine: Declared| {
        assert_eq!(issue_paths(&machine), [path], "{machine:?}");
    };
    for text in ["A_1", "", &"a".repeat(49)] {
        refused("name", with(|machine| machine.name = known(text)));
    }
    for text in ["52:54:00:00:00", "01:00:5e:00:00:01", "eth0"] {
        refused("mac", with(|machine| machine.mac = known(text)));
    }
    refused("role", with(|machine| machine.role = known("leader")));
    refused("os", with(|machine| machine.os = known("IncusOS")));
    for text in [
        "192.168.2.9",
        "192.168.1.0",
        "192.168.1.255",
        "192.168.1.1",
        "192.168.1.210/24",
        "fd00::1",
    ] {
        refused("address", with(|machine| machine.address = known(text)));
    }
    refused("address", with(|machine| machine.address = Given::Absent));

    let host_bits = network(|network| network.cidr = known("192.168.1.5/24"));
    refused("network.cidr", host_bits);
    let spaces = network(|network| network.name = known("L A N"));
    refused("network.name", spaces);
    let incomplete = network(|network| network.gateway = known("192.168.1"));
    refused("network.gateway", incomplete);
    let by_name = network(|network| network.dns = Given::Known(vec![known("dns.lan")]));
    refused("network.dns[0]", by_name);

    for text in ["/dev/disk/by-id/nvme-1", "sda", "nvme0n1", ""] {
        refused("install_disk.id", disk(|disk| disk.id = known(text)));
    }
    refused("install_disk.bus", disk(|disk| disk.bus = known("n v")));
    let fastest = disk(|disk| disk.sort_order = known("fastest"));
    refused("install_disk.sort_order", fastest);
    for text in ["1.5TB", "100 GB"] {
        let malformed = disk(|disk| disk.min_size = known(text));
        refused("install_disk.min_size", malformed);
    }
    let too_small = disk(|disk| disk.max_size = known("10GiB"));
    refused("install_disk.max_size", too_small);
    let swapped = disk(|disk| (disk.min_size, disk.max_size) = (known("2TB"), known("1TB")));
    refused("install_disk.max_size", swapped);

    refused("security", security(false, false));
    let no_address = Declared {
        dhcp: Given::Known(false),
        ..Declared::default()
    };
    refused("dhcp", no_address);
    let linux = |machine| Declared {
        os: known("linux"),
        ..machine
    };
    refused("install_disk", linux(disk(|_| {})));
    refused("security", linux(security(true, true)));
}

#[test]
fn all_issues_are_reported_at_once() {
    let mut machine = network(|network| network.cidr = known("lan"));
    machine.mac = known("x");
    machine.role = known("x");
    machine.address = known("x");
    assert_eq!(
        issue_paths(&machine),
        ["mac", "role", "network.cidr", "address"]
    );
}

#[test]
fn unknown_values_are_not_validated() {
    let unknown = Declared {
        name: known("a"),
        mac: Given::Unknown,
        network: Given::Known(DeclaredNetwork {
            cidr: Given::Unknown,
            ..DeclaredNetwork::default()
        }),
        address: Given::Unknown,
        role: Given::Unknown,
        os: Given::Unknown,
        dhcp: Given::Unknown,
        security: Given::Unknown,
        install_disk: Given::Unknown,
    };
    assert_eq!(issue_paths(&unknown), [""; 0]);
    assert_eq!(unknown.clusterable(), None);
}

#[test]
fn a_member_needs_a_role_and_an_address() {
    assert_eq!(valid().clusterable(), Some(true));
    assert_eq!(
        with(|machine| machine.role = Given::Absent).clusterable(),
        Some(false)
    );
    let without = Declared {
        address: Given::Absent,
        network: Given::Absent,
        ..valid()
    };
    assert_eq!(without.clusterable(), Some(false));
    assert_eq!(without.advice(), [Advice::RoleWithoutAddress]);
    let later = with(|machine| machine.address = Given::Unknown);
    assert_eq!(later.clusterable(), None);
    assert_eq!(later.advice(), []);
}

#[test]
fn warns_about_weaker_encryption() {
    assert_eq!(security(true, false).advice(), [Advice::NoSecureBoot]);
    assert_eq!(security(false, true).advice(), [Advice::NoTpm]);
    assert_eq!(security(true, true).advice(), []);
}
