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
        // The private state is empty (`-refresh=false`), so plan a change only if an attribute has changed.
        (Some(_), None)
            if !["member", "allow_stop", "isolated", "volumes"]
                .iter()
                .chain(&crate::resources::protection::STORED)
                .any(|name| plan.attr_changed(name)) => {}
        _ => change(plan, Value::Unknown),
    }
}

fn plan_update(plan: &mut Plan<'_>, declared: &StackSpec, seen: &RefreshedStack) {
    let RefreshedStack {
        published,
        observed,
        ..
    } = seen;
    let mut spec = admit::with_published_defaults(declared, Some(published));
    if observed.members.is_empty() {
        spec.member = None;
    }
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
