//! The `homelab_app` attributes for volumes, secrets, placement, waiting, and the `alloy` and `agent` types.

use domain_spec::value::size::parse_size;
use tfplugin::{Attribute, Type, Value};

use crate::given::{validate_no_nulls, validate_whole};

pub(super) fn volumes() -> Attribute {
    Attribute::nested_map("volumes", [
        Attribute::string("class").optional().describe(
            "`local` (the default) stores the volume on one member, which ties the workload to that member. \
             `replicated` stores it in a pool that all members share.",
        ),
        Attribute::string("pool").optional().describe(
            "The storage pool. The default is the provider's `storage_pool`, or its `shared_pool` for a replicated \
             volume.",
        ),
        Attribute::string("path").required().describe("The mount path inside the workload, such as `/var/lib/data`."),
        Attribute::string("size").optional().same_meaning(same_size).describe(
            "The size of the volume, such as `50GiB`. If you only increase sizes, the provider resizes the volumes \
             without replacing or restarting the workloads. If unset, a volume in a block-based pool (`ceph`, `lvm`, \
             `lvmcluster`, `linstor`) gets the pool's `volume.size`, which defaults to 10 GiB. A volume in any other \
             pool has no limit.",
        ),
        Attribute::string("owner").optional().describe(
            "The numeric user and group that own the volume's root folder, such as `472:473`. If unset, a new volume \
             for an OCI image belongs to the user that the process runs as, and an existing volume keeps its owner.",
        ),
        crate::resources::protection::volume_attribute(),
        Attribute::string("from_stack").optional().describe(
            "Mounts the shared volume with this name from the app's stack. Set it instead of `class`, `pool`, `size` \
             and `owner`.",
        ),
        Attribute::string("subpath").optional().describe(
            "Mounts only this folder of the stack's volume, such as `media/films`. A missing folder is created with the \
             owner and the permissions of the volume. Needs `from_stack` and Incus 7.0.2.",
        ),
        Attribute::bool("read_only").optional().describe(
            "Whether to mount the stack's volume read-only. A stateless app must set this to `true`.",
        ),
    ])
    .optional()
    .describe(
        "Storage volumes that keep their data across upgrades, by name. Each replica gets its own. Only type `generic-exclusive` can write to volumes.",
    )
}

pub(super) fn secrets() -> [Attribute; 4] {
    [
        Attribute::map("secrets_wo", Type::String).optional().write_only().validate(validate_no_nulls).describe(
            "Secrets, by name. A secret that neither `files` nor a share uses becomes an environment variable and \
             must be one line. \
             Secrets never appear in the state or in logs. They appear in a plan file only if they come from a \
             variable that is not `ephemeral`. Anyone who can read the fleet project or the workload in Incus can read \
             them.",
        ),
        Attribute::number("secrets_wo_version").optional_computed().validate(validate_whole).describe(
            "Change this number whenever you change `secrets_wo`. That starts a rollout. Until then the workloads keep the \
             old secrets, and the apply refuses those that differ. If unset, it keeps its value, which begins at 0.",
        ),
        Attribute::map("node_secrets_wo", Type::map(Type::String)).optional().write_only().validate(validate_no_nulls).describe(
            "Per-machine secrets, keyed by machine and then by name. Only for `per-node` apps. They override \
             `secrets_wo`. For type `alloy`, `metrics_crt` and `metrics_key` become files instead of environment \
             variables: Alloy uses this certificate and key to read the Incus metrics of its machine.",
        ),
        Attribute::number("node_secrets_wo_version").optional().validate(validate_whole).describe(
            "Raise this number whenever you change `node_secrets_wo`. Raising it starts a rollout. You don't need to \
             raise it when you add a machine.",
        ),
    ]
}

pub(super) fn builtin_type_attributes() -> [Attribute; 3] {
    [
        Attribute::single(
            "alloy",
            [Attribute::nested_map(
                "destinations",
                [
                    Attribute::string("loki_url")
                        .optional()
                        .describe("The Loki push URL that receives the logs."),
                    Attribute::string("prometheus_url").optional().describe(
                        "The Prometheus remote write URL that receives the metrics.",
                    ),
                    Attribute::string("username")
                        .optional()
                        .describe("The user name for this destination."),
                    Attribute::string("password_secret").optional().describe(
                        "The name of the secret in `secrets_wo` that holds the password for `username`.",
                    ),
                ],
            )
            .required()
            .describe("The destinations for logs and metrics, by name. Each destination receives all data.")],
        )
        .optional()
        .describe(
            "The settings of Grafana Alloy. Only for type `alloy`. The provider writes `/etc/alloy/config.alloy` \
             before the workload starts. The image must run Alloy 1.5 or later as root, as `grafana/alloy` does.",
        ),
        Attribute::string("primary")
            .optional()
            .describe(
                "Lets only the agent on the named machine change the cluster. Only for type `agent`. If unset, \
                 another agent takes over when the acting agent's machine fails.",
            ),
        Attribute::string("socket").optional().describe(
            "The path of the Incus socket on the members, if it is neither `/var/lib/incus/unix.socket` nor \
             `/run/incus/unix.socket`; type `agent` only.",
        ),
    ]
}

pub(super) fn placement() -> Attribute {
    Attribute::single(
        "placement",
        [Attribute::string("group")
            .optional()
            .describe("The cluster group whose members run the workloads. In a project with limits or restrictions, an evacuation may move a workload out of the group."),
        Attribute::string("member").optional().describe(
            "The member that runs the workloads. If you change it, the apply moves the app there with its volumes. \
             After `homelabctl move`, the app stays on its new member until this value changes.",
        ),
        Attribute::bool("allow_stop").optional().describe(
            "Whether a move may stop the app briefly. An exclusive app needs this for a change of `member`, and to \
             leave a member that is evacuated or removed.",
        )],
    )
    .optional()
    .describe("Restricts which members run the workloads. Not allowed for `per-node` apps.")
}

pub(super) fn live_migration() -> Attribute {
    Attribute::bool("live_migration").optional().describe(
        "Whether running workloads may move to another member. Only for virtual machines without local volumes.",
    )
}

pub(super) fn wait() -> Attribute {
    Attribute::bool("wait").optional().describe(
        "Whether the apply waits for the rollout. The default is `true`. With `false`, the apply stores the \
         declaration and returns, and the agent does the rollout. Even with `false`, the apply waits if no agent is \
         active, or if the app is on hold, was just imported, or has the type `agent`.",
    )
}

/// Whether two sizes are the same number of bytes, such as "1GiB" and "1024MiB".
pub(super) fn same_size(one: &Value, other: &Value) -> bool {
    let bytes = |value: &Value| value.as_str().and_then(parse_size);
    bytes(one).is_some() && bytes(one) == bytes(other)
}
