//! The schema of `homelab_private_network`.

use tfplugin::{Attribute, Schema, Type, timeouts_attribute};

pub(super) fn schema() -> Schema {
    let computed = |attribute: Attribute| attribute.computed().keep_prior();
    Schema::new(
        0,
        "Manages a [private network](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-networking.md#private-networks), whose apps reach each other by name on any \
         member. Apps and jobs join it with `private_networks`. The traffic between members isn't encrypted.\n\n\
         It needs Incus 7.0.2, and members on one LAN segment. All members must be online to create or destroy it. A \
         destroyed network stays until its last app has left.",
    )
    .attributes([
        Attribute::string("name").required().replace().describe(
            "The name of the network. It must be unique among the fleet's private networks, and a valid hostname label of at most 48 characters.",
        ),
        computed(Attribute::string("cidr").optional()).replace().describe(
            "A private IPv4 subnet from /16 to /28. If unset, the provider chooses a free /24 of `10.200.0.0/16`. While apps use the \
             network, it changes only together with `name`.",
        ),
        computed(Attribute::number("mtu").optional()).replace().describe(
            "The largest packet, which must be at least 50 bytes smaller than on the LAN. The default is 1450, or less if the LAN \
             needs that. While apps use the network, it changes only together with `name`.",
        ),
        timeouts_attribute(&["create", "update", "delete"]),
        computed(Attribute::string("bridge")).describe("The name of the network's bridge in Incus."),
        computed(Attribute::string("owner")).describe("A random ID that marks this configuration as the owner of the network."),
        computed(Attribute::list("steps", Type::String)).transient().describe(
            "The repairs that the apply will make, such as connecting a member that has joined. The next plan empties the list.",
        ),
    ])
}
