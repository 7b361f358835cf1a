//! Converts what a container may do: `privileged`, capabilities, `security_opt`, `sysctls` and `read_only`.

use std::collections::BTreeSet;

use domain_spec::app::oci::launcher;

use super::app::App;
use super::context::Context;
use super::context::dotenv::Pair;
use crate::hcl::Expr;
use crate::report::Result;
use crate::yaml::Node;

/// The capabilities that have no effect in a user namespace.
const HOST_CAPABILITIES: [&str; 8] = [
    "bpf",
    "ipc_lock",
    "mknod",
    "perfmon",
    "sys_nice",
    "sys_rawio",
    "sys_time",
    "syslog",
];

pub(super) fn convert(app: &mut App<'_>, context: &mut Context<'_>) {
    app.convert("privileged", context, |app, node, context| {
        if context.flag(node)? {
            let warning = "Root in this workload is root on its member. Unlike in Docker, it gets no devices of the member.";
            app.config("security.privileged", "true").comment(warning);
            context.report.warn(&node.location, warning);
        } else {
            context.report.ignore(&node.location, "A workload is unprivileged by default.");
        }
        Ok(())
    });
    app.convert("read_only", context, |_, node, context| {
        if context.flag(node)? {
            context.report.warn(&node.location, "`read_only` is left out, so the process can write to its root file system. Each upgrade discards those changes.");
        } else {
            context.report.ignore(&node.location, "The root file system is writable by default.");
        }
        Ok(())
    });
    if let Some(node) = app.fields.take("sysctls") {
        for Pair {
            key,
            value,
            location,
        } in context.pairs(node)
        {
            let value = context.public(&value.unwrap_or_default(), &location);
            context
                .report
                .ok(value)
                .map(|value| app.config(&format!("linux.sysctl.{key}"), value));
        }
    }
    let mut lxc = capabilities(app, context);
    if let Some(list) = app.fields.take("security_opt") {
        context.each(list, |node, context| {
            security_option(node, context).map(|line| lxc.extend(line))
        });
    }
    lxc.dedup();
    let lxc = lxc.join("\n");
    app.convert("group_add", context, |app, node, context| {
        groups(app, node, &lxc, context)
    });
    if !lxc.is_empty() {
        app.config("raw.lxc", lxc);
    }
}

fn groups(app: &mut App<'_>, node: &Node, lxc: &str, context: &mut Context<'_>) -> Result<()> {
    let groups = node.items()?.iter().map(|group| context.expr(group));
    let groups = Expr::list(groups.collect::<Result<Vec<_>>>()?);
    if launcher::has_capabilities(lxc) {
        app.workload().set("groups", groups).origin(&node.location);
    } else {
        context.report.warn(&node.location, "`group_add` is left out, because it needs the capabilities CHOWN, SETGID and SETUID. Add them to `cap_add`, or name the group in `user`.");
    }
    Ok(())
}

/// Returns the lines for LXC.
fn capabilities(app: &mut App<'_>, context: &mut Context<'_>) -> Vec<String> {
    let add = app.fields.take("cap_add");
    let [added, dropped] = [add, app.fields.take("cap_drop")].map(|list| {
        let mut names = BTreeSet::new();
        list.inspect(|list| {
            context.each(list, |node, context| {
                capability(node, context).map(|name| names.extend([name]))
            })
        });
        names
    });
    if let Some(add) = add {
        if added.contains("sys_module") {
            let is_wireguard = ["wireguard", "wg-"]
                .iter()
                .any(|name| app.raw_image().contains(name));
            if is_wireguard {
                app.config("linux.kernel_modules", "wireguard")
                    .comment("The image seems to need SYS_MODULE only for WireGuard.");
            }
            context.report.warn(&add.location, "A workload can't load kernel modules. Incus loads those that the key `linux.kernel_modules` lists.");
        }
        match added
            .iter()
            .find(|name| HOST_CAPABILITIES.contains(&name.as_str()))
        {
            Some(name) => context.report.warn(
                &add.location,
                format!("The capability {name} has no effect in an unprivileged workload."),
            ),
            None => context.report.ignore(
                &add.location,
                "Root in a workload has all capabilities, inside its own namespaces.",
            ),
        }
    }
    let join =
        |names: Vec<&String>| Vec::from_iter(names.into_iter().map(String::as_str)).join(" ");
    if dropped.contains("all") && !added.contains("all") {
        // LXC refuses a list to keep next to a list to drop, and Incus has one for privileged containers.
        let kept = if added.is_empty() {
            "none".to_owned()
        } else {
            join(added.iter().collect())
        };
        return vec![
            "lxc.cap.drop =".to_owned(),
            format!("lxc.cap.keep = {kept}"),
        ];
    }
    let names = join(dropped.difference(&added).collect());
    Vec::from_iter((!names.is_empty()).then(|| format!("lxc.cap.drop = {names}")))
}

/// Returns the name that LXC has for a capability.
fn capability(node: &Node, context: &mut Context<'_>) -> Result<String> {
    let name = context.value(node)?.to_ascii_lowercase();
    let name = name.strip_prefix("cap_").unwrap_or(&name);
    if name.is_empty()
        || !name
            .chars()
            .all(|letter| letter.is_ascii_lowercase() || letter == '_')
    {
        return Err(node.error("Expected a capability such as NET_ADMIN."));
    }
    Ok(name.to_owned())
}

fn security_option(node: &Node, context: &mut Context<'_>) -> Result<Option<String>> {
    let option = context.value(node)?;
    match option.split_once([':', '=']).unwrap_or((&option, "true")) {
        ("no-new-privileges", "true") => return Ok(Some("lxc.no_new_privs = 1".to_owned())),
        ("no-new-privileges", _) | ("label", "disable") => context.report.ignore(&node.location, "The option is the default of Incus."),
        _ => context.report.warn(&node.location, "The security option is left out. The workload gets the AppArmor and seccomp profiles of Incus instead."),
    }
    Ok(None)
}
