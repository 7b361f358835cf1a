//! The dry run of a changed `placement.member`, as far as the last refresh allows. The apply checks space and folders.

use domain_fleet::moves::method::Method;
use domain_fleet::observation::{Observation, Workload};
use domain_fleet::store::entry::relocation::Relocation;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::unit::Unit;
use domain_protection::moves::kept_member_warning;
use domain_spec::app::AppSpec;
use tfplugin::Diagnostic;

use crate::diagnose;
use crate::resources::app::private::Private;

/// Returns the workloads that the apply moves to `placement.member`.
pub(super) fn leaving<'a>(spec: &AppSpec, seen: &'a Private) -> Vec<&'a Workload> {
    let Some(to) = spec.member() else {
        return Vec::new();
    };
    let is_pending = seen.applied_revision != seen.revision;
    let has_changed = seen
        .spec
        .as_ref()
        .is_some_and(|published| published.member() != Some(to) || is_pending);
    let workloads = seen
        .observation
        .workloads
        .iter()
        .filter(|_| has_changed || Method::of(spec) == Method::Copy);
    // A member that returns after a failover or an abort still has its old workload, which doesn't move.
    let is_replaced = |old: &&Workload| {
        Method::of(spec) == Method::Copy
            && seen.observation.workloads.iter().any(|new| {
                new.place == old.place
                    && new.generation > old.generation
                    && new.member.as_deref() == Some(to)
            })
    };
    workloads
        .filter(|one| one.member.as_ref().is_some_and(|member| member != to) && !is_replaced(one))
        .collect()
}

/// Returns the steps of the move, and the observation and rollout record from which the apply's rollout starts.
pub(super) fn before_rollout(
    spec: &AppSpec,
    seen: &Private,
    observation: Observation,
) -> (Vec<String>, Observation, RolloutRecord) {
    let (leaving, to) = (leaving(spec, seen), spec.member().unwrap_or_default());
    let (mut observation, mut rollout_record) = (observation, seen.rollout_record.clone());
    let disk = if spec.keeps_root_disk() {
        " with the root disk"
    } else {
        ""
    };
    let steps = leaving.iter().map(|one| {
        format!(
            "{}: move to {to}{disk}: the workload {}",
            one.place,
            Method::of_workload(spec, one).describe(one, to)
        )
    });
    if Method::of(spec) != Method::Copy {
        rollout_record.relocations = Relocation::of_all(leaving.iter().copied(), to, "");
    } else if !leaving.is_empty() {
        for workload in observation
            .workloads
            .iter_mut()
            .filter(|one| leaving.contains(&&**one))
        {
            let kept = observation.kept.remove(&workload.name);
            workload.generation += 1;
            (workload.member, workload.name) = (
                Some(to.to_owned()),
                spec.workload_name(&workload.place, workload.generation),
            );
            observation
                .kept
                .extend(kept.map(|kept| (workload.name.clone(), kept)));
        }
        observation
            .volumes
            .iter_mut()
            .filter_map(|one| one.member.as_mut())
            .for_each(|member| to.clone_into(member));
    }
    (steps.collect(), observation, rollout_record)
}

/// Refuses a move that would stop the app without `placement.allow_stop`.
pub(super) fn check(spec: &AppSpec, seen: &Private) -> Option<Diagnostic> {
    let is_refused =
        Method::of(spec).stops() && !spec.allows_stop() && !leaving(spec, seen).is_empty();
    is_refused.then(|| {
        Diagnostic::error(format!("The move would stop app {} briefly", spec.name))
            .detail("To allow that, set `placement.allow_stop = true`. Otherwise change `placement.member` back. Nothing was changed.")
            .at("placement")
    })
}

/// Warns if `homelabctl move` or an evacuation has taken the app off its declared member.
pub(super) fn warning(spec: &AppSpec) -> Option<Diagnostic> {
    let moved_from = spec.placement.as_ref()?.moved_from.as_deref();
    kept_member_warning(&Unit::App(spec.name.clone()), spec.member(), moved_from)
        .map(diagnose::warning)
}
