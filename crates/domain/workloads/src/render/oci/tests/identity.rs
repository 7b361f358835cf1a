//! Tests the host name and the user of OCI containers.

use domain_spec::app::oci::User;

use super::*;
use crate::render::hosts;

#[test]
fn hostname_is_set_unless_the_app_or_the_image_sets_it() {
    let variable =
        |spec: &AppSpec| rendered(spec, Target::default()).remove("environment.HOSTNAME");
    assert_eq!(variable(&app("x", ProcessModel::Incus)), None);
    let mut spec = app("x", ProcessModel::Docker);
    assert_eq!(variable(&spec).as_deref(), Some("db-g0"));
    spec.workload.process.hostname = Some("broker".to_owned());
    assert_eq!(variable(&spec).as_deref(), Some("broker"));
    let mut declared = spec.clone();
    declared.workload.environment = config([("HOSTNAME", "::")]);
    assert_eq!(variable(&declared).as_deref(), Some("::"));
    spec.image.config = Some(ImageConfig {
        variables: Some(["HOSTNAME".to_owned()].into()),
        ..ImageConfig::default()
    });
    assert_eq!(variable(&spec), None);
}

#[test]
fn the_host_name_never_resolves_to_loopback() {
    let target = Target {
        dhcp_bridges: ["br0".to_owned()].into(),
        ..Target::default()
    };
    for (hostname, network, address, expected) in [
        (None, "br0", "10.0.0.5", "10.0.0.5 db-g0"),
        (
            Some("mail.home"),
            "br0",
            "10.0.0.5/24",
            "10.0.0.5 mail.home mail",
        ),
        (None, "br0", "", "ff02::2 ip6-allrouters"),
        (Some("mail"), "br0", "", "0.0.0.0 mail"),
        (None, "lan", "", "0.0.0.0 db-g0"),
    ] {
        let mut spec = app("x", ProcessModel::Docker);
        spec.workload.process.hostname = hostname.map(str::to_owned);
        let nic = config([
            ("type", "nic"),
            ("network", network),
            ("ipv4.address", address),
        ]);
        let file = hosts::file(
            &spec,
            &target,
            "db-g0",
            &config([]),
            &[("eth0".to_owned(), nic)].into(),
            None,
        );
        assert_eq!(
            String::from_utf8_lossy(&file.content).lines().last(),
            Some(expected)
        );
    }
}

#[test]
fn extra_hosts_get_their_address_or_that_of_the_member() {
    let mut spec = app("x", ProcessModel::Docker);
    assert!(!hosts::names_member(&spec));
    spec.workload.process.extra_hosts = config([("host", "host-gateway"), ("nas", "fd00::1")]);
    assert!(hosts::names_member(&spec));
    let member = Some([192, 168, 1, 2].into());
    let file = hosts::file(
        &spec,
        &Target::default(),
        "db-g0",
        &config([]),
        &[].into(),
        member,
    );
    assert!(file.content.ends_with(b"\n192.168.1.2 host\nfd00::1 nas\n"));
}

#[test]
fn a_named_user_gets_its_ids_and_home_from_the_image() {
    let (passwd, groups) = (
        "root:x:0:0::/root:/bin/sh\nwww-data:x:33:34::/var/www:/bin/sh\n",
        "video:x:44:\n",
    );
    for (text, expected) in [
        ("www-data", "/var/www 34 33"),
        ("www-data:video", "/var/www 44 33"),
        ("www-data:5", "/var/www 5 33"),
        ("7:video", "/ 44 7"),
        ("www", "/etc/passwd has no entry \"www\""),
        ("root:audio", "/etc/group has no entry \"audio\""),
    ] {
        let Ok(User::Named(name)) = text.parse() else {
            panic!("{text}")
        };
        let keys = name.resolve(&app("x", ProcessModel::Docker), passwd, groups);
        let result = keys.map_or_else(
            |error| error.to_string(),
            |keys| Vec::from_iter(keys.into_values()).join(" "),
        );
        assert!(result.contains(expected), "{text}: {result}");
    }
    for text in ["", "a:", ":a", "a:1:2", "-1", "a b", "4294967295"] {
        assert!(text.parse::<User>().is_err(), "{text}");
    }
}
