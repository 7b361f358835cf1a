//! The schema of `homelab_device_app`. A container has a subset of the attributes of `homelab_app`.

use tfplugin::{Attribute, Diagnostic, Schema, Type, Value};

use crate::given::{validate_no_nulls, validate_whole};
use crate::resources::app::schema::duration;

pub(super) fn schema() -> Schema {
    Schema::new(
        0,
        "Manages a group of containers on one device, or on all devices with some labels. The containers reach each other by \
         name.\n\nA device checks the whole app and pulls its images before it stops anything. It then replaces each changed \
         container: the old one gets 30 seconds to stop. **If the new version fails, the device doesn't return to the old \
         one**, so apply the old one again. An app can have up to 256 KiB.",
    )
    .attributes([
        Attribute::string("name").required().replace().describe(
            "The name of the app. It must be unique among the apps of devices, and a valid hostname label of at most 48 characters.",
        ),
        Attribute::single("placement", [
            text("device").describe("The name of one `homelab_device`."),
            Attribute::map("labels", Type::String).optional().validate(validate_no_nulls).describe(
                "Selects every device that has all these labels, also one that you add later.",
            ),
        ])
        .required()
        .describe("Where the app runs. Set exactly one of `device` and `labels`."),
        Attribute::nested_map("containers", container()).required().validate(validate_no_null_container).describe(
            "Up to 32 containers, by name. Podman uses the same name, so no two apps on a device can share one.",
        ),
        crate::strict::consent::attribute("List the volumes that a new name of the app, or of a volume, leaves on the device."),
        Attribute::nested_map("devices", [
            Attribute::string("state").computed().describe("`online`, `offline` or `new`."),
            Attribute::string("phase").computed().describe(
                "`pending` until the device has reported on this revision, and then `starting`, `serving` or `failed`.",
            ),
            Attribute::string("last_error").computed().describe("Why the app fails, with the last output of a container that has exited."),
        ])
        .computed()
        .describe("The devices that the app is placed on, by name."),
    ])
}

/// OpenTofu 1.11 crashes if a planned map has a null in place of an object with a write-only attribute.
fn validate_no_null_container(containers: &Value) -> Result<(), Diagnostic> {
    let nulls = containers
        .as_map()
        .into_iter()
        .flatten()
        .filter(|(_, container)| container.is_null());
    let names = Vec::from_iter(nulls.map(|(name, _)| format!("{name:?}")));
    if names.is_empty() {
        return Ok(());
    }
    Err(Diagnostic::error("A container is null").detail(format!(
        "These containers are null: {}. Leave them out of the map, for example with `if` in a `for` expression.",
        names.join(", ")
    )))
}

fn text(name: &str) -> Attribute {
    Attribute::string(name).optional()
}

fn arguments(name: &str) -> Attribute {
    Attribute::list(name, Type::String).validate(validate_no_nulls)
}

fn container() -> [Attribute; 9] {
    let path = || {
        Attribute::string("path")
            .required()
            .describe("The mount path inside the container, such as `/data`.")
    };
    [
        Attribute::single("image", [Attribute::string("reference").required().describe(
            "An OCI image in Docker's notation, such as `postgres:17`. A device pulls a tag once, so change the tag or add a digest \
             to upgrade. Write `http://` in front of a registry without HTTPS.",
        )])
        .required()
        .describe("The image."),
        workload(),
        Attribute::single("service", [Attribute::list("ports", Type::String).required().describe(
            "Up to 100 ports. `\"8080:80\"` forwards port 8080 of the device to port 80 of the container, and `\"5353/udp\"` forwards \
             UDP. Rootless Podman can't open ports below 1024.",
        )])
        .optional()
        .describe("Opens ports on all addresses of the device."),
        Attribute::nested_map("volumes", [path(), text("owner").describe(
            "The numeric user and group that own the volume's root folder, such as `472:473`. If unset, a new volume belongs to \
             the numeric user that all its containers run as, and an existing volume keeps its owner.",
        )]).optional().describe(
            "Volumes of Podman, by name. Containers of the app that use the same name share the volume. A device never deletes one.",
        ),
        Attribute::nested_map("mounts", [
            Attribute::string("source").required().describe("The folder or file on the device. It must exist."),
            path(),
            Attribute::bool("read_only").optional().describe("Whether to mount it read-only. The default is `false`."),
        ])
        .optional()
        .describe("Folders of the device to mount into the container, by name. Root in a rootless container is the user `homelab-device`."),
        Attribute::nested_map("files", [
            text("content").describe("The text of the file."),
            text("content_base64").describe("The bytes of a binary file, as `filebase64` returns them."),
            text("secret").describe("The name of the secret in `secrets_wo` that holds the content."),
            text("mode").describe("The permission bits in octal. The default is `0644`."),
            text("owner").describe("The numeric user and group, such as `472:473`. The default is `0:0`."),
        ])
        .optional()
        .describe("Files that the container gets before it starts, by absolute path. Set exactly one of `content`, `content_base64` and `secret` for each."),
        Attribute::map("secrets_wo", Type::String).optional().write_only().validate(validate_no_nulls).describe(
            "Secrets, by name. A secret that `files` doesn't use becomes an environment variable. Secrets never appear in the state \
             or in logs. The NATS server stores them, and so does Podman on each device of the app.",
        ),
        Attribute::number("secrets_wo_version").optional().validate(validate_whole).describe(
            "Raise this number whenever you change `secrets_wo`. Until you raise it, the container keeps the old secrets.",
        ),
        health(),
    ]
}

fn workload() -> Attribute {
    Attribute::single("workload", [
        Attribute::map("environment", Type::String).optional().describe("Environment variables of the container."),
        arguments("command").optional().describe("Replaces the CMD of the image, and keeps its ENTRYPOINT. The arguments are not run through a shell."),
        arguments("entrypoint").optional().describe("Replaces the ENTRYPOINT of the image, and drops its CMD."),
        text("user").describe("The numeric user that the process runs as: `472`, or `472:473` with a group."),
        text("working_dir").describe("Replaces the WORKDIR of the image."),
        text("stop_signal").describe("The signal that asks the process to stop, such as `SIGINT`. The default is the image's STOPSIGNAL, or else `SIGTERM`."),
    ])
    .optional()
    .describe("The process of the container.")
}

fn health() -> Attribute {
    let checks = [
        Attribute::single("running", []).optional().describe("Healthy while the container runs. Write `running = {}`."),
        Attribute::single("exec", [
            arguments("command").required().describe("The program and its arguments. It runs inside the container."),
            duration("timeout").describe("How long the device waits for the command; `5s` if unset. Podman 5 then stops it."),
        ])
        .optional()
        .describe("Healthy when a command exits with 0."),
        Attribute::single("http", [
            Attribute::number("port").required().describe("The port in the container. One of `service.ports` must lead to it."),
            text("path").describe("The path to request, with the query if there is one; `/` if unset."),
        ])
        .optional()
        .describe("Healthy when the container answers a plain GET within 5 seconds with a status from 200 to 399."),
    ];
    Attribute::single("health", [
        Attribute::single("check", checks).optional().describe("The health check. Set exactly one kind of check; the default is `running = {}`."),
        duration("min_healthy_time").describe("How long a started container must stay healthy before it is `serving`; `30s` if unset."),
        duration("healthy_deadline").describe("How long a started container may fail its check before it is `failed`; `10m` if unset."),
    ])
    .optional()
    .describe(
        "How the device decides that the container is healthy. It checks a serving container every 30 seconds, and reports three \
         failures in a row. A change restarts nothing.",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_null_container_is_refused_and_a_null_attribute_is_not() {
        let validate = |container: Value| {
            validate_no_null_container(&Value::Map([("web".to_owned(), container)].into()))
        };
        assert!(validate(Value::Null).is_err());
        assert!(validate(Value::Unknown).is_ok());
        assert!(validate(Value::object([("files", Value::Null)])).is_ok());
    }
}
