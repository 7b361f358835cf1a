//! The schema of `homelab_stack`.

use domain_spec::app::{Mode, Owner};
use domain_spec::value::size::parse_size;
use tfplugin::{Attribute, Schema, Type, Value, timeouts_attribute};

pub(super) fn schema() -> Schema {
    let computed = |attribute: Attribute| attribute.computed().keep_prior();
    Schema::new(
        0,
        "Manages a stack: apps that run on one member, reach each other by name, and can share volumes. An app joins a \
         stack by setting `stack`. A stack that has apps can't be destroyed.\n\n\
         A port that no `service` publishes [answers only](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-networking.md#who-can-connect) the stack and its private networks.",
    )
    .attributes([
        Attribute::string("name").required().replace().describe(
            "The name of the stack. It must be unique among the fleet's stacks and a valid hostname label of at most \
             48 characters. An app may have the same name.",
        ),
        computed(Attribute::string("member").optional()).describe(
            "The member that runs the apps. If unset, the provider chooses once: the member that has volumes of an \
             earlier stack or of an app of this name, or else the online member with the fewest stacks and apps. \
             If you change it, the apply moves the stack there with its volumes, which needs `allow_stop`. After `homelabctl move`, the stack \
             stays on its new member until this value changes. Null if Incus is not clustered.",
        ),
        Attribute::bool("allow_stop").optional().describe(
            "Whether a move may stop the stack's apps briefly. The stack needs this for a change of `member`, and to leave \
             a member that is evacuated or removed.",
        ),
        Attribute::bool("isolated").optional().describe(
            "Whether the stack gets [a bridge of its own](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-apps.md#isolation). The apps then can't reach the Incus API, and their names also resolve by DNS. Each `service` needs \
             an `address`. A change starts a new generation of each app. Needs Incus 7.0.2.",
        ),
        volumes(),
        crate::strict::consent::attribute("An entry is the name in Incus of a lost volume, such as `stack.media.films`."),
        Attribute::single("on_destroy", [Attribute::bool("delete_volumes").optional().describe(
            "Whether a destroy deletes the shared volumes. By default they are kept, and a new stack with the same \
             name reuses them.",
        )])
        .optional()
        .describe("What happens to data when the stack is destroyed. Apply this setting before you run the destroy."),
        timeouts_attribute(&["create", "update", "delete"]),
        computed(Attribute::string("owner")).describe("A random ID that marks this configuration as the owner of the \
            stack."),
        computed(Attribute::number("revision")).describe("The revision number of the stack's declaration in the fleet \
            project."),
        computed(Attribute::list("steps", Type::String)).transient().describe(
            "The steps that the apply will take on the volumes, such as recreating a deleted volume. The next plan \
             empties the list.",
        ),
    ])
    .attributes(crate::resources::protection::attributes("stack"))
}

fn volumes() -> Attribute {
    let text = |name| Attribute::string(name).optional();
    Attribute::nested_map("volumes", [
        text("class").describe("`local` (the default) stores the volume on the stack's member. `replicated` stores it \
            in a pool that all members share."),
        text("pool").describe(
            "The storage pool. The default is the provider's `storage_pool`, or its `shared_pool` for a replicated \
             volume.",
        ),
        text("size").same_meaning(|one, other| same(one, other, parse_size)).describe(
            "The size of the volume, such as `50GiB`. It can grow, but not shrink. If unset, Incus decides.",
        ),
        text("owner").same_meaning(|one, other| same(one, other, |text| text.parse::<Owner>().ok())).describe(
            "The numeric user and group that own the volume's root folder, such as `1000:1000`. If unset, the owner is \
             the user of the first non-root OCI container that mounts the volume for writing. Changing the owner of an \
             existing volume affects only its root folder, and doesn't work on Incus 6.0.4.",
        ),
        crate::resources::protection::volume_attribute(),
        text("mode").same_meaning(|one, other| same(one, other, |text| text.parse::<Mode>().ok())).describe(
            "The permissions of the volume's root folder, such as `0775`; `0755` if unset. Set `owner` and `mode` if \
             apps with different users write to the volume.",
        ),
    ])
    .optional()
    .describe(
        "The volumes that the apps of the stack can share, by name. An app mounts one with `from_stack`. A volume that you remove \
         here keeps its data.",
    )
}

fn same<T: PartialEq>(one: &Value, other: &Value, parse: fn(&str) -> Option<T>) -> bool {
    let read = |value: &Value| parse(value.as_str()?);
    read(one).is_some() && read(one) == read(other)
}
