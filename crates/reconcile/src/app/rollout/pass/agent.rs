//! What differs in a pass if the agent takes the steps, or if the app is the agent.

use core::time::Duration;

use domain::agent::role::Agents;
use domain::agent::validate_read;
use domain::app::observation::Observation;
use domain::app::rollout::phase::Phase;
use domain::app::rollout::step::Step;
use domain::app::rollout::{Decision, PROBE_INTERVAL};
use domain::app::spec::AppType;

use super::Rollout;
use crate::error::Error;
use crate::store;

/// Whether a read counts. The agent waits a moment after an incomplete one.
pub(super) async fn believes(
    rollout: &Rollout<'_>,
    seen: &Observation,
    took: Duration,
) -> Result<bool, Error> {
    let acting = rollout.cluster.acting.as_ref();
    if acting.is_none_or(|acting| {
        validate_read(took, &seen.members, acting.own.member.as_deref()).is_ok()
    }) {
        return Ok(true);
    }
    let pause = tokio::time::sleep(PROBE_INTERVAL);
    rollout
        .deadline
        .wait_for(&rollout.spec.name, Phase::Unknown.word(), pause)
        .await?;
    Ok(false)
}

/// Hides from the decision what the agent must leave alone.
pub(super) fn limit(rollout: &Rollout<'_>, seen: &mut Observation) {
    if let Some(acting) = &rollout.cluster.acting {
        acting
            .limits
            .borrow()
            .apply(rollout.scope, rollout.spec, &rollout.work, seen);
    }
}

/// An agent that runs is healthy only if it also does its work.
pub(super) async fn judge(rollout: &Rollout<'_>, seen: &mut Observation) {
    if rollout.spec.r#type != AppType::Agent || seen.probes.is_empty() {
        return;
    }
    let Ok(fleet) = store::read_fleet(rollout.cluster).await else {
        return seen.probes.clear();
    };
    let (record, lead) = (&fleet.app(&rollout.spec.name), fleet.lead.as_ref());
    let objections = Agents { record, seen, lead }.health_overrides();
    seen.probes.extend(objections);
}

/// An agent never deletes itself. The recorded decision costs it the role, and the next agent takes the step.
pub(super) fn spares_itself(rollout: &Rollout<'_>, decision: &Decision) -> Result<(), Error> {
    let own = rollout
        .cluster
        .acting
        .as_ref()
        .map(|acting| &acting.own.name);
    let is_own = |step: &Step| matches!(step, Step::Delete { name, .. } if Some(name) == own);
    match decision.steps.iter().any(is_own) {
        true => Err(Error::RecordTaken {
            app: rollout.spec.name.clone(),
        }),
        false => Ok(()),
    }
}
