//! What a Read of an app says about the agent.

use domain::agent::stops::restarter;
use domain::app::rollout::phase::Phase;
use domain::store::{AppRecord, Progress};
use reconcile::cluster::Cluster;
use reconcile::observe::snapshot::Look;
use tfplugin::Diagnostics;

use crate::diagnose;
use crate::session::Session;

/// Warns about everything that keeps the agent from an app. Returns whether an agent looks after it.
pub(super) fn warn(
    session: &Session,
    cluster: &Cluster,
    look: &Look,
    app: &str,
    diagnostics: &mut Diagnostics,
) -> bool {
    let Some(acting) = look.acting(&cluster.project) else {
        return false;
    };
    if let Err(finding) = &acting
        && session.first_time("no agent acts")
    {
        diagnostics.push(diagnose::no_agent_acts(finding));
    }
    let hold = look.fleet.hold(app, look.at);
    let warning = hold.map(diagnose::held);
    diagnostics.extend(warning.filter(|warning| session.first_time(&warning.summary)));
    let spec = look.fleet.apps.get(app).and_then(AppRecord::spec);
    diagnostics.extend(
        spec.and_then(restarter)
            .map(|key| diagnose::restarted_twice(app, key)),
    );
    acting.is_ok() && hold.is_none()
}

/// Whether the agent rolls out the highest revision, or waits for the health of a workload that it has repaired.
pub(super) fn is_at_work(record: &AppRecord, phase: Phase) -> bool {
    let repairs = matches!(phase, Phase::Starting | Phase::Soaking | Phase::Promoting);
    // The agent may be waiting for a person, and an apply shows the reason.
    let is_stuck = record
        .status
        .as_ref()
        .is_some_and(|status| status.revision == record.revision());
    let works = match record.progress() {
        Progress::WithAgent => !record.is_destroyed(),
        Progress::Done => record.work.by_agent && repairs,
        _ => false,
    };
    works && !is_stuck
}
