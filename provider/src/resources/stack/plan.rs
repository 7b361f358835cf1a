//! Plans a `homelab_stack` as a pure function of configuration, prior state and private state.

use domain_fleet::unit::Unit;
use domain_protection::moves::kept_member_warning;
use domain_spec::app::declared::SpecError;
use domain_spec::stack::StackSpec;
use domain_workloads::stack::{admit, step};
use tfplugin::{Plan, Value};

use super::model::{Private, RefreshedStack, declared, name_of};
use crate::diagnose;

pub(super) fn plan(plan: &mut Plan<'_>) {
    if plan.is_destroy() {
        return;
    }
    let spec = match declared(plan.config).spec() {
        Ok(spec) => Some(spec),
        Err(SpecError::Unknown) => None,
        Err(SpecError::Refused(issues)) => {
            return plan.diagnostics.extend(diagnose::issues(&issues));
        }
    };
    let mut private = Private::read(&plan.private);
    if plan.is_create() {
        // If this create replaces a stack, OpenTofu passes this private state to the old stack's destroy call.
        private.successor = Some(name_of(plan.config).to_owned());
        plan.private = private.write();
        return plan.set("steps", Value::List(Vec::new()));
    }
    for name in ["owner", "revision", "steps"] {
        plan.set(name, plan.prior.attr(name).clone());
    }
    let is_replaced = plan.attr_changed("name");
    if plan.config.attr("member").is_null() {
        plan.set("member", plan.prior.attr("member").clone());
    }
    match (spec, private.seen) {
        (Some(_), _) if is_replaced => {}
        (Some(spec), Some(seen)) => plan_update(plan, &spec, &seen),
        (Some(_), None) if !published().any(|name| plan.attr_changed(name)) => {}
        _ => change(plan, Value::Unknown),
    }
}

/// Returns the attributes that the fleet project stores.
fn published() -> impl Iterator<Item = &'static str> {
    ["member", "allow_stop", "isolated", "volumes"]
        .into_iter()
        .chain(crate::resources::protection::STORED)
}

/// Whether the configuration of an existing stack may differ from its state.
pub(super) fn is_edited(config: &Value, prior: &Value) -> bool {
    let is_chosen = |name: &str| name == "member" && config.attr(name).is_null();
    !config.is_null()
        && !prior.is_null()
        && published().any(|name| !is_chosen(name) && config.attr(name) != prior.attr(name))
}

/// Whether the cluster has the stack as the state declares it, so that a plan without an edit has nothing to say.
pub(super) fn is_at_rest(state: &Value, seen: &RefreshedStack) -> bool {
    let Ok(declared) = declared(state).spec() else {
        return false;
    };
    let spec = with_defaults(&declared, seen);
    spec == seen.published
        && seen.is_applied
        && spec.moved_from.is_none()
        && seen.observed.has_member(spec.member.as_deref())
        && step::steps(&spec, &seen.observed).is_empty()
}

fn with_defaults(declared: &StackSpec, seen: &RefreshedStack) -> StackSpec {
    let mut spec = admit::with_published_defaults(declared, Some(&seen.published));
    if seen.observed.members.is_empty() {
        spec.member = None;
    }
    spec
}

fn plan_update(plan: &mut Plan<'_>, declared: &StackSpec, seen: &RefreshedStack) {
    let RefreshedStack {
        published,
        observed,
        ..
    } = seen;
    let spec = with_defaults(declared, seen);
    let kept = kept_member_warning(
        &Unit::Stack(spec.name.clone()),
        spec.member.as_deref(),
        spec.moved_from.as_deref(),
    );
    plan.diagnostics.extend(kept.map(diagnose::warning));
    let steps = step::steps(&spec, observed);
    // The stack needs a new member if its member was removed or renamed, or its standalone server became a cluster.
    let needs_member = declared.member.is_none() && !observed.has_member(spec.member.as_deref());
    let is_as_declared = spec == *published && seen.is_applied && !needs_member;
    if is_as_declared && steps.is_empty() && !plan.attr_changed("member") {
        return;
    }
    if let Some(to) = declared.moves_to(published) {
        // The apply checks the rest. The volumes move before any step changes them.
        let staying = StackSpec {
            member: published.member.clone(),
            ..spec
        };
        plan.diagnostics
            .extend(diagnose::issues(&admit::check_change(
                &staying,
                Some(published),
                observed,
            )));
        let moved = format!(
            "move to {to}: copy the volumes, stop the apps for the last changes, and start them there"
        );
        let steps = step::steps(&staying, observed)
            .into_iter()
            .map(|step| step.to_string());
        return change(
            plan,
            Value::List([moved].into_iter().chain(steps).map(Value::from).collect()),
        );
    }
    let issues = admit::check_change(&spec, Some(published), observed);
    plan.diagnostics.extend(diagnose::issues(&issues));
    if needs_member {
        plan.set_unknown("member");
        return change(plan, Value::Unknown);
    }
    let steps = steps.iter().map(|step| Value::from(step.to_string()));
    change(plan, Value::List(steps.collect()));
}

fn change(plan: &mut Plan<'_>, steps: Value) {
    plan.set_unknown("revision");
    plan.set("steps", steps);
}
