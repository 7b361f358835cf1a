//! The `homelab_app` attributes that match Docker Compose settings: the process, files, mounts and the stack.

use tfplugin::{Attribute, Type};

use super::duration;
use super::type_specific::same_size;
use crate::given::validate_no_nulls;
use crate::resources::share;

/// Returns the attributes of `workload` that configure the process and the in-memory file systems.
pub(super) fn process() -> [Attribute; 14] {
    let arguments = |name| {
        Attribute::list(name, Type::String)
            .optional()
            .validate(validate_no_nulls)
    };
    let size = |name| Attribute::string(name).optional().same_meaning(same_size);
    [
        arguments("command").describe(
            "Replaces the CMD of an OCI image, and keeps its ENTRYPOINT. The arguments are not run through a shell. An \
             argument can't contain a line break. An argument with spaces can't contain both single and double quotes.",
        ),
        arguments("entrypoint").describe("Replaces the ENTRYPOINT of an OCI image, and drops its CMD."),
        Attribute::string("user").optional().describe(
            "The user that the process of an OCI image runs as: `www-data`, `472`, or `472:473` with a group. It gets \
             its groups and `HOME` from the image's `/etc/passwd` and `/etc/group`. A user with a group gets no other groups \
             from there.",
        ),
        arguments("groups").describe(
            "Further supplementary groups of that process, as names of the image or as numbers, such as `[\"video\", \"109\"]`.",
        ),
        Attribute::bool("tty").optional().describe(
            "Whether the program of an OCI image reads from a terminal, which `incus console` opens. By default its input \
             is `/dev/null`, as under Docker. A shell ends at once without a terminal.",
        ),
        Attribute::string("hostname").optional().describe(
            "The host name of an OCI container, also in `$HOSTNAME`. The default is the name of the workload, which changes \
             with each generation. Other apps don't resolve this name; see `aliases`.",
        ),
        Attribute::map("extra_hosts", Type::String).optional().describe(
            "Further names in `/etc/hosts` of an OCI container, such as `{ nas = \"192.168.1.5\" }`. The address \
             `host-gateway` stands for that of the member on which the container is created. Its programs and the \
             `service` ports without an `address` answer there.",
        ),
        Attribute::bool("init").optional().describe(
            "Whether the program of an OCI image runs under an init, which reaps orphans and sends `SIGTERM` to all \
             processes. By default the program is process 1, as under Docker. Setting either value starts a rollout.",
        ),
        Attribute::string("working_dir").optional().describe("Replaces the WORKDIR of an OCI image."),
        Attribute::string("stop_signal").optional().describe(
            "The signal that asks the process of an OCI image to stop, such as `SIGINT`. The default is the image's STOPSIGNAL, \
             or else `SIGTERM`.",
        ),
        duration("stop_grace_period").describe(
            "How long the workload may take to stop before it is killed, from `1s` to `1h`. The default is \
             `boot.host_shutdown_timeout`, or else `30s`. If a workload is killed, the apply warns and `homelabctl \
             status` shows a note.",
        ),
        Attribute::string("logs").optional().describe(
            "Where the output goes: `kept` in files of a bounded size, or `console`, which each read clears. A kept log ends \
             `incus console --show-log`. The default is `kept`, except for agents, virtual machines, projects that forbid \
             `raw.lxc`, adopted instances, and apps that an earlier release has created with `console`. A change starts a new generation.",
        ),
        size("shm_size").describe("The size of `/dev/shm` in a container, such as `256MiB`. It needs Incus 6.16 or newer."),
        Attribute::nested_map("tmpfs", [size("size").describe("The maximum size, such as `1GiB`. The default is half \
            of the memory.")])
            .optional()
            .describe("In-memory file systems for a container, by mount path. They need Incus 6.16 or newer."),
    ]
}

pub(super) fn files() -> Attribute {
    Attribute::nested_map("files", [
        Attribute::string("content").optional().describe("The text of the file. The plan shows the lines that change."),
        Attribute::string("content_base64").optional().describe("The bytes of a binary file, as `filebase64` returns them."),
        Attribute::string("secret").optional().describe(
            "The name of the secret in `secrets_wo` that holds the content. That secret may have several lines, and \
             doesn't become an environment variable.",
        ),
        Attribute::string("mode").optional().describe("The permission bits in octal. The default is `0644`."),
        Attribute::string("owner").optional().describe("The numeric user and group, such as `472:473`. The default is `0:0`."),
        Attribute::bool("write_once").optional().describe(
            "Set `true` for a file that the program edits. The path must be inside a writable volume. A start writes the \
             file only if it is missing, empty or the image's own, so a later change doesn't reach it.",
        ),
        reload(),
    ])
    .optional()
    .describe(
        "Files that each container gets before it starts, by absolute path. Set exactly one of `content`, \
         `content_base64` and `secret` for each. A change starts a new generation, unless the file has `reload`. \
         An app can have up to 100 files, with a total size of up to 1 MiB.",
    )
}

fn reload() -> Attribute {
    Attribute::single("reload", [
        Attribute::string("signal").optional().describe(
            "The signal for the program of an OCI image, such as `SIGHUP`. The image needs `/bin/sh`.",
        ),
        Attribute::list("command", Type::String).optional().validate(validate_no_nulls).describe(
            "A program and its arguments, which run as root in the workload for at most a minute. An exit code other than \
             0 rejects the file.",
        ),
    ])
    .optional()
    .describe(
        "[Changes the content in the running workload](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-rollouts.md#reload-a-file), without a new \
         generation. If the reload or the health check fails, the previous content returns. Set exactly one of `signal` \
         and `command`.",
    )
}

pub(super) fn mounts() -> Attribute {
    Attribute::nested_map("mounts", [
        Attribute::string("source").optional().describe("The folder on the member, such as `/srv/media`. It must exist."),
        share::nfs().describe("An NFS share. The container starts only if its member can mount it."),
        share::smb().describe("An SMB share. The container starts only if its member can mount it."),
        Attribute::string("owner").optional().describe(
            "The numeric user and group in the container that use a share, such as `1000:1000`. The files of an SMB share \
             appear as theirs; without `owner`, every user there may write. An NFS server sees this user under \
             the same ids, which can't be 0.",
        ),
        Attribute::string("path").required().describe("The mount path inside the workload, such as `/media`."),
        Attribute::bool("read_only").optional().describe("Whether to mount the folder read-only. The default is \
            `false`."),
        Attribute::bool("same_everywhere").optional().describe(
            "Set this to `true` if the folder has the same content on all members, as with NFS. You then need no \
             `placement.member`.",
        ),
        Attribute::bool("shift").optional().describe(
            "Whether files have the same user and group IDs in a container as on the member, as in Docker. Otherwise \
             the container only has the permissions that the files grant to all users. The default is `true`, unless \
             `read_only` or `same_everywhere` is set. Network file systems need `false`.",
        ),
    ])
    .optional()
    .describe(
        "Folders of the member or [of a NAS](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/storage.md#mount-a-share-of-a-nas) to mount into the workload, by name. Set exactly \
         one of `source`, `nfs` and `smb` for each. With a `source` in a cluster, also set one of `placement.member`, \
         `stack`, `replicas = \"per-node\"` or the mount's `same_everywhere`.",
    )
}

pub(super) fn stack() -> [Attribute; 3] {
    [
        Attribute::string("stack").optional().describe(
            "The name of the `homelab_stack` that the app belongs to. The app then has one replica on the stack's \
             member, and can reach the stack's `generic-exclusive` apps by name.",
        ),
        Attribute::list("aliases", Type::String).optional().validate(validate_no_nulls).describe(
            "Up to 32 additional host names for a `generic-exclusive` app in its stack, such as `db`. Changing them \
             doesn't start a rollout.",
        ),
        Attribute::list("needs", Type::String).optional().validate(validate_no_nulls).describe(
            "The names of the apps that [start before this one and stop after it](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-apps.md#start-order), such as \
             `[homelab_app.db.name]`. The reference also orders the apply, as `depends_on` does. A change restarts nothing.",
        ),
    ]
}
