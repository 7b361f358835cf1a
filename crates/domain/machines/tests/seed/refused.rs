//! Tests the issues for invalid machines, certificates, applications and releases in a seed.

use domain_machines::install::seed::{Advice, Declared};
use domain_spec::value::given::Given;

use crate::fixtures::*;

/// Asserts that the seed has exactly one issue and that the issue suggests a fix. Returns the issue's path and summary.
pub(crate) fn only_issue(seed: &Declared) -> (String, String) {
    let issues = seed.check();
    let all: Vec<String> = issues.iter().map(ToString::to_string).collect();
    assert_eq!(issues.len(), 1, "{all:#?}");
    let (place, _) = all[0].split_once(": ").expect("a path");
    let detail = &issues[0].detail;
    let helps = ["xpected", "emove ", "Set "];
    assert!(helps.iter().any(|word| detail.contains(word)), "{detail}");
    assert!(!issues[0].summary.ends_with('.'), "{}", issues[0].summary);
    (place.to_owned(), issues[0].summary.clone())
}

/// Asserts that the seed has exactly one issue, at `path` and with `words` in its summary.
#[track_caller]
pub(crate) fn refused(seed: Declared, path: &str, words: &str) {
    let (seen, summary) = only_issue(&seed);
    assert_eq!(seen, path, "{summary}");
    assert!(summary.contains(words), "{path}: {summary}");
}

/// Like [`refused`], after setting the attribute at `path` to `value`.
#[track_caller]
pub(crate) fn invalid(seed: Declared, path: &str, value: &str, words: &str) {
    refused(set(seed, path, value), path, words);
}

/// Like [`refused`], after unsetting the attribute at `path`.
#[track_caller]
pub(crate) fn required(seed: Declared, path: &str, words: &str) {
    refused(without(seed, path), path, words);
}

#[test]
fn a_machine_that_could_not_boot_is_refused() {
    invalid(join(), "machine.name", "Node", "machine name");
    invalid(join(), "machine.mac", "eth0", "MAC address");
    invalid(join(), "machine.os", "linux", "Linux has no seed");
    invalid(smallest(), "machine.install_disk.id", "/dev/sda", "disk");
    required(join(), "machine.mac", "no mac");
    required(join(), "machine.name", "no name");
    required(join(), "machine.network.cidr", "no CIDR");
    let gateway = "machine.network.gateway";
    invalid(join(), gateway, "192.168.2.1", "cannot be reached");
    invalid(join(), gateway, "192.168.1.255", "cannot be reached");
    required(join(), gateway, "no gateway");

    let no_network = changed(join(), |seed| seed.machine.network = Given::Absent);
    refused(no_network, "machine.network", "no network");
    let no_dhcp = changed(smallest(), |seed| seed.machine.dhcp = Given::Known(false));
    refused(no_dhcp, "machine.dhcp", "needs an address or DHCP");
    let dns = |servers| {
        changed(join(), |seed| {
            get_or_default(&mut seed.machine.network).dns = servers
        })
    };
    refused(dns(list(&[])), "machine.network.dns", "no resolver");
    refused(dns(Given::Absent), "machine.network.dns", "no resolver");
    let null_server = dns(Given::Known(vec![Given::Absent]));
    refused(null_server, "machine.network.dns[0]", "is null");
}

#[test]
fn certificates_that_do_not_fit_the_role_are_refused() {
    let both = format!("{BREAK_GLASS}{JOINER}");
    let key =
        format!("{BREAK_GLASS}-----BEGIN PRIVATE KEY-----\nMC4CAQ==\n-----END PRIVATE KEY-----\n");
    let request =
        "-----BEGIN CERTIFICATE REQUEST-----\nMC4CAQ==\n-----END CERTIFICATE REQUEST-----\n";
    let cut = &BREAK_GLASS[..200];
    let not_x509 = "-----BEGIN CERTIFICATE-----\nMC4CAQ==\n-----END CERTIFICATE-----\n";
    let stray = BREAK_GLASS.replace("MII", "M!I");
    let (joiner, break_glass) = ("joiner_certificate", "break_glass_certificate");
    required(join(), joiner, "no joiner certificate");
    invalid(bootstrap(), joiner, JOINER, "Only a machine that joins");
    invalid(smallest(), joiner, JOINER, "Only a machine that joins");
    invalid(join(), joiner, BREAK_GLASS, "is the break-glass");
    let crlf = BREAK_GLASS.replace('\n', "\r\n");
    invalid(join(), joiner, &crlf, "is the break-glass");
    invalid(
        join(),
        joiner,
        "joiner.crt",
        "joiner certificate is not valid",
    );
    required(join(), break_glass, "no break-glass");
    for (text, reason) in [
        ("", "holds no certificate"),
        (&both, "holds 2 certificates"),
        (&key, "holds a private key"),
        (request, "holds another PEM block"),
        (cut, "is damaged"),
        (&stray, "is damaged"),
        (not_x509, "is not an X.509 certificate"),
    ] {
        let seed = set(join(), "break_glass_certificate", text);
        let detail = seed.check().remove(0).detail;
        assert!(detail.contains(reason), "{detail}");
        refused(seed, break_glass, "break-glass certificate is not valid");
    }
    let spelled = format!("Subject: CN=x\r\n\r\n{crlf}");
    let other = set(join(), "break_glass_certificate", &spelled);
    assert_eq!(other.check(), []);
    assert!(
        other.render(Some(&keys())) == join().render(Some(&keys())),
        "PEM formatting must not change the rendered files"
    );
}

#[test]
fn applications_that_would_not_be_installed_are_refused() {
    let with = |names: &[&str]| changed(bootstrap(), |seed| seed.applications = list(names));
    refused(with(&[]), "applications", "empty list");
    for (names, index, words) in [
        (&["incus", "Incus"][..], 1, "does not know"),
        (&["docker"], 0, "does not know"),
        (&["debug", "incus", "debug"], 2, "twice"),
        (&["incus", "operations-center"], 1, "two primary"),
        (&["incus-lts-7.0", "incus"], 1, "two primary"),
        (&["migration-manager"], 0, "must run Incus"),
    ] {
        refused(with(names), &format!("applications[{index}]"), words);
    }
    let null = changed(bootstrap(), |seed| {
        seed.applications = Given::Known(vec![Given::Absent])
    });
    refused(null, "applications[0]", "null");
    for names in [
        &["incus"][..],
        &["incus-lts-7.0", "openfga"],
        &["gpu-support"],
    ] {
        assert_eq!(with(names).check(), [], "{names:?}");
    }
    let alone = changed(smallest(), |seed| {
        seed.applications = list(&["migration-manager"]);
    });
    assert_eq!(alone.check(), [], "a standalone machine needs no Incus");
}

#[test]
fn an_invalid_release_is_refused() {
    for text in ["", "stable", "20260927", "202601010000", "202609271243 "] {
        let seed = set(join(), "incusos_release", text);
        refused(seed, "incusos_release", "release of IncusOS is not valid");
    }
}

#[test]
fn valid_but_risky_seeds_get_warnings() {
    let endpoint = "wireguard.hub.endpoint";
    let (min, order) = (
        "machine.install_disk.min_size",
        "machine.install_disk.sort_order",
    );
    for (seed, expected) in [
        (bootstrap(), vec![]),
        (with_overlay(join()), vec![]),
        (smallest(), vec![Advice::PlainServer]),
        (
            set(with_overlay(join()), endpoint, "203.0.113.9:51820"),
            vec![Advice::HubByAddress],
        ),
        (
            set(with_overlay(join()), endpoint, "[2001:db8::1]:51820"),
            vec![Advice::HubByAddress],
        ),
        (set(join(), order, "smallest"), vec![]),
        (set(join(), min, "50GiB"), vec![]),
        (
            set(set(join(), order, "smallest"), min, "50GB"),
            vec![Advice::SmallDisk],
        ),
        (set(join(), order, "largest"), vec![]),
        (
            changed(bootstrap(), |seed| seed.machine.address = Given::Unknown),
            vec![],
        ),
    ] {
        assert_eq!(seed.advice(), expected);
    }
}
