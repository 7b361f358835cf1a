//! Tests the host name and the user of OCI containers.

use domain_spec::app::oci::User;
use domain_spec::app::oci::user::{Accounts, needs_accounts};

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

const ACCOUNTS: Accounts = Accounts {
    passwd: "root:x:0:0::/root:/bin/sh\nwww-data:x:33:34::/var/www:/bin/sh\n",
    group: "video:x:44:\nweb:x:50:other,www-data\nwheel:x:10:root\n",
};

fn with_user(user: &str, has_launcher: bool) -> AppSpec {
    let mut spec = app("x", ProcessModel::Docker);
    spec.workload.process.user = user.parse().ok();
    spec.image.has_launcher = has_launcher;
    spec
}

/// Returns the values that change: `HOME`, the gid, the uid and the ids for the launcher.
fn identity(spec: &AppSpec, mut keys: Config) -> String {
    let raw = rendered(spec, Target::default())
        .remove("raw.lxc")
        .expect("raw.lxc");
    keys.insert("raw.lxc".to_owned(), raw.clone());
    let identity = match ACCOUNTS.resolve(spec, &keys) {
        Ok(identity) => identity,
        Err(error) => return error.to_string(),
    };
    let changes = identity.changes(&keys);
    keys.extend(changes.clone());
    assert_eq!(identity.changes(&keys), Config::new(), "a second time");
    let values = Vec::from_iter(changes.into_values()).join(" ");
    let as_root = "lxc.init.uid = 0\nlxc.init.gid = 0\nlxc.environment = HOMELAB_IDS=";
    values.replace(&format!("{raw}\n{as_root}"), "+")
}

#[test]
fn a_user_gets_its_ids_groups_and_home_from_the_image() {
    for (user, expected) in [
        ("www-data", "/var/www 34 33 +33,34,50"),
        ("33", "/var/www 34 33 +33,34,50"),
        ("www-data:video", "/var/www 44 33"),
        ("33:5", "/var/www 5 33"),
        ("7:video", "/ 44 7"),
        ("7", "/ 0 7"),
    ] {
        assert_eq!(identity(&with_user(user, true), config([])), expected);
    }
    for (user, expected) in [
        ("www", "/etc/passwd has no entry \"www\""),
        ("root:audio", "/etc/group has no entry \"audio\""),
    ] {
        assert!(identity(&with_user(user, true), config([])).contains(expected));
    }
    for text in ["", "a:", ":a", "a:1:2", "-1", "a b", "4294967295"] {
        assert!(text.parse::<User>().is_err(), "{text}");
    }
}

#[test]
fn a_generation_without_the_launcher_keeps_its_identity() {
    let named = with_user("www-data", false);
    assert_eq!(identity(&named, config([])), "/var/www 34 33");
    assert!(!needs_accounts(&with_user("33", false)));
}

#[test]
fn the_user_of_the_image_gets_its_groups_and_the_declared_ones() {
    let mut spec = with_user("", true);
    assert!(!needs_accounts(&spec));
    spec.image.config.as_mut().expect("a config").user = Some("www-data".to_owned());
    assert!(needs_accounts(&spec));
    let keys = config([("oci.uid", "33"), ("oci.gid", "34")]);
    assert_eq!(identity(&spec, keys.clone()), "+33,34,50");
    spec.workload.process.groups = words("video 109");
    assert_eq!(identity(&spec, keys.clone()), "+33,34,44,50,109");
    spec.workload.process.groups = words("render");
    assert!(identity(&spec, keys).contains("no entry \"render\"; correct `workload.groups`"));
}

#[test]
fn a_numeric_user_keeps_a_home_that_may_have_its_data() {
    let mut spec = with_user("7:7", true);
    let home = |path| config([("environment.HOME", path)]);
    assert_eq!(identity(&spec, home("/root")), "/ 7 7");
    assert_eq!(identity(&spec, home("/of/a/profile")), "7 7");
    for (path, expected) in [("/data", "/ 7 7"), ("/root", "7 7"), ("/root/.app", "7 7")] {
        spec.volumes = [("data".to_owned(), Volume::local(path))].into();
        assert_eq!(identity(&spec, home("/root")), expected, "{path}");
    }
}

#[test]
fn without_the_capabilities_lxc_sets_the_user_and_declared_groups_are_refused() {
    for (lines, is_possible) in [
        ("lxc.cap.drop = net_raw mknod", true),
        ("lxc.cap.drop = net_raw\nlxc.cap.drop = setgid", false),
        ("lxc.cap.drop = setgid\nlxc.cap.drop =", true),
        ("lxc.cap.drop =\nlxc.cap.keep = none", false),
        ("lxc.cap.keep = chown setgid setuid", true),
    ] {
        let mut spec = with_user("www-data", true);
        spec.workload.config = config([("raw.lxc", lines)]);
        assert_eq!(
            identity(&spec, config([])).contains('+'),
            is_possible,
            "{lines}"
        );
        spec.workload.process.groups = words("video");
        let is_refused = identity(&spec, config([])).contains("`workload.groups` needs");
        assert_eq!(is_refused, !is_possible, "{lines}");
    }
}
