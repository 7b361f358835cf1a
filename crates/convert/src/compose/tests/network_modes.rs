//! Tests the services that are on the LAN, or in the network of another service.

use super::*;

const MACVLAN: &str = "networks: {home: {name: home, driver: macvlan, driver_opts: {parent: eth0}, ipam: {config: [{subnet: 'fd00::/56'}, {subnet: 10.1.0.0/24}, {subnet: 10.9.0.0/22, gateway: 10.9.0.7}]}}}";
const FIXED: &str = "networks: {home: {ipv4_address: 10.9.1.53, ipv6_address: 'fd00::53'}}";
const ADDRESSES: &str =
    r#"address = "10.9.1.53/22" gateway = "10.9.0.7" ipv6_address = "fd00::53/56""#;

#[test]
fn macvlan_keeps_the_mac_and_the_addresses() {
    file(
        &(web(&format!(
            "{FIXED}\nmac_address: 02:00:00:00:00:53\ndns: 1.1.1.1\nports: ['8053:53/udp']"
        )) + MACVLAN),
    )
    .has(ADDRESSES)
    .has(r#"mac = "02:00:00:00:00:53""#)
    .has(r#"dns = ["1.1.1.1"] ports = ["53/udp"]"#)
    .has("default = null")
    .lacks("service =");
}

#[test]
fn an_external_network_is_in_the_lan_if_its_creator_says_so() {
    let (a, b) = (
        web(FIXED) + "networks: {home: {external: true}}",
        web("") + MACVLAN,
    );
    let (a, b) = (("a/compose.yaml", &*a), ("b/compose.yaml", &*b));
    for outcome in [folder(&[a, b]), runs(&[&[b], &[a]])] {
        outcome.has(ADDRESSES).lacks("private_network");
    }
}

#[test]
fn a_vlan_needs_its_interface() {
    file(&(web(FIXED) + &MACVLAN.replace("eth0", "eth0.20")))
        .reports(Severity::Todo, 4, "VLAN 20")
        .lacks("default = null");
}

#[test]
fn a_missing_gateway_is_a_guess_and_a_bad_address_an_error() {
    let with = |address| file(&(web(&FIXED.replace("10.9.1.53", address)) + MACVLAN));
    with("10.1.0.5")
        .has(r#"cidrhost("10.1.0.5/24", 1)"#)
        .reports(Severity::Guess, 4, "gateway");
    with("10.9.0.7").reports(Severity::Error, 4, "The gateway has the address");
}

#[test]
fn a_job_on_the_host_gets_a_card_instead_of_lan() {
    project(&[("compose.yaml", &web("network_mode: host"))], |options| {
        options.jobs.push("web".into())
    })
    .has(r#"nictype = "macvlan""#)
    .lacks("lan =");
}

#[test]
fn a_sidecar_uses_the_network_at_the_end_of_its_chain() {
    let others = "  vpn: {image: a, restart: 'no'}\n  mid: {image: a, container_name: box, network_mode: 'service:vpn'}\n";
    for mode in ["service:vpn", "container:demo-vpn-1", "container:box"] {
        let outcome = file(&(web(&format!("network_mode: {mode}")) + others));
        assert_eq!(
            outcome
                .hcl
                .matches("network_of = homelab_app.vpn.name")
                .count(),
            2,
            "{mode}: {:?}",
            outcome.report
        );
    }
}

#[test]
fn a_sidecar_that_cannot_work_is_an_error() {
    for (client, vpn, line, text) in [
        ("ports: [80]", "", 4, "Move them to vpn"),
        ("", "network_mode: 'service:web'", 4, "circle"),
        ("", "depends_on: [web]", 2, "circle"),
        ("", "network_mode: none", 4, "has none"),
        ("", "profiles: [off]", 4, "past a VPN"),
    ] {
        file(
            &(web(&format!("network_mode: service:vpn\n{client}"))
                + &format!("  vpn: {{image: a, {vpn}}}")),
        )
        .reports(Severity::Error, line, text);
    }
}

#[test]
fn an_app_with_a_sidecar_is_not_advised_to_become_stateless() {
    file(&(web("network_mode: service:vpn") + "  vpn: {image: a, ports: ['81:81']}"))
        .has("network_of")
        .lacks("generic-stateless");
}
