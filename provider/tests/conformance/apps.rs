//! The hints for apps, jobs, stacks and private networks.

use tfplugin::Value;
use tfplugin::testing::{Conformance, Walk};

pub(super) fn stack(run: Conformance) -> Conformance {
    let name = "homelab_stack";
    let durations = ["30s", "0.5m", "1m", "60s"];
    run.walk(name, Walk::ValidateAndPlan)
        .hint(name, "name", (0..16).map(|number| format!("media{number}")))
        .hint(name, "member", ["node-a", "node-b"])
        .keys(name, "volumes", ["library", "uploads"])
        .hint(name, "volumes.*.class", ["local"])
        .hint(name, "volumes.*.pool", ["local", "tank"])
        .hint(name, "volumes.*.size", ["1GiB", "1024MiB", "2GiB"])
        .hint(name, "volumes.*.owner", ["33", "33:34"])
        .hint(name, "volumes.*.mode", ["775", "0775", "0700"])
        .hint(name, "timeouts.create", durations)
        .hint(name, "timeouts.update", durations)
        .hint(name, "timeouts.delete", durations)
}

fn private_networks() -> [Value; 2] {
    [Value::Null, Value::List(vec!["web".into()])]
}

pub(super) fn private_network(run: Conformance) -> Conformance {
    let name = "homelab_private_network";
    // The provider refuses two names with one subnet.
    run.walk(name, Walk::ValidateAndPlan)
        .hint(name, "name", ["web"])
        .hint(name, "cidr", ["10.200.0.0/24", "10.201.0.0/20"])
        .hint(name, "mtu", [1400_u64, 1450])
        .hint(name, "timeouts", [Value::Null])
}

pub(super) fn job(run: Conformance) -> Conformance {
    let name = "homelab_job";
    let images =
        ["postgres:17", "postgres:18"].map(|text| Value::object([("reference", text.into())]));
    let run = run
        .walk(name, Walk::ValidateAndPlan)
        .hint(name, "image", images);
    let unset = [
        "exec",
        "workload",
        "volumes",
        "files",
        "mounts",
        "placement",
        "timezone",
        "timeouts",
    ];
    let run = unset
        .into_iter()
        .fold(run, |run, path| run.hint(name, path, [Value::Null]));
    run.hint(name, "name", (0..16).map(|number| format!("dump{number}")))
        .hint(name, "stack", ["media"])
        .hint(name, "private_networks", private_networks())
        .hint(name, "schedule", ["30 3 * * *", "@daily"])
        .hint(name, "timeout", ["1h", "60m", "10s"])
        .keys(name, "secrets_wo", ["PGPASSWORD"])
        .hint(name, "secrets_wo.*", ["secret"])
        .hint(name, "secrets_wo_version", [1_u64, 2])
}

pub(super) fn app(run: Conformance) -> Conformance {
    let name = "homelab_app";
    let image = |attribute: &str, text: &str| Value::object([(attribute, text.into())]);
    let images = [
        image("alias", "web-1"),
        image("alias", "web-2"),
        image("fingerprint", "0123456789ab"),
    ];
    let exec = Value::object([
        ("command", Value::List(vec!["true".into()])),
        ("timeout", "5s".into()),
    ]);
    let http = Value::object([("port", 8080_u64.into()), ("path", "/health".into())]);
    let heartbeat_file = Value::object([("path", "/run/heartbeat".into())]);
    let checks = [
        Value::object([("running", Value::object([]))]),
        Value::object([("exec", exec)]),
        Value::object([("http", http)]),
        Value::object([("tcp", Value::object([("port", 22_u64.into())]))]),
        Value::object([("heartbeat_file", heartbeat_file)]),
    ];
    let durations = ["30s", "0.5m", "1m", "60s"];
    // Give each service its own port: one provider process plans all cases, and refuses two apps on the same port.
    let services = (8000..8040).flat_map(|port| {
        let ports = Value::List(vec![format!("{port}:8080").into()]);
        let drain = durations[port % durations.len()];
        let service = Value::object([("ports", ports), ("drain", drain.into())]);
        [Value::Null, Value::Null, service]
    });
    // The generated apps omit these attributes. The first group needs another app type or `replicas = "per-node"`.
    let of_others = [
        "volumes",
        "node_secrets_wo",
        "node_secrets_wo_version",
        "alloy",
        "primary",
        "socket",
        "joiner_key_wo",
        "joiner_key_wo_version",
        "joiner_certificate",
        "discover",
        "rebalance",
        "maintenance",
        "reboot_members",
        "notify_wo",
        "notify_wo_version",
        "status_page",
        "console",
        "image_check_interval",
        "image.min_age",
        "files.content_base64",
        "files.secret",
        // It needs a volume around the file.
        "files.write_once",
        // These need an OCI image.
        "workload.command",
        "workload.entrypoint",
        "workload.user",
        "workload.working_dir",
        "workload.stop_signal",
        "workload.init",
        "workload.hostname",
        "workload.extra_hosts",
        "workload.tty",
        "workload.groups",
        // Generated cases repeat app names and aliases, which the provider refuses within one stack.
        "stack",
        "aliases",
        "private_aliases",
        // Generated names are no app names, or repeat the name of the app.
        "needs",
        // These need an exclusive app.
        "lan",
        "network_of",
        "health.address",
    ];
    let run = of_others
        .into_iter()
        .fold(run, |run, other| run.hint(name, other, [Value::Null]));
    run.walk(name, Walk::ValidateAndPlan)
        // With many names, a changed case nearly always gets another one, and so is a replacement.
        .hint(name, "name", (0..16).map(|number| format!("web{number}")))
        .hint(name, "type", ["generic-stateless"])
        .hint(name, "replicas", ["1", "2", "3"])
        .hint(name, "image", images)
        .hint(name, "service", services)
        .hint(name, "private_networks", private_networks())
        .hint(
            name,
            "workload.kind",
            ["container", "container", "container", "vm"],
        )
        .hint(name, "workload.logs", ["console"])
        .hint(name, "workload.stop_grace_period", durations)
        .hint(name, "workload.shm_size", ["1GiB", "1024MiB", "64MiB"])
        .keys(name, "workload.tmpfs", ["/cache", "/scratch"])
        .hint(name, "workload.tmpfs.size", ["1GiB", "1024MiB"])
        .keys(name, "files", ["/etc/a", "/etc/b"])
        .hint(name, "files.content", ["a", "b\nc"])
        .always(name, ["image", "files.content", "secrets_wo_version"])
        .hint(name, "files.mode", ["0600", "644"])
        .hint(
            name,
            "files.reload",
            [Value::Null, Value::object([("signal", "SIGHUP".into())])],
        )
        .hint(name, "files.owner", ["472", "472:473"])
        .keys(name, "mounts", ["media"])
        .hint(name, "mounts.source", ["/srv/a", "/srv/b"])
        .hint(name, "mounts.path", ["/media"])
        .always(name, ["mounts.source"])
        .hint(name, "mounts.nfs", [Value::Null])
        .hint(name, "mounts.smb", [Value::Null])
        .hint(name, "mounts.owner", [Value::Null])
        .hint(name, "placement.member", ["m1", "m2"])
        .hint(name, "workload.config.*", ["1GiB", "2GiB"])
        .keys(name, "workload.config", ["limits.memory", "limits.cpu"])
        .hint(name, "workload.devices", [Value::Null])
        .hint(name, "workload.devices_everywhere", [Value::Null])
        .hint(name, "workload.profiles.*", ["default", "small"])
        .keys(name, "workload.environment", ["GREETING", "MODE"])
        .keys(name, "secrets_wo", ["TOKEN", "PASSWORD"])
        .hint(name, "secrets_wo_version", [1_u64, 2])
        .hint(name, "placement.group", ["default", "fast"])
        .hint(name, "live_migration", [Value::Null, false.into()])
        .hint(name, "root_disk", [Value::Null])
        .hint(name, "health.check", checks)
        .hint(name, "health.min_healthy_time", ["10s", "0.5m", "30s"])
        .hint(name, "health.healthy_deadline", ["5m", "300s"])
        .hint(name, "health.interval", ["5s", "1m", "60s"])
        .hint(name, "health.on_failure", ["report", "restart"])
        .hint(name, "timeouts.create", durations)
        .hint(name, "timeouts.update", durations)
        .hint(name, "timeouts.delete", durations)
}

/// Overrides the hints that [`app`] sets, so that the generated cases are exclusive apps with volumes.
pub(super) fn exclusive_app(run: Conformance) -> Conformance {
    let name = "homelab_app";
    let volumes = ["1GiB", "1024MiB", "2GiB"].into_iter().flat_map(|size| {
        [Value::Null, "33:34".into()].map(|owner| {
            let data = [
                ("class", "local".into()),
                ("path", "/data".into()),
                ("size", size.into()),
                ("owner", owner),
            ];
            Value::Map([("data".to_owned(), Value::object(data))].into())
        })
    });
    let root_disks = [(true, Value::from("8GiB")), (false, Value::Null)]
        .map(|(keep, size)| Value::object([("keep", keep.into()), ("size", size)]));
    run.only(name)
        .hint(name, "type", ["generic-exclusive"])
        // One name gives updates instead of replacements.
        .hint(name, "name", ["db"])
        // A kept root disk needs one replica.
        .hint(name, "replicas", ["1", "1", "1", "2"])
        .hint(name, "root_disk", root_disks)
        .hint(name, "volumes", volumes)
        .hint(name, "workload.kind", ["container"])
        .always(name, ["type", "volumes"])
}
