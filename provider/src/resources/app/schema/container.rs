//! The attributes that an install page of an OCI image asks for: the process, files, mounts and the stack.

use tfplugin::{Attribute, Type};

use super::duration;
use super::type_specific::same_size;
use crate::given::validate_no_nulls;

/// The attributes of `workload` for its process and its memory.
pub(super) fn process() -> [Attribute; 8] {
    let arguments = |name| {
        Attribute::list(name, Type::String)
            .optional()
            .validate(validate_no_nulls)
    };
    let size = |name| Attribute::string(name).optional().same_meaning(same_size);
    [
        arguments("command").describe(
            "Replaces the CMD of an OCI image, and keeps its ENTRYPOINT. No shell reads it. An argument can't have a line break, \
             or spaces together with both kinds of quotes.",
        ),
        arguments("entrypoint").describe("Replaces the ENTRYPOINT of an OCI image, and drops its CMD."),
        Attribute::string("user").optional().describe(
            "The numeric user of the process of an OCI image: `472`, or `472:473` with a group. Without a group, that of the \
             image stays.",
        ),
        Attribute::string("working_dir").optional().describe("Replaces the WORKDIR of an OCI image."),
        Attribute::string("stop_signal").optional().describe(
            "The signal that asks the process of an OCI image to stop, such as `SIGINT`. The default is the image's STOPSIGNAL, \
             or else `SIGTERM`.",
        ),
        duration("stop_grace_period").describe(
            "How long the workload may take to stop before it is killed, from `1s` to `1h`. The default is \
             `boot.host_shutdown_timeout`, or else `30s`. A kill is a warning in the apply and a note in `homelabctl status`.",
        ),
        size("shm_size").describe("The size of `/dev/shm` in a container, such as `256MiB`. It needs Incus 6.16 or newer."),
        Attribute::nested_map("tmpfs", [size("size").describe("Its limit, such as `1GiB`. The default is half of the memory.")])
            .optional()
            .describe("File systems in the memory of a container, by path. They need Incus 6.16 or newer."),
    ]
}

pub(super) fn files() -> Attribute {
    Attribute::nested_map("files", [
        Attribute::string("content").optional().describe("The text of the file. The plan shows the lines that change."),
        Attribute::string("content_base64").optional().describe("The bytes of a binary file, as `filebase64` returns them."),
        Attribute::string("secret").optional().describe(
            "The name of the secret in `secrets_wo` that is the content. That secret may have several lines, and is no \
             environment variable.",
        ),
        Attribute::string("mode").optional().describe("The permission bits in octal. The default is `0644`."),
        Attribute::string("owner").optional().describe("The numeric user and group, such as `472:473`. The default is `0:0`."),
    ])
    .optional()
    .describe(
        "Files that each container gets before it starts, by absolute path. Set exactly one of `content`, `content_base64` and \
         `secret` for each. A change starts a rollout. An app can have 100 files with 1 MiB together.",
    )
}

pub(super) fn mounts() -> Attribute {
    Attribute::nested_map("mounts", [
        Attribute::string("source").required().describe("The folder on the member, such as `/srv/media`. It must exist."),
        Attribute::string("path").required().describe("Where the workload sees it, such as `/media`."),
        Attribute::bool("read_only").optional().describe("Whether the workload may only read it. The default is `false`."),
        Attribute::bool("same_everywhere").optional().describe(
            "Set it if all members see the same folder, as with NFS. The app then needs no `placement.member`.",
        ),
        Attribute::bool("shift").optional().describe(
            "Whether a container sees the user and group ids of the member, as in Docker. Otherwise it can use only what all \
             users may use. The default is `true`, unless `read_only` or `same_everywhere` is set. Network file systems need \
             `false`.",
        ),
    ])
    .optional()
    .describe(
        "Folders of the member that the workload sees, by name. In a cluster they need `placement.member`, a `stack`, \
         `replicas = \"per-node\"` or `same_everywhere`.",
    )
}

pub(super) fn stack() -> [Attribute; 2] {
    [
        Attribute::string("stack").optional().describe(
            "The name of the `homelab_stack` that the app belongs to. The app then has one replica on the member of the stack, \
             and reaches its exclusive apps by name.",
        ),
        Attribute::list("aliases", Type::String).optional().validate(validate_no_nulls).describe(
            "Further names of an exclusive app in its stack, such as `db`; at most 32. A change starts no rollout.",
        ),
    ]
}
