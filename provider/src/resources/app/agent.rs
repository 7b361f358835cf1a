//! Checks, during an app's refresh, whether the agent is managing the app.

use domain::agent::stops::autorestart_key;
use domain::app::rollout::phase::Phase;
use domain::store::{AppRecord, Progress};
use reconcile::cluster::Cluster;
use reconcile::observe::snapshot::Snapshot;
use tfplugin::Diagnostics;

use crate::diagnose;
use crate::session::Session;

/// Warns about anything that stops the agent from managing the app. Returns whether an agent is active and the app is
/// not on hold.
pub(super) fn warn(
    session: &Session,
    cluster: &Cluster,
    look: &Snapshot,
    app: &str,
    diagnostics: &mut Diagnostics,
) -> bool {
    let Some(acting) = look.acting(&cluster.project) else {
        return false;
    };
    if let Err(finding) = &acting
        && session.first_time("no agent acts")
    {
        diagnostics.push(diagnose::no_active_agent(finding));
    }
    let hold = look.fleet.hold(app, look.at);
    let warning = hold.map(diagnose::on_hold);
    diagnostics.extend(warning.filter(|warning| session.first_time(&warning.summary)));
    let spec = look.fleet.apps.get(app).and_then(AppRecord::spec);
    diagnostics.extend(
        spec.and_then(autorestart_key)
            .map(|key| diagnose::conflicting_restart_setting(app, key)),
    );
    acting.is_ok() && hold.is_none()
}

/// Whether the agent is rolling out the latest revision, or waiting for a repaired workload to become healthy.
pub(super) fn is_at_work(record: &AppRecord, phase: Phase, is_updating: bool) -> bool {
    let repairs = matches!(phase, Phase::Starting | Phase::Soaking | Phase::Promoting);
    // If the agent has stored a status for this revision, it may be stuck. Return false, so an apply shows the cause.
    let is_stuck = record
        .status
        .as_ref()
        .is_some_and(|status| status.revision == record.revision());
    let works = match record.progress() {
        // The agent takes a failed automatic update back by itself.
        Progress::Failed(_) => return is_updating,
        Progress::WithAgent => !record.is_destroyed(),
        Progress::Done => record.work.by_agent && repairs,
        _ => false,
    };
    works && !is_stuck
}
