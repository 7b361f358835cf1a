//! Checks the snapshots, the standby and the backup of an app or a stack against the cluster.

use domain_fleet::unit::Unit;
use domain_protection::{admit, advice};
use domain_spec::app::{AppSpec, Volume};
use domain_spec::protection::Protection;
use tfplugin::Diagnostics;
use tokio::time::timeout;

use super::TIME_LIMIT;
use crate::diagnose;
use crate::session::Session;
use reconcile::observe::facts;

/// Checks a new or changed protection against the cluster. `pools` has the declared pool of each volume.
pub(crate) async fn check_plan(
    session: &Session,
    unit: &Unit,
    protection: &Protection,
    pools: Vec<Option<String>>,
) -> Diagnostics {
    let check = async {
        let cluster = session
            .cluster()
            .ok()
            .filter(|_| protection.is_active() && !session.first_plan.has_ended())?;
        let (snapshot, facts) = (
            session.look(&cluster).await.ok()?,
            facts::known(&cluster).await.ok()?,
        );
        let mut members = session.planned_members.names().clone();
        members.extend(
            snapshot
                .listing
                .members
                .iter()
                .map(|member| member.name.clone())
                .chain(snapshot.listing.standalone.clone()),
        );
        let mut diagnostics = diagnose::issues(&advice::check(protection, &members, &facts));
        diagnostics.extend(diagnose::issues(&admit::check_fleet(
            unit,
            protection,
            &members,
            &snapshot.fleet,
        )));
        let pools = pools
            .iter()
            .map(|pool| pool.as_deref().unwrap_or(&facts.storage_pool));
        diagnostics.extend(advice::wrong_usage(pools.clone(), &facts).map(diagnose::warning));
        diagnostics
            .extend(advice::slow_pools(unit, protection, pools, &facts).map(diagnose::warning));
        Some(diagnostics)
    };
    timeout(TIME_LIMIT, Box::pin(check))
        .await
        .ok()
        .flatten()
        .unwrap_or_default()
}

/// Like [`check_plan`], for an app. `before` is its prior spec. Warns only when the protection or the disks change.
pub(crate) async fn check_app_plan(
    session: &Session,
    spec: Option<&AppSpec>,
    before: Option<AppSpec>,
) -> Diagnostics {
    let disks = |spec: &AppSpec| {
        (
            spec.protection.clone(),
            spec.mounts.clone(),
            spec.workload.devices.clone(),
            spec.stack.clone(),
        )
    };
    let Some(spec) = spec.filter(|spec| before.is_none_or(|before| disks(&before) != disks(spec)))
    else {
        return Diagnostics::new();
    };
    let unit = Unit::of(spec);
    let protection = spec
        .stack
        .as_ref()
        .map_or(Some(spec.protection.clone()), |stack| {
            session.stacks.protection(stack)
        })
        .unwrap_or_default();
    let pools = spec
        .volumes
        .values()
        .map(|volume: &Volume| volume.pool.clone())
        .collect();
    // The stack's own plan has checked its standby and its backup.
    let own = if spec.stack.is_some() {
        Protection {
            snapshot_before_upgrade: Some(protection.is_active()),
            ..Protection::default()
        }
    } else {
        protection.clone()
    };
    let mut diagnostics = check_plan(session, &unit, &own, pools).await;
    diagnostics.extend(advice::uncovered(spec, &protection).map(diagnose::warning));
    diagnostics
}
