//! The schema of `homelab_app`: every attribute, described once; wire schema and pages come from here.
//!
//! Before and after: `tfplugin`. All structures are nested attributes, keyed things are maps.

mod container;
mod type_specific;

use domain::image::{ImageServer, Protocol};
use tfplugin::{Attribute, Schema, Type, Value, same_duration, timeouts_attribute};

use crate::given::validate_no_nulls;

/// The schema.
pub(super) fn schema() -> Schema {
    Schema::new(
        0,
        "Manages an app: one or more workloads that run the same image, replaced generation by generation.\n\n\
         A change of the image, the workload, the files or the health check starts a new generation beside the old one. It is \
         promoted when it has been healthy for `min_healthy_time` without a break; the old generation serves until then, \
         and goes on serving if the new one fails. `tofu plan` lists the steps in `rollout_steps`.",
    )
    .attributes(inputs().into_iter().chain(outputs()))
}

fn inputs() -> Vec<Attribute> {
    vec![
        Attribute::string("name").required().replace().describe(
            "The name of the app, unique in the fleet: a hostname label of at most 48 characters.",
        ),
        Attribute::string("type").required().replace_from_known().describe(
            "The type of the app, which decides how a new generation takes over. `generic-stateless`: apps without data of their \
             own. The new version starts next to the old one. `generic-exclusive`: apps with a volume, a host port or a fixed \
             address. The provider stops the old version first, and starts it again if the new one isn't healthy. `alloy`: a \
             Grafana Alloy on each machine that sends its logs and metrics. `agent`: the agent of the fleet, which keeps all apps \
             running between two applies; a fleet has at most one.",
        ),
        Attribute::string("replicas").required().describe(
            "How many workloads run: a whole number from 1 to 999, or `per-node` for one on each machine of the cluster, also \
             on those that join later. There is no default.",
        ),
        image(),
        workload(),
        service(),
        type_specific::volumes(),
        container::files(),
        container::mounts(),
    ]
    .into_iter()
    .chain(container::stack())
    .chain(type_specific::secrets())
    .chain(type_specific::curated())
    .chain([
        health(),
        type_specific::placement(),
        type_specific::live_migration(),
        type_specific::wait(),
        Attribute::single("on_destroy", [Attribute::bool("delete_volumes").optional().describe(
            "Whether a destroy deletes the volumes of the app. If unset they stay, and a new app of the same name uses them.",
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
            "An OCI image as Docker writes it, such as `postgres:17` or `ghcr.io/org/web:1.2`, instead of `server`, `protocol` and \
             `alias`. It needs Incus 6.3 or newer. Write `http://` in front of a registry without HTTPS.",
        ),
        Attribute::string("alias").optional().describe(
            "The image by name: an alias, or of an OCI image its repository with a tag or a digest, such as `org/web:1.2` or \
             `org/web:1.2@sha256:…`. The provider looks it up once, and keeps the result in `image_digest`.",
        ),
        Attribute::string("fingerprint").optional().describe(
            "The image by content: the fingerprint, or its first 12 digits or more. OCI images have none.",
        ),
        Attribute::string("server").optional().same_meaning(same_server).describe(
            "Where the image is: an address such as `https://images.linuxcontainers.org`, without user or password. The provider \
             looks up the alias from this machine, and a member pulls the image. If unset, the image must be in your cluster. The \
             provider deletes an image that it pulled when no app uses it any more.",
        ),
        Attribute::string("protocol").optional().describe(
            "The protocol of the server: `incus` (a public Incus server), `simplestreams` (such as \
             https://images.linuxcontainers.org) or `oci` (a registry of OCI images, such as https://ghcr.io; needs Incus 6.3 or \
             newer, and HTTPS unless every member is configured for a registry without it). Required with `server`.",
        ),
        Attribute::string("track").optional().describe(
            "Whether to upgrade when the tag or alias points to a newer image. `pinned` (the default) keeps the image until you declare \
             another one. With `follow`, every plan checks the alias and shows a change of `image_digest`, and the apply rolls \
             out exactly that image.",
        ),
    ])
    .optional()
    .describe(
        "The image of the workloads, in your cluster or on a `server`. Set exactly one of `reference`, `alias` and `fingerprint`. Required, \
         except for type `agent`: the image of the agent ships with the provider.",
    )
}

/// Whether two texts are the same address of a server of images.
fn same_server(left: &Value, right: &Value) -> bool {
    // How it is spoken to is another attribute.
    let parse = |value: &Value| ImageServer::parse(Protocol::Incus, value.as_str()?).ok();
    parse(left).is_some() && parse(left) == parse(right)
}

fn workload() -> Attribute {
    Attribute::single("workload", [
        Attribute::string("kind").optional().describe("`container` (the default) or `vm`."),
        Attribute::map("config", Type::String).optional().describe(
            "Incus configuration keys, such as `limits.memory`. You can't set `user.homelab-ops.…`, `environment.…`, `volatile.…`, \
             `image.…` and `security.protection.delete`. The provider sets `cluster.evacuate` for `per-node` apps, and both \
             `cluster.evacuate` and `migration.stateful` with `live_migration`.",
        ),
        Attribute::map("devices", Type::map(Type::String)).optional().describe(
            "Incus devices by name. If neither this nor a profile has a root disk, the provider adds one in its `storage_pool`. An \
             app with replicated volumes gets its root disk in their pool, unless you declare one here.",
        ),
        Attribute::list("profiles", Type::String).optional().validate(validate_no_nulls).describe(
            "Incus profiles in order; unset, it is `default`.",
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
            "Up to 100 ports. `\"80:8080\"` forwards port 80 to port 8080 of the workload, `\"80\"` means `\"80:80\"`, and \
             `\"53/udp\"` forwards UDP. A port of the members belongs to one app in the whole cluster.",
        ),
        Attribute::string("address").optional().describe(
            "A free IPv4 address of the members' LAN that belongs to the app and follows it to other members. It needs the agent. \
             If unset, users open the address of a member.",
        ),
        duration("drain").describe(
            "The longest time that open connections of a stateless app may take to finish before the old workload stops. The \
             default is `30s`.",
        ),
    ])
    .optional()
    .describe(
        "Makes the app reachable at an address that stays the same through rollouts. Each member with a healthy replica \
         forwards these ports to one replica; further replicas there are standbys. The workloads need a network card on a \
         managed bridge. A change starts no rollout.",
    )
}

fn health() -> Attribute {
    Attribute::single("health", [
        Attribute::single("check", checks()).optional().describe(
            "The health check. Set exactly one; `running = {}` if unset. The provider runs `http` and `tcp` checks from this \
             machine. If that has no route to a managed bridge, it uses a temporary port on the workload's member.",
        ),
        duration("min_healthy_time").describe(
            "How long a new generation must stay healthy without a break before it is promoted; `30s` if unset.",
        ),
        duration("healthy_deadline").describe(
            "How long the provider waits for that before it deletes the new generation; `10m` if unset.",
        ),
    ])
    .optional()
    .describe("How the provider decides that a new version is healthy.")
}

fn checks() -> [Attribute; 5] {
    let port = || Attribute::number("port").required();
    [
        Attribute::single("running", [])
            .optional()
            .describe("Healthy while the instance runs: `{}`."),
        Attribute::single("exec", [
            Attribute::list("command", Type::String).required().validate(validate_no_nulls).describe(
                "The program and its arguments. It runs inside the workload.",
            ),
            duration("timeout").describe("How long it may run; longer is unhealthy. `5s` if unset."),
        ])
        .optional()
        .describe("Healthy when a command exits with 0. If the image has the program `timeout`, the provider uses it to stop a \
            command that hangs."),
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
            "The path of the file inside of the workload, such as `/run/heartbeat`. It must not be a link.",
        )])
        .optional()
        .describe(
            "Healthy while the workload keeps writing a file: it was written within the last 90 seconds by the clock of its \
             member. Write it every 30 seconds.",
        ),
    ]
}

fn duration(name: &str) -> Attribute {
    Attribute::string(name)
        .optional()
        .same_meaning(same_duration)
}

fn outputs() -> Vec<Attribute> {
    let computed = |attribute: Attribute| attribute.computed().keep_prior();
    vec![
        computed(Attribute::string("owner")).describe(
            "The id under which this configuration owns the app in the fleet.",
        ),
        computed(Attribute::string("update_strategy")).describe(
            "How a new generation takes over, given by the type: `blue-green` or `stop-replace`.",
        ),
        computed(Attribute::string("executor")).describe("Who takes the steps: `provider`."),
        computed(Attribute::number("revision")).describe("The revision of the app in the fleet store."),
        computed(Attribute::string("phase")).describe(
            "Where the rollout is: `serving`, `starting`, `soaking`, `promoting`, `draining`, `reverting`, `reverted` (the last rollout failed), `degraded`, \
             `unknown` or `deleting`.",
        ),
        computed(Attribute::string("last_error")).describe(
            "Why the last rollout failed, with the last output of the candidate; null after a success.",
        ),
        computed(Attribute::string("image_digest")).describe(
            "The exact image that the app uses: the full fingerprint, or of an OCI image the digest of its manifest, `sha256:…`.",
        ),
        computed(Attribute::list("endpoints", Type::String)).describe(
            "What users can open, such as `192.168.1.10:80` or `192.168.1.10:53/udp`, in the order of replicas and ports. Null \
             without `service`.",
        ),
        computed(Attribute::list("rollout_steps", Type::String)).describe(
            "The steps that the planned change takes. The next refresh empties the list.",
        ),
        computed(Attribute::nested_map("workloads", [
            Attribute::string("instance").computed().describe("The name of the Incus instance."),
            Attribute::number("generation").computed().describe("Its generation."),
            Attribute::string("member").computed().describe(
                "The cluster member that it is on; null where Incus is not clustered.",
            ),
            Attribute::string("image").computed().describe("Its image as it was declared."),
            Attribute::string("status").computed().describe(
                "`running`, `stopped`, `other`, `evacuated`, `unknown` (its member does not answer) or `lost` (its member \
                 is offline).",
            ),
            Attribute::list("addresses", Type::String).computed().describe(
                "Its addresses at the end of the last apply, or when it was first seen.",
            ),
        ]))
        .describe("What serves, by ordinal or machine."),
    ]
}

/// The value of an unset list of steps.
pub(super) fn no_steps() -> Value {
    Value::List(Vec::new())
}
