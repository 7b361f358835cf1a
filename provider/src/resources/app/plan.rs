//! The plan of `homelab_app`: a pure function of configuration, prior state and private state.
//!
//! Before: `tfplugin` has applied the rules of the schema, which leaves the computed attributes as they were. After:
//! OpenTofu shows `rollout_steps`. It is called twice, in plan and in apply, and both answers must agree: time is the
//! moment of the last Read.

mod known;

use domain::app::adoption::{self, Refusal};
use domain::app::observation::Observation;
use domain::app::preflight::check_data_stays;
use domain::app::rollout::forecast;
use domain::app::rollout::phase;
use domain::app::spec::declared::NotASpec;
use domain::app::spec::{self, AppSpec, AppType, Replicas};
use domain::image::Track;
use domain::service::check;
use domain::store::entry;
use domain::store::rollout_record::Work;
use domain::value::moment::Moment;
use tfplugin::{Plan, Value};

use super::import;
use super::model::declared;
use super::private::{self, Private};
use super::schema::no_steps;
use crate::diagnose;

/// What every change makes unknown, unless `plan/known.rs` knows better.
const CHANGING: [&str; 5] = ["workloads", "endpoints", "phase", "revision", "last_error"];

/// Everything that is computed.
const COMPUTED: [&str; 10] = [
    "owner",
    "update_strategy",
    "executor",
    "revision",
    "phase",
    "last_error",
    "image_digest",
    "endpoints",
    "rollout_steps",
    "workloads",
];

/// Completes a plan.
pub(super) fn plan(plan: &mut Plan<'_>) {
    if plan.is_destroy() {
        if plan.prior.attr("type").as_str() == Some(AppType::Agent.name()) {
            plan.diagnostics.push(diagnose::no_more_agents());
        }
        return;
    }
    let spec = match declared(plan.config).spec() {
        Ok(spec) => Some(spec),
        Err(NotASpec::Unknown) => None,
        Err(NotASpec::Refused(issues)) => {
            plan.diagnostics.extend(diagnose::issues(&issues));
            return;
        }
    };
    let environment = spec.iter().flat_map(|spec| &spec.workload.environment);
    let empty = environment.filter(|(_, value)| value.is_empty());
    let empty: Vec<&str> = empty.map(|(name, _)| name.as_str()).collect();
    if !empty.is_empty() {
        plan.diagnostics.push(diagnose::empty_variables(&empty));
    }
    if plan.is_create() {
        plan_create(plan, spec.as_ref());
    } else {
        plan_update(plan, spec);
    }
    if plan.config.attr("service").is_null() {
        plan.set("endpoints", Value::Null);
    } else if let Some(own) = super::state::own_endpoints(plan.config) {
        plan.set("endpoints", own);
    }
}

/// There was no Read before a create, so the steps are those for an empty fleet.
fn plan_create(plan: &mut Plan<'_>, spec: Option<&AppSpec>) {
    // If this is the second half of a replacement, the destroy before it gets what is noted here.
    let noted = match Private::read(&plan.private) {
        Some(before) => Private {
            replaced: true,
            ..before
        },
        // A new app, or one that is tainted: of that OpenTofu tells a plan nothing.
        None => Private {
            replaced: true,
            taken_up_by: private::name_and_type(plan.config),
            ..Private::default()
        },
    };
    plan.private = noted.write();
    plan.set("executor", "provider");
    let Some(spec) = spec else { return };
    plan.set("update_strategy", spec.r#type.update_strategy());
    // Which machines there are was not seen either.
    if spec.replicas == Replicas::PerNode {
        plan.set("rollout_steps", Value::Unknown);
        return;
    }
    let nothing = Observation::default();
    let mut steps = forecast::steps(spec, &nothing, &Work::default(), Moment(0));
    steps.extend(known::service_steps(&[], spec.ports(), false));
    plan.set("rollout_steps", texts(steps));
}

fn plan_update(plan: &mut Plan<'_>, spec: Option<AppSpec>) {
    // A null is a value to keep, too: only a change of the app makes anything unknown.
    for name in COMPUTED {
        plan.set(name, plan.prior.attr(name).clone());
    }
    let private = Private::read(&plan.private);
    complete(plan, spec.as_ref());
    let published = private.as_ref().and_then(|seen| seen.spec.as_ref());
    let prior = declared(plan.prior).spec().ok();
    let prior = prior.map(|prior| match published {
        Some(published) => prior.with_agent_of(published),
        None => prior,
    });
    let newer = published.filter(|published| {
        let declared = spec.as_ref();
        declared.is_some_and(|spec| spec.has_older_agent(published))
    });
    plan.diagnostics.extend(newer.map(diagnose::newer_agent));
    let spec = spec.map(|spec| match published {
        Some(published) => spec.spelled_as(published).with_newer_agent(published),
        None => spec,
    });
    let Some(spec) = spec else {
        change(plan, Value::Unknown);
        plan.set_unknown("image_digest");
        return;
    };
    let new_image = !prior
        .as_ref()
        .is_some_and(|prior| prior.names_same_image(&spec));
    let same = prior
        .as_ref()
        .is_some_and(|prior| prior.declares_same(&spec));
    // What is taken back goes on with the image that has served.
    let has_failed = !same && private.as_ref().is_some_and(|seen| seen.has_failed(&spec));
    let is_new = new_image || has_failed;
    let mut spec = pinned(spec, plan.prior, is_new, private.as_ref());
    if same
        && private.as_ref().is_none_or(|seen| {
            nothing_to_do(&spec, seen) && !seen.lacks_secrets(&spec, plan.config)
        })
    {
        return;
    }
    if let Some(remade) = private.as_ref().and_then(|seen| seen.remade_digest(&spec)) {
        spec.image.digest = Some(remade);
    }
    let digest = spec.image.digest.clone();
    let moved = private.as_ref().map(|seen| {
        let published = seen.spec.as_ref().unwrap_or(&spec);
        let mut moved = spec::moved(&spec, published, &seen.observation.volumes);
        moved.extend(check_data_stays(&spec, &seen.observation));
        moved
    });
    if let Some(moved) = moved.filter(|moved| !moved.is_empty()) {
        return plan.diagnostics.extend(diagnose::issues(&moved));
    }
    let steps = match &private {
        Some(seen) => match steps(&spec, seen) {
            Ok(steps) => texts(steps),
            Err(refused) => {
                let refused = import::spoilt(&spec.name, &refused);
                return plan.diagnostics.push(refused);
            }
        },
        // The cache was lost and no Read has filled it since (`-refresh=false`): the steps cannot be told.
        None => Value::Unknown,
    };
    change(plan, steps);
    if let Some(seen) = &private {
        plan.set(
            "workloads",
            known::workloads(&spec, seen, plan.prior.attr("workloads")),
        );
        if known::keeps_endpoints(&spec, seen, prior.as_ref()) {
            plan.set("endpoints", plan.prior.attr("endpoints").clone());
        }
        plan.diagnostics
            .extend(known::staying_elsewhere(&spec, seen));
    }
    let outage = prior.and_then(|prior| check::outage(&prior, &spec));
    plan.diagnostics
        .extend(outage.map(|outage| diagnose::outage(&spec, outage)));
    match digest {
        Some(digest) if !new_image => plan.set("image_digest", digest),
        _ => plan.set_unknown("image_digest"),
    }
}

/// What an import of instances made by hand could not tell, because it knew no declaration.
fn complete(plan: &mut Plan<'_>, spec: Option<&AppSpec>) {
    if plan.prior.attr("executor").is_null() {
        plan.set("executor", "provider");
    }
    if plan.prior.attr("update_strategy").is_null() {
        let strategy = spec.map(|spec| Value::from(spec.r#type.update_strategy()));
        plan.set("update_strategy", strategy.unwrap_or(Value::Unknown));
    }
}

/// What an apply does to what was seen; what is taken over comes first.
fn steps(spec: &AppSpec, seen: &Private) -> Result<Vec<String>, Vec<Refusal>> {
    let (mut steps, after) = adoption::foresee(spec, &seen.adopts, &seen.observation, seen.at)?;
    steps.extend(forecast::steps(spec, &after, &seen.work, seen.at));
    let before = seen.spec.as_ref().map_or(&[][..], AppSpec::ports);
    steps.extend(known::service_steps(
        before,
        spec.ports(),
        seen.observation.is_misrouted,
    ));
    let login = seen.changed_login.iter();
    steps.extend(login.map(|registry| format!("update the stored login for {registry}")));
    Ok(steps)
}

/// The declaration with the digest that it already stands for: in the state, unless its name is followed and has moved
/// (the apply then rolls out what this plan has shown); or, for an image that is new or has failed, in the last
/// revision, whose apply may have been cut off; if that one failed, what it stood for at the last Read.
fn pinned(mut spec: AppSpec, prior: &Value, is_new: bool, seen: Option<&Private>) -> AppSpec {
    spec.image.digest = match is_new {
        false => {
            let followed = seen.and_then(|seen| seen.followed.clone());
            let followed = followed.filter(|_| spec.image.track == Track::Follow);
            followed.or_else(|| prior.attr("image_digest").as_str().map(str::to_owned))
        }
        true => seen.and_then(|seen| {
            let published = seen.spec.as_ref();
            entry::looked_up(published, &seen.work, &spec).or_else(|| seen.failed_digest(&spec))
        }),
    };
    spec
}

/// The fleet holds what is declared, it has converged, nothing is to be taken over, and the workloads are as they should be.
fn nothing_to_do(spec: &AppSpec, seen: &Private) -> bool {
    let published = seen
        .spec
        .as_ref()
        .is_some_and(|published| published.declares_same(spec));
    let converged = seen.applied_revision == seen.revision && seen.adopts.is_empty();
    let has_work = phase::has_work(spec, &seen.observation, &seen.work, seen.at);
    published && seen.changed_login.is_none() && (seen.with_agent || converged && !has_work)
}

fn change(plan: &mut Plan<'_>, steps: Value) {
    for name in CHANGING {
        plan.set_unknown(name);
    }
    plan.set("rollout_steps", steps);
}

fn texts(steps: Vec<String>) -> Value {
    match steps.is_empty() {
        true => no_steps(),
        false => Value::List(steps.into_iter().map(Value::from).collect()),
    }
}

#[cfg(test)]
mod tests;
