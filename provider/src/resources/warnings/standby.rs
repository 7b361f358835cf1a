//! The checks of a plan for a short `standby.every` and an automatic failover. The apply repeats those that refuse.

use std::sync::Arc;

use domain_fleet::facts::Facts;
use domain_fleet::unit::Unit;
use domain_protection::admit;
use domain_spec::app::AppSpec;
use domain_spec::protection::Protection;
use domain_spec::stack::StackSpec;
use domain_workloads::stack::admit::with_published_defaults;
use reconcile::observe::facts;
use reconcile::snapshot::Snapshot;
use tfplugin::{Diagnostics, Value};
use tokio::time::timeout;

use super::{TIME_LIMIT, look};
use crate::diagnose;
use crate::session::Session;

/// States the price if this plan turns the automatic failover on. Other attributes may still be unknown.
pub(crate) async fn warnings(
    session: &Session,
    unit: fn(String) -> Unit,
    config: &Value,
    prior: &Value,
) -> Diagnostics {
    let is_auto = |object: &Value| object.attr("standby").attr("failover").as_str() == Some("auto");
    let name = config.attr("name").as_str();
    let Some(name) = name.filter(|_| is_auto(config) && !is_auto(prior)) else {
        return Diagnostics::new();
    };
    let unit = unit(name.to_owned());
    let mut warnings = vec![admit::price(&unit)];
    if let Some((_, look)) = look(session).await {
        warnings.extend(admit::missing_agent(&unit, &look.fleet));
    }
    diagnose::warnings(&warnings)
}

pub(crate) async fn check_stack(session: &Session, declared: &StackSpec) -> Diagnostics {
    if !needs_check(&declared.protection) {
        return Diagnostics::new();
    }
    let Some((snapshot, facts)) = read(session).await else {
        return Diagnostics::new();
    };
    let stack = with_pools_of_fleet(declared, &snapshot);
    diagnose::issues(&admit::check_stack(&stack, &snapshot.fleet, &facts))
}

/// `planned` are the other apps of the same stack that this process has planned so far.
pub(crate) async fn check_app(
    session: &Session,
    spec: &AppSpec,
    planned: &[AppSpec],
) -> Diagnostics {
    let declared = spec.stack.as_ref().map(|name| session.stacks.spec(name));
    let is_needed = match &declared {
        None => needs_check(&spec.protection) || spec.primary.is_some(),
        Some(Some(stack)) => needs_check(&stack.protection),
        // The stack belongs to another configuration, or has unknown values and may change.
        Some(None) => !spec.stack.iter().any(|name| session.stacks.has(name)),
    };
    if !is_needed {
        return Diagnostics::new();
    }
    let Some((snapshot, facts)) = read(session).await else {
        return Diagnostics::new();
    };
    let Some(Some(declared)) = declared else {
        return diagnose::issues(&admit::check_app_in_fleet(spec, &snapshot.fleet, &facts));
    };
    let stack = with_pools_of_fleet(&declared, &snapshot);
    let mut others = admit::published_apps(&stack.name, &snapshot.fleet);
    others.retain(|other| planned.iter().all(|one| one.name != other.name));
    others.extend(planned);
    others.retain(|other| other.name != spec.name);
    diagnose::issues(&admit::check_app(spec, Some(&stack), &others, &facts))
}

fn needs_check(protection: &Protection) -> bool {
    protection.has_auto_failover() || protection.has_short_interval()
}

fn with_pools_of_fleet(declared: &StackSpec, snapshot: &Snapshot) -> StackSpec {
    let entry = snapshot.fleet.stack(&declared.name);
    with_published_defaults(declared, entry.and_then(|entry| entry.spec.as_ref()))
}

async fn read(session: &Session) -> Option<(Arc<Snapshot>, Arc<Facts>)> {
    let (cluster, look) = look(session).await?;
    let facts = timeout(TIME_LIMIT, Box::pin(facts::known(&cluster))).await;
    Some((look, facts.ok()?.ok()?))
}
