//! Plans a `homelab_job` as a pure function of configuration, prior state and private state.

use core::time::Duration;

use domain_spec::app::declared::SpecError;
use domain_spec::job::{Action, JobSpec};
use domain_spec::value::duration;
use tfplugin::{Diagnostic, Plan, Timeouts, Value};

use super::model::{Private, STORED, declared, with_defaults};
use crate::diagnose;

const VERSION: &str = "secrets_wo_version";

pub(super) fn plan(plan: &mut Plan<'_>) {
    if plan.is_destroy() {
        return;
    }
    let config = with_defaults(plan.config, plan.prior);
    plan.set(VERSION, config.attr(VERSION).clone());
    let spec = match declared(&config).spec() {
        Ok(spec) => Some(spec),
        Err(SpecError::Unknown) => None,
        Err(SpecError::Refused(issues)) => {
            return plan.diagnostics.extend(diagnose::issues(&issues));
        }
    };
    if plan.is_create() {
        return plan.set(
            "steps",
            spec.map_or(Value::Unknown, |spec| steps(&spec, true)),
        );
    }
    for name in ["owner", "revision", "image_digest", "steps"] {
        plan.set(name, plan.prior.attr(name).clone());
    }
    let private = Private::read(&plan.private);
    if !private.is_outdated && !STORED.iter().any(|name| plan.attr_changed(name)) {
        return;
    }
    plan.set_unknown("revision");
    let keeps_image = !plan.attr_changed("image") && !private.is_outdated && !private.has_failed;
    if !keeps_image {
        plan.set_unknown("image_digest");
    }
    let Some(mut spec) = spec else {
        plan.set_unknown("image_digest");
        return plan.set_unknown("steps");
    };
    if let Action::Container(container) = &mut spec.action {
        container.image.digest = plan.prior.attr("image_digest").as_str().map(str::to_owned);
    }
    let runs = private.succeeded != Some(spec.hash());
    plan.set("steps", steps(&spec, runs));
}

/// Warns if the apply would stop waiting before the job's own `timeout`. No apply runs a job with a schedule.
pub(super) fn short_timeouts(config: &Value) -> Vec<Diagnostic> {
    let written = config.attr("timeout").as_str();
    let Some(timeout) = written.and_then(|text| duration::parse(text).ok()) else {
        return Vec::new();
    };
    let limits = Timeouts::from(config.attr("timeouts"));
    let warn = |(name, limit): (&str, Option<Duration>)| {
        let limit = limit.filter(|limit| *limit < timeout && config.attr("schedule").is_null())?;
        let detail = format!(
            "A run may take {}, but the apply fails after {}, while the run goes on. Remove `timeouts.{name}`, so that the apply \
             waits as long as the job may run.",
            duration::format(timeout),
            duration::format(limit)
        );
        let summary = format!("`timeouts.{name}` is shorter than the job's `timeout`");
        Some(Diagnostic::warning(summary).detail(detail).at("timeouts"))
    };
    [("create", limits.create), ("update", limits.update)]
        .into_iter()
        .filter_map(warn)
        .collect()
}

fn steps(spec: &JobSpec, runs: bool) -> Value {
    let step = match (&spec.schedule, &spec.action) {
        (Some(schedule), _) => Some(format!(
            "let the agent run the job at {:?} in {}",
            schedule.cron, schedule.timezone
        )),
        (None, _) if !runs => None,
        (None, Action::Container(container)) => Some(format!(
            "run {} to its end",
            container.image.reference.as_str()
        )),
        (None, Action::Exec(exec)) => Some(format!("run the command in app {}", exec.app)),
    };
    Value::List(step.into_iter().map(Value::from).collect())
}
