//! Tests the issues for invalid names and fields in `extra_files`.

use crate::fixtures::*;
use crate::refused::only_issue;

/// An extra file must not have the name of a generated file, such as `install`, or a name that IncusOS doesn't read.
#[test]
fn names_that_would_not_be_read_are_refused() {
    for (name, words) in [
        ("install", "generated from attributes"),
        ("applications", "generated from attributes"),
        ("incus", "generated from attributes"),
        ("update", "generated from attributes"),
        ("kernel.json", "does not look for"),
        ("Kernel", "does not look for"),
        ("INSTALL.yaml", "does not look for"),
        ("seed/kernel", "does not look for"),
        ("", "does not look for"),
        (
            "storage",
            "release of IncusOS does not know the seed file storage",
        ),
    ] {
        let (place, summary) = only_issue(&with_file(name, "{}"));
        assert_eq!(place, format!("extra_files[{name:?}]"));
        assert!(summary.contains(words), "{name}: {summary}");
    }
    let detail = with_file("Kernel.YAML", "{}").check().remove(0).detail;
    assert!(detail.contains("Expected \"kernel\""), "{detail}");
}

/// IncusOS refuses unknown fields and wrong types. The provider also refuses a field name that appears twice or has the
/// wrong letter case.
#[test]
fn invalid_contents_are_reported_with_their_path() {
    for (name, text, words) in [
        ("kernel", "", "not JSON"),
        ("kernel", "console: []", "not JSON"),
        ("kernel", "{} {}", "not JSON"),
        ("kernel", "[]", "is a list. Expected an object"),
        ("kernel", "null", "is null. Expected an object"),
        (
            "kernel",
            r#"{"cpu": {}}"#,
            "cpu is a field that IncusOS does not know there",
        ),
        (
            "kernel",
            r#"{"Console": []}"#,
            "Console is a misspelled name",
        ),
        (
            "kernel",
            r#"{"console": [], "console": []}"#,
            "console appears twice",
        ),
        (
            "kernel",
            r#"{"console": {}}"#,
            "console is an object, and a list was expected",
        ),
        ("kernel", r#"{"console": [null]}"#, "console[0] is null"),
        (
            "kernel",
            r#"{"console": [{"baud_rate": 9600}]}"#,
            "console[0].device is missing",
        ),
        (
            "kernel",
            r#"{"console": [{"device": "ttyS0", "baud_rate": "9600"}]}"#,
            "console[0].baud_rate is a string",
        ),
        (
            "kernel",
            r#"{"console": [{"device": "ttyS0", "baud_rate": 9600.0}]}"#,
            "console[0].baud_rate is a number that is not whole",
        ),
        (
            "kernel",
            r#"{"console": [{"device": "ttyS0", "baud_rate": -1}]}"#,
            "is less than 0",
        ),
        (
            "services",
            r#"{"lvm": {"system_id": 9223372036854775808}}"#,
            "lvm.system_id is a number that is not whole, or too large",
        ),
        ("kernel", r#"{"version": 1}"#, "version is not the string"),
        ("provider", r#"{}"#, "name is missing"),
        ("provider", r#"{"name": null}"#, "name is missing"),
        (
            "kernel",
            r#"{"console": [{"device": ""}]}"#,
            "console[0].device is missing",
        ),
        ("provider", r#"{"name": "mirror"}"#, "one of images"),
        (
            "provider",
            r#"{"name": "images", "config": {"url": ""}}"#,
            "config.url is a field",
        ),
        (
            "provider",
            r#"{"name": "operations-center", "config": {"server_url": "https://oc"}}"#,
            "config.server_token is missing",
        ),
        (
            "security",
            r#"{"encryption_recovery_keys": []}"#,
            "encryption_recovery_keys is not allowed",
        ),
        (
            "security",
            r#"{"custom_ca_certs": ["x"]}"#,
            "custom_ca_certs[0] holds no certificate",
        ),
        ("services", r#"{"ceph": {}}"#, "ceph is a field"),
        (
            "services",
            r#"{"ovn": {"enabled": true}}"#,
            "ovn.database is missing",
        ),
        (
            "services",
            r#"{"tailscale": {"serve_port": 8443}}"#,
            "tailscale.serve_port is 8443",
        ),
        (
            "services",
            r#"{"tailscale": {"serve_port": 70000}}"#,
            "not a port",
        ),
        (
            "services",
            r#"{"tailscale": {"port": 41641}}"#,
            "the release 202608220000 does not know",
        ),
        (
            "operations-center",
            r#"{"preseed": {"system_security": {"acme": {"agree": true}}}}"#,
            "preseed.system_security.acme.agree",
        ),
    ] {
        let seed = with_file(name, text);
        let (place, summary) = only_issue(&seed);
        let detail = seed.check().remove(0).detail;
        assert_eq!(place, format!("extra_files[{name:?}]"), "{summary}");
        assert!(detail.contains(words), "{text}: {detail}");
    }
    let several = with_file("kernel", r#"{"a": 1, "b": 2, "console": 3}"#);
    assert_eq!(
        several.check().len(),
        3,
        "all errors of a file must be reported at once"
    );
}

#[test]
fn pools_share_neither_name_nor_disk() {
    let pool = |name: &str, disk: &str| {
        format!(r#"{{"name": {name:?}, "type": "zfs-raid0", "devices": [{disk:?}]}}"#)
    };
    for (first, second, words) in [
        (
            pool("a", "x"),
            pool("a", "y"),
            "pools[1].name is the name of an earlier pool",
        ),
        (
            pool("a", "x"),
            pool("b", "x"),
            "pools[1] uses a disk that is already in use",
        ),
    ] {
        let text = format!(r#"{{"pools": [{first}, {second}]}}"#);
        let seed = set(
            with_file("storage", &text),
            "incusos_release",
            "202610161222",
        );
        let detail = seed.check().remove(0).detail;
        assert!(detail.contains(words), "{detail}");
    }
}

/// Notepad writes a byte order mark, which IncusOS would refuse.
#[test]
fn a_byte_order_mark_is_stripped() {
    let seed = with_file("kernel", "\u{feff}{\r\n\"console\": []}\r\n");
    assert_eq!(seed.check(), []);
    let rendered = seed.render(None);
    let text = rendered["kernel.json"].known().expect("a file");
    assert!(text.starts_with('{') && !text.contains('\r'), "{text:?}");
}

/// Each of these settings would leave the machine without a network.
#[test]
fn network_settings_that_incusos_would_refuse_are_refused() {
    for (text, words) in [
        (
            r#"{"time": {}}"#,
            "time is generated from the attribute time",
        ),
        (
            r#"{"dns": {"hostname": "x"}}"#,
            "dns.hostname is generated from the attribute machine.name",
        ),
        (
            r#"{"interfaces": [{"name": "uplink", "roles": []}]}"#,
            "interfaces[0].roles is generated from",
        ),
        (
            r#"{"interfaces": [{"name": "lan2"}]}"#,
            "interfaces[0].hwaddr is not a MAC",
        ),
        (
            r#"{"interfaces": [{"name": "lan2", "hwaddr": "52:54:00:AA:00:01"}]}"#,
            "Expected \"52:54:00:aa:00:01\"",
        ),
        (
            r#"{"interfaces": [{"name": "lan2", "hwaddr": "52:54:00:ab:cd:0e"}]}"#,
            "uses the NIC of machine.mac",
        ),
        (
            r#"{"bonds": [{"name": "both", "mode": "802.3ad", "members": ["52:54:00:AB:CD:0E"]}]}"#,
            "uses the NIC of machine.mac",
        ),
        (
            r#"{"bonds": [{"name": "uplink", "mode": "802.3ad", "members": ["52:54:00:00:00:01"]}]}"#,
            "the name of another device",
        ),
        (
            r#"{"bonds": [{"name": "b", "mode": "lacp", "members": []}]}"#,
            "bonds[0].mode",
        ),
        (
            r#"{"vlans": [{"name": "v", "parent": "lan", "id": 5}]}"#,
            "vlans[0].parent is not an interface",
        ),
        (
            r#"{"vlans": [{"name": "v", "parent": "uplink", "id": 4095}]}"#,
            "vlans[0].id is too large",
        ),
        (
            r#"{"vlans": [{"name": "v", "parent": "uplink", "id": 5, "addresses": ["10.0.0.1"]}]}"#,
            "addresses[0] is not an address",
        ),
        (
            r#"{"vlans": [{"name": "v", "parent": "uplink", "id": 5, "routes": [{"to": "default", "via": "10.0.0.1"}]}]}"#,
            "routes[0] is not a route",
        ),
        (
            r#"{"interfaces": [{"name": "uplink", "firewall_rules": [{"action": "drop", "port": 22}]}]}"#,
            "only one of `port`",
        ),
        (
            r#"{"interfaces": [{"name": "uplink", "mtu": 9001}]}"#,
            "mtu is too large",
        ),
    ] {
        let issues = with_file("network", text).check();
        assert!(
            issues.len() == 1 && issues[0].detail.contains(words),
            "{text}: {issues:?}"
        );
    }
}

/// The `tailscale` attribute conflicts with a `tailscale` section in the extra file `services`.
#[test]
fn tailscale_is_declared_once() {
    let mut seed = with_file("services", r#"{"tailscale": {"enabled": true}}"#);
    assert_eq!(seed.check(), []);
    seed.tailscale = domain_spec::value::given::Given::Known(tailscale());
    let (place, summary) = only_issue(&seed);
    assert_eq!(
        (place.as_str(), summary.contains("twice")),
        ("extra_files[\"services\"]", true)
    );
}

/// A private key is refused outside of fields such as `tls_client_key`. The validation issue doesn't quote the key.
#[test]
fn private_keys_are_accepted_only_in_key_fields() {
    let key = "-----BEGIN PRIVATE KEY-----\nMC4CAQ==\n-----END PRIVATE KEY-----\n";
    let ovn = |field: &str| {
        serde_json::json!({ "ovn": { "database": "ssl:192.168.1.9:6641", field: key } }).to_string()
    };
    assert_eq!(with_file("services", &ovn("tls_client_key")).check(), []);
    for field in ["tunnel_address", "tls_client_certificate", key] {
        let issues = with_file("services", &ovn(field)).check();
        assert_eq!(issues.len(), 1, "{issues:?}");
        assert!(!issues[0].to_string().contains("MC4CAQ"), "{}", issues[0]);
    }
}
