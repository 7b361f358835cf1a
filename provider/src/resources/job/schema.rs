//! The schema of `homelab_job`. It takes the attributes of a container from `homelab_app`.

use tfplugin::{Attribute, Nesting, Schema, Type, timeouts_attribute};

use crate::given::validate_no_nulls;
use crate::resources::app;

pub(super) fn schema() -> Schema {
    let computed = |attribute: Attribute| attribute.computed().keep_prior();
    Schema::new(
        0,
        "Manages a job: a container that runs to its end (`image`), or a command in a running app (`exec`).\n\n\
         Without `schedule`, the apply runs the job when it is new or has changed, and fails if the job fails. So apps that \
         depend on the job don't change then. With `schedule`, the agent runs it. A job never runs twice at the same time. \
         `homelabctl run`, `logs` and `ps` know jobs.",
    )
    .attributes([
        Attribute::string("name").required().replace().describe(
            "The name of the job. It must be unique among the jobs and apps of the fleet, and a valid hostname label of at most 48 characters.",
        ),
        exec(),
        Attribute::string("schedule").optional().describe(
            "The times at which the agent runs the job, as in cron: `30 3 * * *`, or `@daily`. The agent runs it at most once \
             for each time, and once after an outage. No apply runs a job that has a schedule.",
        ),
        Attribute::string("timezone").optional().describe("The time zone of `schedule`, such as `Europe/Vienna`. The default is `UTC`."),
        app::schema::duration("timeout").describe("How long a run may take before it is stopped and counts as failed, from `1s` to `7d`. The default is `1h`."),
        Attribute::map("triggers", Type::String).optional().describe(
            "Any values whose change makes the apply run the job again, such as the `image_digest` of the app of `exec`.",
        ),
        volumes(),
    ])
    .attributes(app::schema::schema().attributes.into_iter().filter_map(of_container))
    .attributes([
        timeouts_attribute(&["create", "update", "delete"]),
        computed(Attribute::string("owner")).describe("A random ID that marks this configuration as the owner of the job."),
        computed(Attribute::number("revision")).describe("The revision number of the job's declaration in the fleet project."),
        computed(Attribute::string("image_digest")).describe("The manifest digest of the image that the job uses. Null with `exec`."),
        computed(Attribute::list("steps", Type::String)).transient().describe("What the apply will do, such as running the job. The next plan empties the list."),
    ])
}

/// Returns an attribute of apps as a job has it.
fn of_container(attribute: Attribute) -> Option<Attribute> {
    let (without, description): (&[&str], _) = match attribute.name.as_str() {
        "image" => (
            &["track", "min_age", "fingerprint", "url", "file", "checksum"],
            "The OCI image of the container. Set exactly one of `image` and `exec`. The job keeps its `image_digest` until you \
             name another image.",
        ),
        "workload" => (
            &["kind", "logs"],
            "The settings of the container, as for an app.",
        ),
        "placement" => {
            let [member, group] = [
                ("member", "The member that runs the job."),
                ("group", "The cluster group whose members may run the job."),
            ]
            .map(|(name, text)| Attribute::string(name).optional().describe(text));
            let placement = Attribute::single("placement", [member, group]).optional();
            return Some(placement.describe("Restricts which members run a job that is in no stack. By default, the emptiest one does."));
        }
        "files" => (
            &["reload"],
            "Files that the container gets before it starts, by absolute path, as for an app.",
        ),
        "mounts" => (
            &[],
            "Folders of the member and shares of a NAS, by name, as for an app.",
        ),
        "private_networks" => (
            &[],
            "The names of private networks. The job reaches their apps by name, on any member.",
        ),
        "stack" => (
            &[],
            "The name of a `homelab_stack`. The job then runs on the stack's member, reaches its `generic-exclusive` apps by name, and \
             can mount its volumes. The apply takes a snapshot of them before it runs the job, unless the stack has `snapshot_before_upgrade = false`.",
        ),
        "secrets_wo" => return Some(attribute),
        "secrets_wo_version" => (
            &[],
            "Change this number whenever you change `secrets_wo`. That runs a job without a schedule again. If unset, it keeps its \
             value, which begins at 0.",
        ),
        _ => return None,
    };
    let Some((nesting, inner)) = attribute
        .nested_attributes()
        .filter(|_| !without.is_empty())
    else {
        return Some(attribute.describe(description));
    };
    let kept = inner
        .iter()
        .filter(|one| !without.contains(&one.name.as_str()))
        .cloned()
        .map(without_rollouts);
    let reduced = match nesting {
        Nesting::Map => Attribute::nested_map(&attribute.name, kept),
        _ => Attribute::single(&attribute.name, kept),
    };
    Some(reduced.optional().describe(description))
}

/// Rewrites the descriptions that mention what only apps have.
fn without_rollouts(attribute: Attribute) -> Attribute {
    match attribute.name.as_str() {
        "config" => attribute.describe(
            "Incus configuration keys, such as `limits.memory`. You can't set `user.homelab-ops.…`, `environment.…`, `volatile.…`, \
             `image.…` and `security.protection.delete`.",
        ),
        "init" => attribute.describe(
            "Whether the program runs under an init, which reaps orphans and sends `SIGTERM` to all processes. By default the \
             program is process 1, as under Docker.",
        ),
        "devices_everywhere" => attribute.describe(
            "The names of those `devices` that other members have too. The job then runs only on members that really have them.",
        ),
        "hostname" => attribute.describe("The host name of the container, also in `$HOSTNAME`. The default is the name of its instance."),
        _ => attribute,
    }
}

fn exec() -> Attribute {
    Attribute::single("exec", [
        Attribute::string("app").required().describe("The name of the app. The command runs in its first running replica."),
        Attribute::list("command", Type::String).required().validate(validate_no_nulls).describe(
            "The program and its arguments. No shell interprets them.",
        ),
        Attribute::string("user").optional().describe("The numeric user, such as `33` or `33:33`. The default is the user of the app's process."),
    ])
    .optional()
    .describe("Runs a command in a running app, with the app's files and variables, instead of a container. The app needs `/bin/sh`.")
}

fn volumes() -> Attribute {
    Attribute::nested_map("volumes", [
        Attribute::string("from_stack").required().describe("The name of the volume in the `homelab_stack`."),
        Attribute::string("subpath").optional().describe("Mounts only this folder of the volume, such as `media/films`."),
        Attribute::string("path").required().describe("The mount path inside the container."),
        Attribute::bool("read_only").optional().describe("Whether to mount the volume read-only. The default is `false`."),
    ])
    .optional()
    .describe("The shared volumes of the job's stack that the container mounts, by name. A job has no volumes of its own.")
}
