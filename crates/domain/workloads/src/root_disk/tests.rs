//! Tests the settings of kept workloads and of their carriers.

use domain_spec::app::key;

use super::*;

const INSTANCE_ID: &str = "volatile.cloud-init.instance-id";
const MAC: &str = "volatile.eth0.hwaddr";

fn config<const N: usize>(pairs: [(&str, &str); N]) -> Config {
    pairs
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

fn declared(app: &str) -> Settings {
    let devices = [
        (
            "root".to_owned(),
            config([("type", "disk"), ("path", "/"), ("pool", "local")]),
        ),
        ("eth0".to_owned(), config([("type", "nic")])),
    ];
    Settings::new(
        String::new(),
        config([(key::APP, app), ("environment.TOKEN", "secret")]),
        devices.into(),
        None,
    )
}

fn machine(own: Settings) -> Machine {
    Machine {
        kind: Kind::Vm,
        expanded_config: own.config.clone(),
        expanded_devices: own.devices.clone(),
        own,
    }
}

fn running() -> Machine {
    let mut own = declared("home");
    own.config.extend(config([
        (INSTANCE_ID, "first"),
        (MAC, "10:66:6a:00:00:01"),
        ("security.secureboot", "false"),
    ]));
    own.devices
        .insert("keys".to_owned(), config([("type", "tpm")]));
    machine(own)
}

#[test]
fn a_copy_has_the_tpm_and_the_firmware_keys_but_no_network_or_secret() {
    let copy = running().carrier_of_copy("local");
    assert_eq!(
        [&copy.devices["keys"]["type"], &copy.devices["eth0"]["type"]],
        ["tpm", "none"]
    );
    assert_eq!(
        [
            &copy.config["security.secureboot"],
            &copy.config["environment.TOKEN"]
        ],
        ["false", ""]
    );
}

#[test]
fn cloud_init_runs_again_only_for_another_app_or_mac_address() {
    let keys = |wanted| machine(machine(running().carrier()).attached(wanted)).identity_keys();
    let same = keys(declared("home"));
    assert_eq!(
        [&same[INSTANCE_ID], &same[MAC]],
        ["first", "10:66:6a:00:00:01"]
    );

    let mut new_card = declared("home");
    new_card.devices.insert(
        "eth0".to_owned(),
        config([("type", "nic"), ("hwaddr", "10:66:6a:00:00:02")]),
    );
    for other in [declared("clone"), new_card].map(keys) {
        assert!(
            !other.contains_key(INSTANCE_ID) && !other.contains_key(MAC),
            "{other:?}"
        );
    }
}

#[test]
fn an_edit_that_runs_twice_still_reverts_to_the_first_settings() {
    let mut wanted = declared("home");
    wanted.config.extend(config([("limits.cpu", "4")]));
    let edit = |before: Machine| machine(before.edited(wanted.clone(), Vec::new()));
    let mut expected = running().own.config;
    expected.extend(marks());
    assert_eq!(edit(edit(running())).reverted().config, expected);
}

#[test]
fn a_live_edit_leaves_the_network_card_alone() {
    let mut before = running().own;
    before.devices.insert(
        "eth0".to_owned(),
        config([("type", "nic"), ("ipv4.address", "10.0.0.5")]),
    );
    let mut wanted = declared("home");
    wanted
        .devices
        .insert("stick".to_owned(), config([("type", "usb")]));
    let after = machine(before.clone()).edited_live(wanted);
    assert_eq!(after.devices["eth0"], before.devices["eth0"]);
    assert_eq!(after.devices["stick"]["type"], "usb");
}
