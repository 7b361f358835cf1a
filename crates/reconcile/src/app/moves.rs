//! Moves an app whose `placement.member` has changed, as a part of its apply.

use domain_fleet::moves::method::Method;
use domain_fleet::observation::Observation;
use domain_fleet::store::entry::relocation::{Relocation, Relocations};
use domain_fleet::unit::Unit;
use domain_protection::moves::Request;
use domain_spec::app::AppSpec;

use super::ApplyRequest;
use crate::cluster::Cluster;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::moves;
use crate::store::{self, AppRecord, Fleet};

/// Returns the request to move the app to its `placement.member`, or `None` if `spec` names no member.
fn request(spec: &AppSpec) -> Option<Request> {
    Some(Request {
        unit: Unit::App(spec.name.clone()),
        to: spec.member()?.to_owned(),
        from: None,
        replica: None,
        allow_stop: spec.allows_stop(),
        reason: "`placement.member` has changed".to_owned(),
    })
}

/// If the app's local data must move before the next revision is published, returns the move request, and the spec with
/// `placement.member` cleared.
pub(super) async fn of_data(
    cluster: &Cluster,
    wanted: &ApplyRequest,
) -> Result<Option<(Request, AppSpec)>, Error> {
    if wanted.is_new
        || wanted.spec.member().is_none()
        || !wanted.spec.allows_stop()
        || Method::of(&wanted.spec) != Method::Copy
    {
        return Ok(None);
    }
    let record = retry_transient(|| store::read_fleet(cluster))
        .await?
        .app(&wanted.spec.name);
    // Don't move the data if the new declaration would erase the root disk. The preflight refuses that declaration.
    let Some(mut spec) = record
        .last_good()
        .filter(|published| published.keeps_root_disk() == wanted.spec.keeps_root_disk())
        .map(|published| wanted.spec.clone().with_member_of(published))
    else {
        return Ok(None);
    };
    let volumes = retry_transient(|| crate::observe::volumes(cluster, &spec.name)).await?;
    let is_needed = domain_workloads::preflight::check_data_stays(
        &spec,
        &Observation {
            volumes,
            ..Observation::default()
        },
    )
    .is_some();
    let request = request(&spec).filter(|_| is_needed);
    spec.placement
        .iter_mut()
        .for_each(|placement| placement.member = None);
    Ok(request.map(|request| (request, spec)))
}

/// Returns the workloads without local data that the next revision moves, and the issues that prevent the move.
pub(super) async fn relocations(
    cluster: &Cluster,
    spec: &AppSpec,
    fleet: &Fleet,
) -> Result<(Relocations, Vec<domain_spec::value::issue::Issue>), Error> {
    let before = fleet.apps.get(&spec.name).and_then(AppRecord::last_good);
    let has_changed =
        before.is_some_and(|before| before.member() != spec.member() && before.stack.is_none());
    // A kept root disk that was not moved before this point is in a shared pool, so its workload can relocate.
    let may_relocate =
        Method::of(spec) != Method::Copy || spec.keeps_root_disk() && spec.stack.is_none();
    let Some(request) = request(spec).filter(|_| has_changed && may_relocate) else {
        return Ok(Default::default());
    };
    let (plan, _) = moves::dry_run_of(cluster, &request, Some(spec)).await?;
    let issues = if plan.workloads.is_empty() {
        Vec::new()
    } else {
        plan.issues
    };
    Ok((
        Relocation::of_all(&plan.workloads, &request.to, &request.reason),
        issues,
    ))
}
