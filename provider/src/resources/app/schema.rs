//! The schema of `homelab_app`, from which the reference page is generated.

mod agent;
mod container;
mod networking;
mod type_specific;

use domain_spec::app::AppType;
use domain_spec::image::{ImageServer, Protocol};
use tfplugin::{Attribute, Schema, Type, Value, same_duration, timeouts_attribute};

use crate::given::validate_no_nulls;

pub(in crate::resources) fn schema() -> Schema {
    Schema::new(
        0,
        "Manages an app: one or more Incus instances (workloads) that run the same image, with health-checked \
         upgrades.\n\nChanging the image, the workload, a file without `reload` or the health check starts a rollout, which creates \
         a new generation of workloads. So does a change of `volumes`, `mounts`, `placement.group`, `live_migration`, \
         `stack`, `private_networks`, `lan`, `network_of`, `reaches_all_ports`, `alloy`, `primary`, `socket` or a secrets version. The new generation is promoted once it has stayed healthy for \
         long enough; see `min_healthy_time`. If it fails, the app stays on the old generation. `tofu plan` lists \
         the steps in `rollout_steps`.\n\nIf larger volumes are your only change, the provider resizes them and \
         the workloads keep running, without a new generation or a restart. An app with `root_disk.keep` changes in place instead.",
    )
    .attributes(inputs().into_iter().chain(outputs()))
}

fn inputs() -> Vec<Attribute> {
    vec![
        Attribute::string("name").required().replace().describe(
            "The name of the app. It must be unique in the fleet and a valid hostname label of at most 48 characters.",
        ),
        Attribute::string("type").optional_computed().default(AppType::GenericExclusive.name()).replace_from_known().describe(
            "The type of the app, which decides how new workloads replace the old ones. `generic-stateless` is for \
             apps without data of their own: the new generation starts while the old one still runs. \
             `generic-exclusive` behaves like Compose, and is for apps with a volume, a host port or a fixed address: the provider stops the old \
             generation first, and starts it again if the new one isn't healthy. `alloy` runs Grafana Alloy on each \
             machine to send its logs and metrics. `agent` runs the fleet's agent, which keeps all apps running \
             between applies; a fleet has at most one agent app.",
        ),
        Attribute::string("replicas").optional_computed().describe(
            "The number of workloads: a whole number from 1 to 999, or `per-node` for one on each machine of the \
             cluster, including machines that join later. Required, except in a `stack`, where it is always 1.",
        ),
        image(),
        workload(),
        service(),
        type_specific::volumes(),
        super::root_disk::attribute(),
        container::files(),
        container::mounts(),
    ]
    .into_iter()
    .chain(container::stack())
    .chain(networking::attributes())
    .chain(type_specific::secrets())
    .chain(type_specific::builtin_type_attributes()).chain(agent::agent_attributes()).chain(crate::resources::protection::attributes("app"))
    .chain([
        health(),
        type_specific::placement(),
        type_specific::live_migration(),
        type_specific::wait(),
        crate::strict::consent::attribute(
            "An entry is the path of a VOLUME of the image or of a file that the app has edited, or the name in Incus of a volume that is lost, renamed, removed or mounted elsewhere, such as `db-data`.",
        ),
        Attribute::single("on_destroy", [Attribute::bool("delete_volumes").optional().describe(
            "Whether a destroy deletes the app's volumes and its kept root disk. By default they are kept, and a new app with the same name \
             reuses them.",
        )])
        .optional()
        .describe("What happens to data when the app is destroyed. The setting takes effect only after an apply."),
        timeouts_attribute(&["create", "update", "delete"]),
    ])
    .collect()
}

fn image() -> Attribute {
    Attribute::single("image", [
        Attribute::string("reference").optional().describe(
            "An OCI image in Docker's notation, such as `postgres:17` or `ghcr.io/org/web:1.2`. Use it instead of \
             `server`, `protocol` and `alias`. Requires Incus 6.3 or newer. Write `http://` in front of a registry \
             without HTTPS.",
        ),
        Attribute::string("alias").optional().describe(
            "The name of the image: an Incus alias, or an OCI repository with a tag or digest, such as `org/web:1.2` \
             or `org/web:1.2@sha256:…`. The provider looks it up once, and keeps the result in `image_digest`.",
        ),
        Attribute::string("fingerprint").optional().describe(
            "The fingerprint of the image, or at least its first 12 digits. Not for images from an OCI registry.",
        ),
        Attribute::string("server").optional().same_meaning(same_server).describe(
            "The URL of the image server, such as `https://images.linuxcontainers.org`, without user or password. The \
             provider looks up the alias from your computer, and a member pulls the image. If unset, the image must be \
             in your cluster. The provider deletes a pulled image once no app uses that image.",
        ),
        Attribute::string("protocol").optional().describe(
            "The protocol of the server: `incus` (a public Incus server), `simplestreams` (such as \
             https://images.linuxcontainers.org) or `oci` (an OCI registry, such as https://ghcr.io). `oci` requires \
             Incus 6.3 or newer, and HTTPS unless every member is configured to allow plain HTTP for the registry. \
             Required with `server`.",
        ),
        Attribute::string("track").optional().describe(
            "Whether to upgrade when the tag or alias points to a newer image. `pinned` (the default) keeps the image until you declare \
             another one. With `follow`, every plan checks the alias and shows a change of `image_digest`, and the apply rolls \
             out exactly that image. With `auto`, the agent checks the alias and rolls a new image out, and plans show no change. \
             An app with volumes, or in a stack with volumes, needs `snapshot_before_upgrade` for `auto`.",
        ),
        Attribute::string("min_age").optional().describe("How long the agent must have seen the same new image before it rolls it out, such as `72h`; `track = \"auto\"` only."),
    ].into_iter().chain(super::disk_image::attributes()))
    .optional()
    .describe(
        "The image of the workloads. Set exactly one of `reference`, `alias`, `fingerprint`, `url` and `file`. Required, \
         except for type `agent`: the image of the agent ships with the provider.",
    )
}

/// Whether two strings are the same image server URL after normalisation.
fn same_server(left: &Value, right: &Value) -> bool {
    // The protocol is a separate attribute, so any protocol works for this comparison.
    let parse = |value: &Value| ImageServer::parse(Protocol::Incus, value.as_str()?).ok();
    parse(left).is_some() && parse(left) == parse(right)
}

fn workload() -> Attribute {
    Attribute::single("workload", [
        Attribute::string("kind").optional().describe("The instance type: `container` (the default) or `vm`."),
        Attribute::map("config", Type::String).optional().describe(
            "Incus configuration keys, such as `limits.memory`. You can't set `user.homelab-ops.…`, `environment.…`, `volatile.…`, \
             `image.…` and `security.protection.delete`. The provider sets `cluster.evacuate` for `per-node` apps, and both \
             `cluster.evacuate` and `migration.stateful` with `live_migration`.",
        ),
        Attribute::map("devices", Type::map(Type::String)).optional().describe(
            "Incus devices by name. If neither these devices nor a profile include a root disk, the provider adds one \
             in the provider block's `storage_pool`. An app with replicated volumes gets its root disk in the pool of \
             those volumes, unless you declare a root disk here.",
        ),
        Attribute::list("devices_everywhere", Type::String).optional().validate(validate_no_nulls).describe(
            "The names of those `devices` that other members have too, such as the GPU of equal machines. Such a device doesn't \
             tie the workload to its member. It then runs, moves and fails over only to members that really have the device. \
             A change starts no rollout.",
        ),
        Attribute::list("profiles", Type::String).optional().validate(validate_no_nulls).describe(
            "The Incus profiles to apply, in order. The default is `[\"default\"]`.",
        ),
        Attribute::map("environment", Type::String).optional().describe(
            "Environment variables of the workload.",
        ),
    ].into_iter().chain(container::process()))
    .optional()
    .describe("The settings of the Incus instances.")
}

fn service() -> Attribute {
    Attribute::single("service", [
        Attribute::list("ports", Type::String).required().describe(
            "Up to 100 ports. `\"80:8080\"` forwards port 80 to port 8080 of the workload, `\"80\"` means `\"80:80\"`, \
             and `\"53/udp\"` forwards UDP. Only one app in the cluster can use a given port on the members' addresses.",
        ),
        Attribute::string("address").optional().describe(
            "An unused IPv4 address in the members' LAN. It belongs to the app and moves with it to other members. \
             Requires the agent. If unset, clients connect to the address of a member.",
        ),
        duration("drain").describe(
            "How long open connections to a stateless app get to finish before the old workload stops. The default is \
             `30s`.",
        ),
    ])
    .optional()
    .describe(
        "Makes the app reachable at an address that stays the same through rollouts. Each member with a healthy \
         replica forwards these ports to one replica; other replicas on that member are standbys. The workloads need \
         a NIC on a managed bridge. Changing the service starts no rollout, unless a new or removed `address` gives the app another \
         bridge, as on IncusOS.",
    )
}

fn health() -> Attribute {
    Attribute::single("health", [
        Attribute::single("check", checks()).optional().describe(
            "The health check. Set exactly one kind of check; the default is `image = {}` if the app runs the program of an image with a HEALTHCHECK, and else `running = {}`. The provider runs `http` \
             and `tcp` checks from the machine that runs OpenTofu. If that machine has no route to a managed bridge, \
             Incus connects from inside the container. For a virtual machine, and before Incus 7.0.2, the provider opens a \
             temporary port forward on the workload's member instead.",
        ),
        Attribute::string("address").optional().describe(
            "The IPv4 address to which an `http` or `tcp` check connects. Set it if Incus doesn't know the address, as for \
             a virtual machine on the LAN without incus-agent. The machine that runs OpenTofu and the workload's member \
             must reach it. Only for an exclusive app with one replica. A change starts no rollout.",
        ),
        duration("min_healthy_time").describe(
            "How long a new generation must stay healthy without interruption before it is promoted. If unset, a new image \
             takes `30s`. Most other changes take `1s`, or `5s` if the check is `running`. A restart ends when the app is \
             healthy, whatever you set.",
        ),
        duration("healthy_deadline").describe(
            "How long the provider waits for a new generation to pass its health check before it deletes that \
             generation; `10m` if unset.",
        ),
        duration("interval").describe(
            "How often the agent runs the check after the rollout, and connects to the app's endpoints. Three failures \
             in a row make a workload unhealthy, and two successes healthy. If unset, it is `30s` for `exec`, `image` and \
             `heartbeat_file`, and `10s` for other checks. A change starts no rollout.",
        ),
        Attribute::string("on_failure").optional().describe(
            "What the agent does with an unhealthy workload. With `report`, the default, it moves the traffic to a \
             healthy replica, and `homelabctl status` names the workload. With `restart`, it also restarts the \
             workload, with growing pauses. A change starts no rollout.",
        ),
    ])
    .optional()
    .describe("How the provider and the agent decide that a workload is healthy.")
}

fn checks() -> [Attribute; 6] {
    let port = || Attribute::number("port").required();
    [
        Attribute::single("running", [])
            .optional()
            .describe("Healthy while the instance is running. Write `running = {}`."),
        Attribute::single("image", []).optional().describe(
            "Healthy when the HEALTHCHECK of the OCI image passes. It runs as the user of the process, with the image's \
             timeout. Write `image = {}`.",
        ),
        Attribute::single("exec", [
            Attribute::list("command", Type::String).required().validate(validate_no_nulls).describe(
                "The program and its arguments. It runs inside the workload.",
            ),
            duration("timeout").describe("How long the command may run before the check fails; `5s` if unset."),
        ])
        .optional()
        .describe("Healthy when a command exits with 0. In an OCI container it runs as the app's user, and elsewhere as root. The provider stops a command that hangs; \
            under an init, that needs the program `timeout` in the image."),
        Attribute::single("http", [
            port().describe("The port, from 1 to 65535."),
            Attribute::string("path").optional().describe(
                "The path to request, with the query if there is one, such as `/health?full=1`; `/` if unset.",
            ),
        ])
        .optional()
        .describe(
            "Healthy when a web server at the workload's address answers a GET within 5 seconds with a status from 200 to \
             399. Plain HTTP; redirects are not followed.",
        ),
        Attribute::single("tcp", [port().describe("The port, from 1 to 65535.")])
            .optional()
            .describe("Healthy when the port accepts a connection within 5 seconds."),
        Attribute::single("heartbeat_file", [Attribute::string("path").required().describe(
            "The path of the file inside the workload, such as `/run/heartbeat`. It must not be a symbolic link.",
        )])
        .optional()
        .describe(
            "Healthy while the workload keeps updating a file. The last write must be at most 90 seconds old by the \
             member's clock, so write the file every 30 seconds.",
        ),
    ]
}

pub(in crate::resources) fn duration(name: &str) -> Attribute {
    Attribute::string(name)
        .optional()
        .same_meaning(same_duration)
}

fn outputs() -> Vec<Attribute> {
    let computed = |attribute: Attribute| attribute.computed().keep_prior();
    vec![
        computed(Attribute::string("owner")).describe(
            "A random ID that marks this configuration as the owner of the app.",
        ),
        computed(Attribute::string("update_strategy")).describe(
            "How a new generation replaces the old one, which depends on `type`: `blue-green` or `stop-replace`. An app \
             of type `alloy` has `stop-replace` if it has a `service`.",
        ),
        computed(Attribute::number("revision")).describe("The revision number of the app's declaration in the fleet \
            project."),
        computed(Attribute::string("phase")).describe(
            "The phase of the rollout: `serving`, `starting`, `soaking`, `promoting`, `draining`, `reverting`, \
             `reverted` (the last rollout failed), `degraded`, `unknown`, `stopped` or `deleting`.",
        ),
        computed(Attribute::string("last_error")).describe(
            "Why the last rollout failed, with the last output of the failed workload. After a successful rollout, it \
             says why a workload is unhealthy, or is null.",
        ),
        computed(Attribute::string("image_digest")).describe(
            "The exact image that the app uses: the full Incus fingerprint, or the manifest digest (`sha256:…`) of an \
             OCI image.",
        ),
        computed(Attribute::list("endpoints", Type::String)).describe(
            "The addresses at which clients reach the app, such as `192.168.1.10:80` or `192.168.1.10:53/udp`, in the \
             order of replicas and ports. Null without `service` and `lan.ports`.",
        ),
        computed(Attribute::map("endpoints_by_port", Type::list(Type::String))).describe(
            "The `endpoints` by the port that clients open, such as `endpoints_by_port[\"8080\"]` or `[\"53/udp\"]`.",
        ),
        computed(Attribute::map("private_addresses", Type::String)).describe(
            "The app's lasting address on each of its private networks. Null unless the app is exclusive and has one replica.",
        ),
        computed(Attribute::string("lan_mac")).describe("The MAC address of the card on the LAN, for a reservation in your router."),
        computed(Attribute::list("rollout_steps", Type::String)).transient().describe(
            "The steps that the apply will take. The next plan empties the list.",
        ),
        computed(Attribute::nested_map("workloads", [
            Attribute::string("instance").computed().describe("The name of the Incus instance."),
            Attribute::number("generation").computed().describe("The workload's generation, counted from 0."),
            Attribute::string("member").computed().describe(
                "The cluster member that the workload is on; null if Incus is not clustered.",
            ),
            Attribute::string("image").computed().describe("The workload's image, as written in the configuration."),
            Attribute::string("status").computed().describe(
                "The workload's status: `running`, `stopped`, `other`, `evacuated`, `unknown` (its member does not \
                 answer) or `lost` (its member is offline).",
            ),
            Attribute::list("addresses", Type::String).computed().describe(
                "The workload's IP addresses, read by the last apply. A refresh reads them only for a newly found \
                 workload.",
            ),
        ]))
        .describe("The app's current workloads, keyed by replica number, or by machine name for a `per-node` app."),
    ]
}

/// Returns the empty value of `rollout_steps`.
pub(super) fn no_steps() -> Value {
    Value::List(Vec::new())
}
