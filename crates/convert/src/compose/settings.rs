//! Converts the settings that map to one attribute, and reports those that have no equivalent.

use std::time::Duration;

use domain_spec::value::duration;

use super::app::App;
use super::context::Context;
use super::text::Text;
use crate::hcl::Object;
use crate::report::Result;
use crate::yaml::Node;

/// The settings that need no equivalent, and why.
const HARMLESS: [(&str, &str); 7] = [
    ("annotations", "Annotations have no effect on a workload."),
    ("attach", "Read the output with `homelabctl logs`."),
    ("develop", "`develop` is only for `docker compose watch`."),
    (
        "expose",
        "`expose` publishes no port. The apps of a stack reach all ports of each other.",
    ),
    (
        "logging",
        "Incus keeps the output. Read it with `homelabctl logs`.",
    ),
    (
        "platform",
        "Incus pulls the image for the member's architecture.",
    ),
    (
        "pull_policy",
        "The provider pins the image. Set `image.track` to follow its tag.",
    ),
];

/// The settings that are left out although they have an effect, and what the user should know.
const DROPPED: [(&str, &str); 12] = [
    ("cgroup", OWN_NAMESPACES),
    ("cgroup_parent", OWN_NAMESPACES),
    ("ipc", OWN_NAMESPACES),
    ("pid", OWN_NAMESPACES),
    ("userns_mode", OWN_NAMESPACES),
    ("uts", OWN_NAMESPACES),
    ("dns_opt", "Incus writes /etc/resolv.conf."),
    ("domainname", "Incus sets no domain name."),
    (
        "external_links",
        "An app reaches those outside its stack by their names on a shared private network. Add further names to their `private_aliases`.",
    ),
    (
        "post_start",
        "No hooks run. Put the command into the entrypoint.",
    ),
    (
        "pre_start",
        "No hooks run. Put the command into the entrypoint, or into a job.",
    ),
    (
        "pre_stop",
        "No hooks run. Put the command into the entrypoint.",
    ),
];

const OWN_NAMESPACES: &str = "The workload has namespaces and a cgroup of its own, so it sees neither the host nor other apps there.";

/// The settings that can't work, with the reason and the alternative.
const REFUSED: [(&str, &str, &str); 4] = [
    (
        "volumes_from",
        "uses `volumes_from`",
        "List the volumes in both services",
    ),
    (
        "use_api_socket",
        "uses the Docker socket, and Incus has no Docker engine",
        "Remove the setting",
    ),
    (
        "provider",
        "is made by a plugin of Docker",
        "Replace it with an image",
    ),
    (
        "models",
        "uses the model runner of Docker",
        "Run a model server as a service",
    ),
];

pub(super) fn convert(app: &mut App<'_>, context: &mut Context<'_>) {
    image(app, context);
    app.convert("restart", context, restart);
    app.convert("scale", context, replicas);
    app.convert("user", context, user);
    app.convert("init", context, init);
    for key in ["stdin_open", "tty"] {
        app.convert(key, context, tty);
    }
    app.convert("working_dir", context, |app, node, context| {
        let folder = clean_path(&context.text(node)?);
        if folder.as_str().is_empty() {
            return Ok(());
        }
        app.workload()
            .set("working_dir", context.public(&folder, &node.location)?)
            .origin(&node.location);
        Ok(())
    });
    app.convert("stop_signal", context, |app, node, context| {
        app.workload()
            .set("stop_signal", context.expr(node)?)
            .origin(&node.location);
        Ok(())
    });
    app.convert("stop_grace_period", context, |app, node, context| {
        let period = context.duration(node)?.max(Duration::from_secs(1));
        app.workload()
            .set("stop_grace_period", duration::format(period))
            .origin(&node.location);
        Ok(())
    });
    // The selection has read the profiles.
    app.fields.take("profiles");
    for (key, why) in HARMLESS {
        app.fields
            .take(key)
            .inspect(|node| context.report.ignore(&node.location, why));
    }
    for (key, why) in DROPPED {
        app.fields.take(key).inspect(|node| {
            context
                .report
                .warn(&node.location, format!("`{key}` is left out. {why}"))
        });
    }
    for (key, reason, alternative) in REFUSED {
        app.convert::<()>(key, context, |app, node, _| {
            Err(app.refuse(&node.location, reason, alternative))
        });
    }
}

fn image(app: &mut App<'_>, context: &mut Context<'_>) {
    let build = app.fields.take("build");
    let result = match (app.fields.take("image"), build) {
        (Some(node), _) => context.expr(node).map(|reference| {
            let is_pinned = context.options.running().is_some() && app.raw_image().contains('@');
            let image = app.body.set("image", Object::default().with("reference", reference)).origin(&node.location);
            if is_pinned {
                image.comment("Docker ran this digest. For an upgrade, change it or remove it.");
            }
            build.inspect(|build| context.report.todo(&build.location, "Incus builds nothing. Build the image and push it, unless its registry has it."));
        }),
        (None, Some(build)) => Err(app.refuse(&build.location, "has `build` and no `image`, and Incus builds nothing", "Push the image to a registry and name it in `image`")),
        (None, None) => Err(app.refuse(&app.node.location, "has no `image`", "Add one")),
    };
    context.report.ok(result);
}

/// Also reads `deploy.restart_policy.condition`.
pub(super) fn restart(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    context.text(node)?;
    let effect = if app.is_job() {
        "A job that fails runs again in the next apply, whatever `restart` says."
    } else {
        "The agent restarts every app that exits, whatever `restart` says."
    };
    context.report.ignore(&node.location, effect);
    Ok(())
}

/// Also reads `deploy.replicas`.
pub(super) fn replicas(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    if context.value(node)? != "1" {
        let alternative = "Convert it with one replica and change `type` and `replicas` afterwards";
        return Err(app.refuse(
            &node.location,
            "doesn't have exactly one replica, as each app of a stack must",
            alternative,
        ));
    }
    context
        .report
        .ignore(&node.location, "Each app has one replica.");
    Ok(())
}

fn init(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    let is_on = context.flag(node)?;
    if is_on {
        context.report.warn(&node.location, "The init also signals child processes at a stop, and keeps the workload running until all have ended.");
    }
    app.workload().set("init", is_on).origin(&node.location);
    Ok(())
}

fn user(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    let text = context.text(node)?;
    if text.as_str().is_empty() {
        return Ok(());
    }
    let user = context.public(&text, &node.location)?;
    app.workload().set("user", user).origin(&node.location);
    Ok(())
}

fn tty(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    if context.flag(node)? {
        app.workload().set("tty", true).origin(&node.location);
    } else {
        let why = "The program's input is empty by default.";
        context.report.ignore(&node.location, why);
    }
    Ok(())
}

/// Removes `.`, doubled slashes and a slash at the end, which Docker accepts and the provider doesn't.
pub(super) fn clean_path(path: &Text) -> Text {
    let is_clean = !path
        .as_str()
        .split('/')
        .skip(1)
        .any(|name| matches!(name, "" | "."));
    if is_clean {
        return path.clone();
    }
    let mut names = path.split(|letter| letter == '/');
    names.retain(|name| name.as_str() != ".");
    let root = Text::from(if path.as_str().starts_with('/') {
        "/"
    } else {
        ""
    });
    Text::join([&root, &Text::join(&names, "/")], "")
}
