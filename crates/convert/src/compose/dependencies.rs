//! Converts `depends_on` and `links` to `needs` between apps. A job is ordered by `depends_on` of OpenTofu.

use std::collections::{BTreeMap, BTreeSet};

use super::app::App;
use super::context::{Context, entries};
use super::health;
use super::select::Absence;
use crate::hcl::Expr;
use crate::report::Result;
use crate::yaml::{Fields, Node};

struct Dependency {
    service: String,
    is_required: bool,
    condition: Condition,
}

#[derive(PartialEq, Eq)]
pub(super) enum Condition {
    Started,
    Healthy,
    Completed,
}

/// `owners` has the positions of the apps that `network_of` names, for which their clients wait too.
pub(super) fn convert(
    apps: &mut [App<'_>],
    owners: &BTreeMap<usize, usize>,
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
                    if dependency.condition == Condition::Healthy && !apps[other].is_job() {
                        health::require(&mut apps[other], &node.location);
                    }
                }
                Ok(())
            });
            context.report.ok(result);
        }
        graph.push(needed);
    }
    for (index, needed) in graph.iter().enumerate() {
        let is_job = apps[index].is_job();
        let for_apply = needed
            .iter()
            .filter(|other| is_job || apps[**other].is_job());
        let for_apply = Vec::from_iter(for_apply.map(|other| Expr::Code(apps[*other].address())));
        let needs = needed_apps(index, &graph, apps)
            .into_iter()
            .filter(|_| !is_job);
        let needs = Vec::from_iter(needs.map(|other| Expr::Code(apps[other].address() + ".name")));
        for (name, list) in [("needs", needs), ("depends_on", for_apply)] {
            if !list.is_empty() {
                apps[index].body.set(name, Expr::list(list));
            }
        }
    }
    for (client, owner) in owners {
        graph[*client].insert(*owner);
    }
    let circle = Vec::from_iter(unsorted(graph).into_iter().map(|index| &apps[index]));
    if let Some(first) = circle.first() {
        let names = Vec::from_iter(circle.iter().map(|app| app.service)).join(", ");
        context.report.error(&first.node.location, format!("These services wait for each other in a circle: {names}. Remove one entry of `depends_on`."));
    }
}

/// Returns the apps that a service waits for, itself or through jobs. No job runs at a later start, so it orders none.
fn needed_apps(index: usize, graph: &[BTreeSet<usize>], apps: &[App<'_>]) -> BTreeSet<usize> {
    let (mut found, mut next) = (BTreeSet::new(), Vec::from_iter(&graph[index]));
    while let Some(&other) = next.pop() {
        if found.insert(other) && apps[other].is_job() {
            next.extend(&graph[other]);
        }
    }
    found.retain(|other| !apps[*other].is_job());
    found
}

/// Returns the service that an entry of `depends_on` or `links` names, and what it waits for.
pub(super) fn target(
    key: Option<&str>,
    node: &Node,
    context: &mut Context<'_>,
) -> Result<(String, Condition)> {
    let Some(service) = key else {
        let link = context.value(node)?;
        let service = link.split_once(':').map_or(&*link, |(service, _)| service);
        return Ok((service.to_owned(), Condition::Started));
    };
    let condition = node.get("condition").map(|node| context.value(node));
    let condition = match condition.transpose()?.as_deref() {
        Some("service_healthy") => Condition::Healthy,
        Some("service_completed_successfully") => Condition::Completed,
        _ => Condition::Started,
    };
    Ok((service.to_owned(), condition))
}

fn read(key: Option<&str>, node: &Node, context: &mut Context<'_>) -> Result<Dependency> {
    let (service, condition) = target(key, node, context)?;
    if key.is_none() {
        return Ok(Dependency {
            service,
            is_required: true,
            condition,
        });
    }
    let mut fields = Fields::of(node)?;
    let [_, required, restart] = ["condition", "required", "restart"].map(|key| fields.take(key));
    fields.finish(&mut context.report);
    restart.inspect(|node| {
        context.report.ignore(
            &node.location,
            "An app keeps running while another one is upgraded.",
        )
    });
    Ok(Dependency {
        service,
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
        (Some(other), _) => {
            match (apps[other].is_job(), dependency.condition == Condition::Completed) {
                (true, false) => context.report.warn(&node.location, format!("{service} is a job, so the apply waits for its end, and no app reaches it by name.")),
                (false, true) => context.report.warn(&node.location, format!("{service} is an app, so the apply waits only until it is healthy.")),
                _ => {}
            }
            return Ok(Some(other));
        }
        (None, _) if !dependency.is_required => context.report.ignore(&node.location, format!("The optional service {service} is not converted.")),
        (None, Some(Absence::Skipped)) => context.report.warn(&node.location, format!("The app needs the service {service}, which `--skip` leaves out.")),
        (None, Some(Absence::NoContainer)) => context.report.warn(&node.location, format!("The app needs the service {service}, which has no container and is left out.")),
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
