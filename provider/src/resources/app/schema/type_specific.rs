//! What stands beside image, workload and health: volumes, secrets, what only curated types know, and where.

use domain::install::machine::disk::parse_size;
use tfplugin::{Attribute, Type, Value};

use crate::given::{validate_no_nulls, validate_whole};

pub(super) fn volumes() -> Attribute {
    Attribute::nested_map("volumes", [
        Attribute::string("class").optional().describe(
            "`local` (the default): on the disk of one member, which its workload is tied to. `replicated`: on a pool that all members \
             share.",
        ),
        Attribute::string("pool").optional().describe(
            "The storage pool; the provider's `storage_pool` if unset, or its `shared_pool` for a replicated volume.",
        ),
        Attribute::string("path").required().describe("Where the workload sees it, such as `/var/lib/data`."),
        Attribute::string("size").optional().same_meaning(same_size).describe(
            "How large it is, such as `50GiB`. If unset, Incus decides: 10 GiB in a pool of block devices (`ceph`, `lvm`, `lvmcluster`, `linstor`) unless its `volume.size` says otherwise, and as large as the pool in others.",
        ),
        Attribute::string("owner").optional().describe(
            "The numeric user and group of its top folder, such as `472:473`. Without it, a new volume of an OCI image belongs to \
             the user of the process, and an existing volume keeps its owner.",
        ),
        Attribute::string("from_stack").optional().describe(
            "The name of a volume of the app's stack, instead of `class`, `pool`, `size` and `owner`.",
        ),
        Attribute::bool("read_only").optional().describe(
            "Whether the app may only read the volume of the stack. A stateless app must set it.",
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
            "Secrets, by name: environment variables of one line each, unless `files` uses them. They are in no state and no log, and in \
             a plan file only if the variable that they come from is not `ephemeral`. Anyone who can read the fleet project or \
             the workload in Incus can read them.",
        ),
        Attribute::number("secrets_wo_version").optional().validate(validate_whole).describe(
            "Raise this number whenever you change `secrets_wo`. That starts a rollout. Until then the workloads keep the old \
             values.",
        ),
        Attribute::map("node_secrets_wo", Type::map(Type::String)).optional().write_only().validate(validate_no_nulls).describe(
            "Secrets for each machine's own workload, by machine and name; `per-node` apps only. They override `secrets_wo`. Type \
             `alloy` gets `metrics_crt` and `metrics_key` as files instead: the certificate and the key by which it reads the \
             metrics of its machine's Incus.",
        ),
        Attribute::number("node_secrets_wo_version").optional().validate(validate_whole).describe(
            "The version of `node_secrets_wo`: raise it when they change. A machine that is added needs no new version.",
        ),
    ]
}

pub(super) fn curated() -> [Attribute; 6] {
    [
        Attribute::single(
            "alloy",
            [Attribute::nested_map(
                "destinations",
                [
                    Attribute::string("loki_url")
                        .optional()
                        .describe("Where logs go: the push address of a Loki."),
                    Attribute::string("prometheus_url").optional().describe(
                        "Where metrics go: an address that takes Prometheus remote writes.",
                    ),
                    Attribute::string("username")
                        .optional()
                        .describe("The user who sends them."),
                    Attribute::string("password_secret").optional().describe(
                        "The name of the secret in `secrets_wo` that is the user's password.",
                    ),
                ],
            )
            .required()
            .describe("Where logs and metrics go, by name; each gets all of them.")],
        )
        .optional()
        .describe(
            "What the collector does; type `alloy` only. Its configuration is written to `/etc/alloy/config.alloy` before it \
             starts, for which the image must run Grafana Alloy as root, 1.5 or later, as `grafana/alloy` does.",
        ),
        Attribute::map("params", Type::String)
            .optional()
            .describe("Reserved for a later version."),
        Attribute::string("primary")
            .optional()
            .describe(
                "The only machine whose agent changes the cluster; type `agent` only. If unset, another agent continues when that \
                 machine fails.",
            ),
        Attribute::string("socket").optional().describe(
            "The path of the Incus socket on the members, if it is neither `/var/lib/incus/unix.socket` nor \
             `/run/incus/unix.socket`; type `agent` only.",
        ),
        Attribute::string("joiner_key_wo")
            .optional()
            .write_only()
            .describe("Accepted for type `agent`, and not stored or used: `homelab_cluster_member` joins machines."),
        Attribute::number("joiner_key_wo_version")
            .optional()
            .validate(validate_whole)
            .describe("The version of `joiner_key_wo`: raise it when it changes."),
    ]
}

pub(super) fn placement() -> Attribute {
    Attribute::single(
        "placement",
        [Attribute::string("group")
            .optional()
            .describe("The cluster group whose members run the workloads. In a project with limits or restrictions, an evacuation may move a workload out of the group."),
        Attribute::string("member").optional().describe(
            "The member that new workloads go to. A change starts no rollout, and is refused for an app with volumes.",
        )],
    )
    .optional()
    .describe("Where workloads may be; not with `per-node`.")
}

pub(super) fn live_migration() -> Attribute {
    Attribute::bool("live_migration").optional().describe(
        "Whether the workloads, virtual machines without local volumes, may move to another member while they run.",
    )
}

pub(super) fn wait() -> Attribute {
    Attribute::bool("wait").optional().describe(
        "With `false`, the apply publishes the declaration and returns, and the agent does the rollout. The apply still waits if no \
         agent acts, if the app is on hold or was just imported, and for the agent app. Default: `true`.",
    )
}

/// "1GiB" is "1024MiB".
pub(super) fn same_size(one: &Value, other: &Value) -> bool {
    let bytes = |value: &Value| value.as_str().and_then(parse_size);
    bytes(one).is_some() && bytes(one) == bytes(other)
}
