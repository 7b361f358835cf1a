//! Waits until the `needs` of an app answer, after a boot or a failover. `domain_workloads::needs` has the rules.

use core::time::Duration;

use domain_fleet::observation::Probe;
use domain_spec::app::Extension;
use domain_workloads::needs::{self, PATIENCE};
use domain_workloads::rollout::PROBE_INTERVAL;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep};

use crate::clock;
use crate::context::Context;
use crate::health::{self, ProbeTarget};
use crate::snapshot::{Snapshot, read_basic};
use crate::store::AppRecord;

/// Returns once each need of an app that is down has passed a check, or is not worth waiting for. `ordered` has the apps
/// that the caller has waited for already. An app without `needs` costs no request.
pub(crate) fn until_ready<'a>(
    context: &'a Context,
    record: &'a AppRecord,
    ordered: &'a [String],
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let declared = record.declared_needs().into_iter().flatten();
        let mut left = Vec::from_iter(declared.filter(|need| !ordered.contains(need)));
        let Some(spec) = record.spec().filter(|_| !left.is_empty()) else {
            return;
        };
        let began = Instant::now();
        while began.elapsed() < PATIENCE && !context.deadline.is_expired() {
            // If Incus doesn't answer, the start that follows reports it.
            let Ok(snapshot) = read_basic(&context.cluster).await else {
                return;
            };
            if !needs::is_about_to_start(record, &snapshot.app(&spec.name)) {
                return;
            }
            for need in core::mem::take(&mut left) {
                let mut existing = snapshot.fleet.needed_apps(record);
                if existing.any(|(name, _)| name == need)
                    && is_starting(context, &snapshot, need).await
                {
                    left.push(need);
                }
            }
            if left.is_empty() {
                return;
            }
            sleep(poll_interval(snapshot.listing.latency)).await;
        }
    })
}

/// Returns the pause between two reads of a starting app. It grows while Incus is slow, to leave it time for the start.
fn poll_interval(latency: Duration) -> Duration {
    (latency * 2).clamp(PROBE_INTERVAL, PROBE_INTERVAL * 5)
}

/// Whether `app` is on its way up. Runs its health check, because after a boot nothing else has run it yet.
async fn is_starting(context: &Context, snapshot: &Snapshot, app: &str) -> bool {
    let (cluster, record, observation) =
        (&context.cluster, snapshot.fleet.app(app), snapshot.app(app));
    let Some(spec) = record.spec() else {
        return false;
    };
    if needs::is_about_to_start(&record, &observation) {
        return needs::is_failing_over(&snapshot.fleet, app);
    }
    let server = cluster.server().await;
    let has_port_forward = server.is_ok_and(|server| {
        server
            .api_extensions
            .iter()
            .any(|one| one == Extension::PORT_FORWARD.name)
    });
    let (check, is_inside) = needs::check(spec, &observation, has_port_forward);
    let secrets = record.secrets().cloned().unwrap_or_default();
    let running = Vec::from_iter(needs::running(&observation));
    for workload in &running {
        let start = clock::parse(&workload.started_at);
        if needs::has_passed(workload) || start.is_none_or(|at| snapshot.at.since(at) >= PATIENCE) {
            return false;
        }
        let target = ProbeTarget::new(spec, workload, &observation);
        let target = if is_inside { target.inside() } else { target };
        let probe = health::probe(cluster, context.dialer(), &target, &check, &secrets).await;
        if probe == Some(Probe::Healthy) {
            return false;
        }
    }
    !running.is_empty()
}
