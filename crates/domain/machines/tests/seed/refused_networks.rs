//! Tests valid and invalid WireGuard and Tailscale settings.

use domain_machines::install::seed::DeclaredTailscale;
use domain_spec::value::given::Given;

use crate::fixtures::*;
use crate::refused::{invalid, refused, required};

#[test]
fn an_overlay_that_could_not_work_is_refused() {
    let overlay = || with_overlay(join());
    let (cidr, address) = ("wireguard.network.cidr", "wireguard.address");
    let (endpoint, key) = ("wireguard.hub.endpoint", "wireguard.hub.public_key");
    required(overlay(), cidr, "no CIDR");
    required(overlay(), address, "no address in its overlay");
    required(overlay(), endpoint, "no hub endpoint");
    required(overlay(), key, "no public key of its hub");
    invalid(overlay(), cidr, "10.100.0.2/24", "not valid");
    invalid(overlay(), cidr, "fd00::/64", "not valid");
    let at = |text| set(overlay(), address, text);
    invalid(at("192.168.9.9"), cidr, "192.168.0.0/16", "overlap");
    invalid(at("192.168.1.130"), cidr, "192.168.1.128/25", "overlap");
    invalid(overlay(), address, "10.100.1.2", "outside");
    invalid(overlay(), address, "10.100.0.2/24", "not valid");
    invalid(overlay(), address, "999.1.1.1", "not valid");
    for text in ["10.100.0.0", "10.100.0.1", "10.100.0.254", "10.100.0.255"] {
        invalid(overlay(), address, text, "not free");
    }
    invalid(
        overlay(),
        endpoint,
        "10.100.0.1:51820",
        "inside of the overlay",
    );
    let keepalive = |seconds| {
        changed(overlay(), |seed| {
            get_or_default(&mut seed.wireguard).keepalive = Given::Known(seconds)
        })
    };
    refused(keepalive(65536), "wireguard.keepalive", "too long");
    for text in [
        "",
        ":",
        ":51820",
        "hub.example.net",
        "hub.example.net:",
        "hub.example.net:0",
        "hub.example.net:65536",
        "hub.example.net:+51",
        "hub.example.net:051820",
        "hub_x.example.net:1",
        "-hub:1",
        "hub..net:1",
        "1.2.3:1",
        "999.1.1.1:1",
        "fd00::1:51820",
        "[fd00::1]",
        "[hub]:51820",
        "[::]:51820",
        "0.0.0.0:51820",
        "127.0.0.1:51820",
        "https://hub:51820",
        "hub:51820 ",
    ] {
        invalid(
            overlay(),
            endpoint,
            text,
            "endpoint of the hub is not valid",
        );
    }
    for text in [
        "",
        "c2hvcnQ=",
        "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
        &HUB_KEY.replace("U4=", "U5="),
        &HUB_KEY.replace('=', ""),
    ] {
        invalid(overlay(), key, text, "public key of the hub is not valid");
    }

    for text in [
        "hub:1",
        "hub.example.net.:65535",
        "203.0.113.9:51820",
        "[2001:db8::1]:51820",
        "xn--hb-hia.example:51820",
    ] {
        assert_eq!(set(overlay(), endpoint, text).check(), [], "{text}");
    }
    for seconds in [0, 25, 65535] {
        assert_eq!(keepalive(seconds).check(), [], "{seconds}");
    }
}

/// Validation must catch invalid Tailscale settings, because the installed machine would only log the error.
#[test]
fn a_tailnet_that_would_not_be_joined_is_refused() {
    let tailnet = || changed(join(), |seed| seed.tailscale = Given::Known(tailscale()));
    for text in ["tskey-auth-x y", "tskey-auth-x\n", ""] {
        invalid(tailnet(), "tailscale.auth_key", text, "auth key");
    }
    for text in ["login.example.net", "https://"] {
        invalid(tailnet(), "tailscale.login_server", text, "login server");
    }

    let with = |change: fn(&mut DeclaredTailscale)| {
        changed(tailnet(), |seed| {
            change(get_or_default(&mut seed.tailscale))
        })
    };
    let exit_node = "tailscale.exit_node";
    invalid(tailnet(), exit_node, "a b", "name on the tailnet");
    let advertises = with(|tailscale| tailscale.advertise_exit_node = Given::Known(true));
    invalid(advertises, exit_node, "a", "both use and be an exit node");
    refused(
        with(|tailscale| tailscale.exit_node_allow_lan_access = Given::Known(true)),
        "tailscale.exit_node_allow_lan_access",
        "needs an exit node",
    );
    let incus_port = with(|tailscale| tailscale.serve_port = Given::Known(8443));
    refused(incus_port, "tailscale.serve_port", "port of Incus");
    let too_high = with(|tailscale| tailscale.serve_port = Given::Known(65536));
    refused(too_high, "tailscale.serve_port", "not valid");
    let port = with(|tailscale| tailscale.port = Given::Known(41641));
    refused(port, "tailscale.port", "release of IncusOS does not know");

    let route = |text| {
        changed(tailnet(), |seed| {
            get_or_default(&mut seed.tailscale).advertised_routes = list(&[text])
        })
    };
    let routes = [
        "192.168.1.0",
        "192.168.1.1/24",
        "192.168.1.0/33",
        "192.168.1.0/024",
        "lan/24",
        "fd00::1/64",
        "fd00::/129",
        "",
    ];
    for text in routes {
        let path = "tailscale.advertised_routes[0]";
        refused(route(text), path, "route for the tailnet");
    }

    for text in ["0.0.0.0/0", "::/0", "10.0.0.9/32", "fd00::1/128"] {
        assert_eq!(route(text).check(), [], "{text}");
    }
}
