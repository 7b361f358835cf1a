//! Moves a stack whose `member` has changed, before its apply publishes the next revision.

use domain_fleet::unit::Unit;
use domain_protection::lost;
use domain_protection::moves::Request;
use domain_spec::stack::StackSpec;
use domain_workloads::compatibility::OLDEST_AGENT;
use domain_workloads::stack::admit;

use super::{StackError, Wanted, prepare};
use crate::app::agents;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::moves;
use crate::snapshot::read_basic;
use crate::{observe, operation, store};

pub(super) async fn before_apply(context: &Context, wanted: &Wanted) -> Result<(), StackError> {
    let (cluster, name) = (&context.cluster, &wanted.spec.name);
    let unit = Unit::Stack(name.clone());
    cluster.server().await?;
    let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
    if let Some(entry) = fleet.stacks.get(name) {
        admit::check_owner(name, entry, wanted.expected_owner())?;
    }
    if fleet.agent().is_some() {
        let snapshot = retry_transient(|| read_basic(cluster)).await?;
        let upgraded = agents::wait_for_upgrade(cluster, &unit, OLDEST_AGENT, &snapshot);
        match context
            .deadline
            .wait_for(name, "being prepared", upgraded)
            .await?
        {
            Err(Error::Preflight { issues, .. }) => return Err(StackError::Refused(issues)),
            result => result?,
        };
    }
    let was_moving = fleet.moves.contains_key(&unit);
    let fleet = operation::before_apply(context, &unit).await?;
    if wanted.is_new {
        return Ok(());
    }
    if was_moving {
        let stored = retry_transient(|| observe::stored::of_unit(cluster, &fleet, &unit)).await?;
        lost::check_stack_after_move(&fleet, &unit, &stored).map_err(Error::refused)?;
    }
    let Some(published) = fleet.stack(name).and_then(|entry| entry.spec.as_ref()) else {
        return Ok(());
    };
    let Some(to) = wanted.spec.moves_to(published) else {
        return Ok(());
    };
    // Check the new declaration before the move stops anything.
    let spec = StackSpec {
        member: None,
        ..wanted.spec.clone()
    };
    Box::pin(prepare(
        cluster,
        &Wanted {
            spec,
            ..wanted.clone()
        },
    ))
    .await?;
    let request = Request {
        unit,
        to,
        from: None,
        replica: None,
        allow_stop: true,
        reason: "`member` has changed".to_owned(),
    };
    match moves::run(context, &request, &moves::log).await {
        Err(Error::Preflight { issues, .. }) => Err(StackError::Refused(issues)),
        result => Ok(result?),
    }
}
