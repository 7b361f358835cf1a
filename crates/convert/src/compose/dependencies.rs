//! Converts `depends_on` and `links` to `depends_on` of OpenTofu, which waits until the other app is healthy.

use std::collections::{BTreeMap, BTreeSet};

use super::app::App;
use super::context::{Context, entries};
use super::select::Absence;
use super::settings::ONE_SHOT;
use super::{Result, health};
use crate::hcl::Expr;
use crate::yaml::{Fields, Node};

struct Dependency {
    service: String,
    is_required: bool,
    condition: Condition,
}

#[derive(PartialEq, Eq)]
enum Condition {
    Started,
    Healthy,
    Completed,
}

pub(super) fn convert(
    apps: &mut [App<'_>],
    absent: &BTreeMap<&str, Absence>,
    context: &mut Context<'_>,
) {
    let mut graph = Vec::new();
    for index in 0..apps.len() {
        let lists = ["depends_on", "links"].map(|key| apps[index].fields.take(key));
        let mut needed = BTreeSet::new();
        for (key, node) in lists.into_iter().flatten().flat_map(entries) {
            let result = read(key, node, context).and_then(|dependency| {
                if let Some(other) = resolve(&dependency, node, apps, absent, context)? {
                    needed.insert(other);
                    if dependency.condition == Condition::Healthy {
                        health::require(&mut apps[other], &node.location);
                    }
                }
                Ok(())
            });
            context.report.ok(result);
        }
        if !needed.is_empty() {
            let addresses = Expr::list(
                needed
                    .iter()
                    .map(|other| Expr::Code(apps[*other].address())),
            );
            apps[index].body.set("depends_on", addresses);
        }
        graph.push(needed);
    }
    let circle = Vec::from_iter(unsorted(graph).into_iter().map(|index| &apps[index]));
    if let Some(first) = circle.first() {
        let names = Vec::from_iter(circle.iter().map(|app| app.service)).join(", ");
        context.report.error(&first.node.location, format!("These services wait for each other in a circle: {names}. Remove one entry of `depends_on`."));
    }
}

fn read(key: Option<&str>, node: &Node, context: &mut Context<'_>) -> Result<Dependency> {
    let Some(service) = key else {
        let link = context.value(node)?;
        let service = link
            .split_once(':')
            .map_or(&*link, |(service, _)| service)
            .to_owned();
        return Ok(Dependency {
            service,
            is_required: true,
            condition: Condition::Started,
        });
    };
    let mut fields = Fields::of(node)?;
    let [condition, required, restart] =
        ["condition", "required", "restart"].map(|key| fields.take(key));
    fields.finish(&mut context.report);
    restart.inspect(|node| {
        context.report.ignore(
            &node.location,
            "An app keeps running while another one is upgraded.",
        )
    });
    let condition = match condition
        .map(|node| context.value(node))
        .transpose()?
        .as_deref()
    {
        Some("service_healthy") => Condition::Healthy,
        Some("service_completed_successfully") => Condition::Completed,
        _ => Condition::Started,
    };
    Ok(Dependency {
        service: service.to_owned(),
        is_required: required.map_or(Ok(true), |node| context.flag(node))?,
        condition,
    })
}

/// Returns the position of the app to wait for.
fn resolve(
    dependency: &Dependency,
    node: &Node,
    apps: &[App<'_>],
    absent: &BTreeMap<&str, Absence>,
    context: &mut Context<'_>,
) -> Result<Option<usize>> {
    let service = dependency.service.as_str();
    match (apps.iter().position(|app| app.service == service), absent.get(service)) {
        (Some(other), _) if dependency.condition == Condition::Completed => {
            return Err(apps[other].refuse(&node.location, "runs once, but the agent would start it again and again", ONE_SHOT));
        }
        (Some(other), _) => return Ok(Some(other)),
        (None, _) if !dependency.is_required => context.report.ignore(&node.location, format!("The optional service {service} is not converted.")),
        (None, Some(Absence::Skipped)) => context.report.warn(&node.location, format!("The app needs the service {service}, which `--skip` leaves out.")),
        (None, Some(Absence::InactiveProfile)) => return Err(node.error(format!("The service {service} is in no active profile. Add its `--profile`, or `--skip {service}`."))),
        (None, None) => return Err(node.error(format!("The project has no service {service}."))),
    }
    Ok(None)
}

/// Returns the nodes that are in a circle, or that wait for one.
fn unsorted(graph: Vec<BTreeSet<usize>>) -> BTreeSet<usize> {
    let mut waiting = BTreeSet::from_iter(0..graph.len());
    while let Some(ready) = waiting
        .iter()
        .copied()
        .find(|node| graph[*node].is_disjoint(&waiting))
    {
        waiting.remove(&ready);
    }
    waiting
}
