//! Checks, during an app's refresh, whether the agent is managing the app. Says what a destroy of the agents ends.

use domain_automation::agent::duties::ended_by_destroy;
use domain_automation::agent::stops::autorestart_key;
use domain_fleet::store::{AppRecord, Progress};
use domain_spec::app::AppType;
use domain_workloads::rollout::phase::Phase;
use reconcile::cluster::Cluster;
use reconcile::snapshot::Snapshot;
use reconcile::store;
use tfplugin::{Diagnostic, Diagnostics, Value};
use tokio::time::timeout;

use super::TIME_LIMIT;
use crate::diagnose;
use crate::session::Session;

/// Names each address, copy and schedule that ends, if `prior` is the agent app.
pub(crate) async fn check_destroy(session: &Session, prior: &Value) -> Option<Diagnostic> {
    if prior.attr("type").as_str() != Some(AppType::Agent.name()) {
        return None;
    }
    let cluster = session.cluster().ok()?;
    let fleet = timeout(TIME_LIMIT, Box::pin(store::read_fleet(&cluster)))
        .await
        .ok()?
        .ok()?;
    let ended = ended_by_destroy(&fleet);
    (!ended.is_empty()).then(|| {
        Diagnostic::warning("The fleet still needs the agent").detail(format!(
            "After the destroy of the agent app:\n- {}\n\nKeep the agent app, unless you destroy these too.",
            ended.join("\n- ")
        ))
    })
}

/// Warns about anything that stops the agent from managing the app. Returns whether an agent is active and the app is
/// not on hold.
pub(crate) fn warn(
    session: &Session,
    cluster: &Cluster,
    snapshot: &Snapshot,
    app: &str,
    diagnostics: &mut Diagnostics,
) -> bool {
    for finding in snapshot.fleet.blocking_findings() {
        if session.first_time(&finding.summary) {
            diagnostics.push(diagnose::unreadable_record(&finding));
        }
    }
    if let Some(shutdown) = &snapshot.fleet.shutdown
        && shutdown.suspends_operations()
    {
        if session.first_time("shutdown") {
            diagnostics.push(diagnose::prepared_shutdown(&shutdown.finding()));
        }
        return false;
    }
    let Some(acting) = snapshot.acting(&cluster.project) else {
        return false;
    };
    if let Err(finding) = &acting
        && session.first_time("no agent acts")
    {
        diagnostics.push(diagnose::no_active_agent(finding));
    }
    let hold = snapshot.fleet.hold(app, snapshot.at);
    let warning = hold.map(diagnose::on_hold);
    diagnostics.extend(warning.filter(|warning| session.first_time(&warning.summary)));
    let spec = snapshot.fleet.apps.get(app).and_then(AppRecord::spec);
    diagnostics.extend(
        spec.and_then(autorestart_key)
            .map(|key| diagnose::conflicting_restart_setting(app, key)),
    );
    acting.is_ok() && hold.is_none()
}

/// Whether the agent is rolling out the latest revision, or waiting for a repaired workload to become healthy.
pub(crate) fn is_at_work(record: &AppRecord, phase: Phase, is_updating: bool) -> bool {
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
        Progress::Done => record.rollout_record.by_agent && repairs,
        _ => false,
    };
    works && !is_stuck
}
