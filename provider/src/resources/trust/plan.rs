//! Plans a `homelab_trust` as a pure function of configuration, prior state and private state.

use domain_machines::trust::{check, outdated, step};
use tfplugin::{Plan, Value};

use super::model::{KEY, Private, declared};
use crate::diagnose;

pub(super) fn plan(plan: &mut Plan<'_>) {
    if !plan.is_update() {
        return;
    }
    let certificates = declared(plan.config).certificates().ok();
    let (Some(certificates), Some((stored, seen))) =
        (&certificates, Private::read(&plan.private).seen)
    else {
        if certificates != declared(plan.prior).certificates().ok() {
            plan.set_unknown("steps");
        }
        return;
    };
    let record = stored.declaring(certificates);
    let decision = step::decide(&record, &seen, !plan.config.attr(KEY).is_null());
    let diagnostics = &mut plan.diagnostics;
    diagnostics.extend(diagnose::issues(&check::refusals(&record, &seen)));
    diagnostics.extend(diagnose::warnings(&check::reused(
        &stored,
        certificates,
        &seen,
    )));
    diagnostics.extend(diagnose::warnings(&decision.warnings(&seen)));
    let left_out = outdated::warnings(&record, &decision.steps, &seen);
    diagnostics.extend(diagnose::warnings(&left_out));
    let steps = decision.steps.iter().map(|step| step.to_string().into());
    plan.set("steps", Value::List(steps.collect()));
}
