//! The `homelab_app` attributes for private networks, the LAN, and the network of another app.

use tfplugin::{Attribute, Type};

use crate::given::validate_no_nulls;

pub(super) fn attributes() -> [Attribute; 5] {
    [
        list("private_networks").describe(
            "The names of up to 32 [private networks](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-networking.md#private-networks). Their apps reach all ports of \
             each other by name, on any member.",
        ),
        Attribute::map("private_aliases", Type::list(Type::String)).optional().validate(validate_no_nulls).describe(
            "Up to 32 further host names on each private network, such as `{ iot = [\"mqtt\"] }`. A change starts no new generation.",
        ),
        lan(),
        text("network_of").describe(
            "The name of an exclusive app of the same stack [whose network this app uses](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/networking.md#send-an-app-through-a-vpn), \
             such as a VPN client. This app then has no card. It stops before that app, and starts once that app is healthy. \
             After a boot, only the agent or an apply starts it.",
        ),
        Attribute::bool("reaches_all_ports").optional().describe(
            "Whether this app may connect to [the unpublished ports](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-networking.md#who-can-connect) of all stacks \
             on its member, except isolated ones. Prefer `private_networks`, which also work between members.",
        ),
    ]
}

fn lan() -> Attribute {
    let network = [
        text("cidr").describe("The subnet of the LAN."),
        text("gateway").describe("The address of the router."),
        list("dns").describe("The name servers."),
    ];
    let attributes = [
        text("address").describe(
            "A static address with the size of the LAN, such as `192.168.1.53/24`. If unset, the app uses DHCP. A virtual machine \
             must take this address by itself, for example from a reservation in your router. Its checks and `endpoints` use it.",
        ),
        text("gateway").describe("The address of the router, for a static address."),
        list("dns").describe("The name servers. By default, they come from DHCP, or the gateway is the only one."),
        Attribute::single("network", network).optional().describe(
            "A whole `homelab_network`, which gives the size of the LAN, the gateway and the name servers. `address` is then one of \
             its `assignments`.",
        ),
        text("ipv6_address").describe("A static IPv6 address, such as `fd00::53/64`. The route and further addresses come from the router's advertisements."),
        text("mac").describe("The MAC address. By default it follows from the app's name, so set it if two clusters on one LAN have this app."),
        text("parent").describe("The interface of the members that leads to the LAN. By default it is the one with the member's own address."),
        list("ports").describe("The ports that `endpoints` lists, such as `8123` or `53/udp`. All other ports are open too. A change starts no new generation."),
    ];
    Attribute::single("lan", attributes).optional().describe(
        "Makes an exclusive app with one replica [a machine of the LAN](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/networking.md#put-an-app-on-the-lan), with its own \
         addresses and with multicast. `lan = {}` uses DHCP. Set it instead of `service`.",
    )
}

fn text(name: &str) -> Attribute {
    Attribute::string(name).optional()
}

fn list(name: &str) -> Attribute {
    Attribute::list(name, Type::String)
        .optional()
        .validate(validate_no_nulls)
}
