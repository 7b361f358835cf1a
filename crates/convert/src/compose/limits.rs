//! Converts limits of memory, processors and processes to keys of Incus, also those under `deploy`.

use super::app::App;
use super::context::Context;
use super::devices;
use super::settings::{self, clean_path};
use super::text::Text;
use crate::hcl::Object;
use crate::report::Result;
use crate::yaml::{Fields, Node};

/// The limits that Incus has no matching key for.
const DROPPED: [&str; 13] = [
    "blkio_config",
    "cpu_count",
    "cpu_percent",
    "cpu_period",
    "cpu_quota",
    "cpu_rt_period",
    "cpu_rt_runtime",
    "cpu_shares",
    "mem_swappiness",
    "memswap_limit",
    "oom_kill_disable",
    "oom_score_adj",
    "storage_opt",
];

/// The keys of `deploy` that only Docker Swarm reads.
const SWARM: [&str; 6] = [
    "endpoint_mode",
    "labels",
    "mode",
    "placement",
    "rollback_config",
    "update_config",
];

const RESERVATION: &str = "Incus reserves no memory and no processors for a workload.";

pub(super) fn convert(app: &mut App<'_>, context: &mut Context<'_>) {
    app.convert("mem_limit", context, memory);
    app.convert("cpus", context, cpus);
    app.convert("pids_limit", context, processes);
    app.convert("cpuset", context, |app, node, context| {
        // Incus reads a lone number as a count of processors.
        let set = context.value(node)?;
        app.config(
            "limits.cpu",
            if set.contains(['-', ',']) {
                set
            } else {
                format!("{set}-{set}")
            },
        );
        Ok(())
    });
    app.convert("ulimits", context, ulimits);
    app.convert("deploy", context, deploy);
    app.convert("shm_size", context, |app, node, context| {
        app.workload()
            .set("shm_size", size(node, context)?)
            .origin(&node.location);
        Ok(())
    });
    if let Some(list) = app.fields.take("tmpfs") {
        context.each(list, |node, context| tmpfs(app, node, context));
    }
    app.fields
        .take("mem_reservation")
        .inspect(|node| context.report.ignore(&node.location, RESERVATION));
    for key in DROPPED {
        let message = format!(
            "`{key}` is left out, so it doesn't limit the workload. Look for a key `limits.…` of Incus for `workload.config`."
        );
        app.fields
            .take(key)
            .inspect(|node| context.report.warn(&node.location, message));
    }
}

fn deploy(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    let mut deploy = Fields::of(node)?;
    let mut results = Vec::from_iter(
        deploy
            .take("replicas")
            .map(|node| settings::replicas(app, node, context)),
    );
    if let Some(policy) = deploy.take("restart_policy") {
        results.extend(
            policy
                .get("condition")
                .map(|node| settings::restart(app, node, context)),
        );
        context.report.ignore(
            &policy.location,
            "The agent restarts an app with growing pauses.",
        );
    }
    results.extend(
        deploy
            .take("resources")
            .map(|node| resources(app, node, context)),
    );
    for node in SWARM.into_iter().filter_map(|key| deploy.take(key)) {
        context
            .report
            .ignore(&node.location, "Only Docker Swarm reads this setting.");
    }
    deploy.finish(&mut context.report);
    for result in results {
        context.report.ok(result);
    }
    Ok(())
}

fn resources(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    let mut resources = Fields::of(node)?;
    if let Some(limits) = resources.take("limits") {
        let mut limits = Fields::of(limits)?;
        let results = [
            limits.take("memory").map(|node| memory(app, node, context)),
            limits.take("cpus").map(|node| cpus(app, node, context)),
            limits
                .take("pids")
                .map(|node| processes(app, node, context)),
        ];
        for result in results.into_iter().flatten() {
            context.report.ok(result);
        }
        limits.finish(&mut context.report);
    }
    if let Some(reservations) = resources.take("reservations") {
        let mut reservations = Fields::of(reservations)?;
        for node in ["memory", "cpus", "generic_resources"]
            .into_iter()
            .filter_map(|key| reservations.take(key))
        {
            context.report.ignore(&node.location, RESERVATION);
        }
        reservations
            .take("devices")
            .inspect(|node| devices::nvidia(app, node, context));
        reservations.finish(&mut context.report);
    }
    resources.finish(&mut context.report);
    Ok(())
}

fn memory(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    if !is_unlimited(node, context)? {
        app.config("limits.memory", size(node, context)?);
    }
    Ok(())
}

fn cpus(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    if !is_unlimited(node, context)? {
        let count = context
            .value(node)?
            .parse::<f64>()
            .ok()
            .filter(|count| (0.01..=4096.0).contains(count));
        let count =
            count.ok_or_else(|| node.error("Expected a number of processors, such as `1.5`."))?;
        app.config(
            "limits.cpu.allowance",
            format!("{:.0}ms/100ms", count * 100.0),
        );
    }
    Ok(())
}

fn processes(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    if !is_unlimited(node, context)? {
        app.config("limits.processes", context.expr(node)?);
    }
    Ok(())
}

fn is_unlimited(node: &Node, context: &mut Context<'_>) -> Result<bool> {
    let is_unlimited = context
        .text(node)?
        .as_str()
        .parse::<f64>()
        .is_ok_and(|limit| limit <= 0.0);
    if is_unlimited {
        context
            .report
            .ignore(&node.location, "A workload has no such limit by default.");
    }
    Ok(is_unlimited)
}

fn ulimits(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    for (name, limit) in node.entries()? {
        let nodes = match Fields::of(limit) {
            Ok(mut fields) => {
                let both = ["soft", "hard"].map(|key| fields.take(key));
                fields.finish(&mut context.report);
                both.into_iter().flatten().collect()
            }
            Err(_) => vec![limit],
        };
        let values = nodes
            .into_iter()
            .map(|node| Ok(context.value(node)?.replace("-1", "unlimited")))
            .collect::<Result<Vec<_>>>()?;
        app.config(&format!("limits.kernel.{name}"), values.join(":"));
    }
    Ok(())
}

/// Converts `/path` or `/path:size=64m,noexec`.
fn tmpfs(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<()> {
    let text = context.text(node)?;
    let (path, options) = text.split_once(':').unwrap_or((text, Text::default()));
    let mut size = None;
    for option in options.split(|letter| letter == ',') {
        let (name, value) = option.split_once('=').unwrap_or((option, Text::default()));
        match context.known(&name, &node.location)? {
            "rw" | "exec" => {}
            "size" => {
                let bytes = context.known(&value, &node.location)?;
                size = Some(parse_size(bytes).ok_or_else(|| node.error(BAD_SIZE))?);
            }
            _ => context.report.warn(&node.location, "A tmpfs keeps only its size. Options such as `noexec`, `mode` and `uid` are left out."),
        }
    }
    let path = clean_path(&path);
    add_tmpfs(app, context.known(&path, &node.location)?, size, node);
    Ok(())
}

pub(super) fn add_tmpfs(app: &mut App<'_>, path: &str, size: Option<String>, node: &Node) {
    let tmpfs = size.map_or_else(Object::default, |size| Object::default().with("size", size));
    app.workload()
        .child("tmpfs")
        .set(path, tmpfs)
        .origin(&node.location);
}

const BAD_SIZE: &str = "Expected a size such as `512m` or `2g`.";

pub(super) fn size(node: &Node, context: &mut Context<'_>) -> Result<String> {
    parse_size(&context.value(node)?).ok_or_else(|| node.error(BAD_SIZE))
}

/// Translates a size of Docker, whose units are all binary: `1.5g` is `1536MiB`.
fn parse_size(text: &str) -> Option<String> {
    let lower = text.to_ascii_lowercase();
    let (number, unit) = lower.split_at(
        lower
            .find(|letter: char| letter.is_ascii_alphabetic())
            .unwrap_or(lower.len()),
    );
    let power = ["", "k", "m", "g", "t"]
        .iter()
        .position(|known| *known == unit.trim_end_matches('b').trim_end_matches('i'))?;
    let mut size = (number.trim().parse::<f64>().ok()? * (1_u64 << (10 * power)) as f64).round();
    if !(1.0..1e18).contains(&size) {
        return None;
    }
    let mut units = ["B", "KiB", "MiB", "GiB", "TiB"].as_slice();
    while size % 1024.0 == 0.0 && units.len() > 1 {
        (size, units) = (size / 1024.0, &units[1..]);
    }
    Some(format!("{size}{}", units[0]))
}
