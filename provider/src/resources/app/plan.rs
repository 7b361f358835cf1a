//! Plans a `homelab_app` as a pure function of configuration, prior state and private state. OpenTofu plans again
//! during the apply and requires the same result, so this module uses the last refresh's time instead of the clock.
//! `before_plan` has added to the private state what a refresh can't know.

mod known;
mod losses;
mod moves;

use domain_fleet::observation::Observation;
use domain_fleet::store::entry;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::declared::SpecError;
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::image::Track;
use domain_spec::value::moment::Moment;
use domain_workloads::adoption::{self, Refusal};
use domain_workloads::preflight::{data_location, process};
use domain_workloads::rollout::Inputs;
use domain_workloads::rollout::forecast::{self, Forecast};
use domain_workloads::rollout::phase::{self, Phase};
use domain_workloads::service::check;
use domain_workloads::stack::isolation;
use domain_workloads::{COMPUTED_ATTRIBUTES, power};
use tfplugin::{Diagnostic, Plan, Value};

use super::import;
use super::model::declared;
use super::private::{self, Private};
use super::schema::no_steps;
use crate::diagnose;
use losses::Change;

/// The attributes that are unknown in the plan of a changed app, unless [`known`] can predict their values.
const CHANGING: [&str; 5] = ["workloads", "endpoints", "phase", "revision", "last_error"];

/// Sets the computed attributes of a plan. `is_isolated` comes from the plan of the app's stack, if there is one.
pub(super) fn plan(plan: &mut Plan<'_>, is_isolated: Option<bool>) {
    if plan.is_destroy() {
        if plan.prior.attr("type").as_str() == Some(AppType::Agent.name()) {
            plan.diagnostics.push(diagnose::agent_destroyed());
        }
        let seen = Private::read(&plan.private);
        warn_of_losses(plan, seen.as_ref(), Change::Destroys);
        plan.diagnostics
            .extend(super::root_disk::deletion(plan.prior));
        return;
    }
    let spec = match declared(plan.config).spec() {
        Ok(spec) => Some(spec),
        Err(SpecError::Unknown) => None,
        Err(SpecError::Refused(issues)) => {
            plan.diagnostics.extend(diagnose::issues(&issues));
            return;
        }
    };
    if let Some(spec) = spec.as_ref().filter(|_| is_isolated == Some(true)) {
        let stack = spec.stack.as_deref().unwrap_or_default();
        plan.diagnostics
            .extend(diagnose::issues(&isolation::check_app(spec, stack, None)));
    }
    let not_oci = spec.iter().filter(|spec| !spec.image.is_oci());
    let environment = not_oci.flat_map(|spec| &spec.workload.environment);
    let empty = environment.filter(|(_, value)| value.is_empty());
    let empty: Vec<&str> = empty.map(|(name, _)| name.as_str()).collect();
    if !empty.is_empty() && plan.attr_changed("workload") {
        plan.diagnostics.push(diagnose::empty_variables(&empty));
    }
    if !plan.config.attr("status_page").is_null() && plan.prior.attr("status_page").is_null() {
        plan.diagnostics.push(diagnose::open_status_page());
    }
    if plan.is_create() {
        plan_create(plan, spec.as_ref());
    } else {
        plan_update(plan, spec, is_isolated);
    }
    super::addresses::plan(plan);
}

/// Plans a create. OpenTofu doesn't refresh a new resource, so `rollout_steps` assumes an empty cluster.
fn plan_create(plan: &mut Plan<'_>, spec: Option<&AppSpec>) {
    // If this create replaces an app, OpenTofu passes the private state written below to the old app's destroy call.
    let noted = match Private::read(&plan.private) {
        Some(before) => Private {
            replaced: true,
            ..before
        },
        // No private state: the app is new, or it is tainted and OpenTofu plans it as if it were new.
        None => Private {
            replaced: true,
            taken_up_by: private::name_and_type(plan.config),
            ..Private::default()
        },
    };
    plan.private = noted.write();
    let Some(spec) = spec else { return };
    plan.set("update_strategy", spec.update_strategy());
    // A per-node app has steps for each machine, but no refresh has listed the machines yet.
    if spec.replicas == Replicas::PerNode {
        plan.set("rollout_steps", Value::Unknown);
        return;
    }
    let nothing = Observation::default();
    let mut steps = forecast::steps(&Inputs::new(
        spec,
        &nothing,
        &RolloutRecord::default(),
        Moment(0),
    ));
    steps.extend(super::root_disk::creation_step(spec));
    steps.extend(known::service_steps(&[], spec.ports(), false));
    plan.set("rollout_steps", texts(steps));
}

fn plan_update(plan: &mut Plan<'_>, spec: Option<AppSpec>, is_isolated: Option<bool>) {
    // Start from the prior computed values, even null ones. They become unknown below only if the app changes.
    for name in COMPUTED_ATTRIBUTES {
        plan.set(name, plan.prior.attr(name).clone());
    }
    let private = Private::read(&plan.private);
    fill_after_import(plan, spec.as_ref());
    let published = private.as_ref().and_then(|seen| seen.spec.as_ref());
    let prior = declared(plan.prior).spec().ok();
    let prior = prior.map(|prior| match published {
        Some(published) => prior.with_agent_of(published).with_member_of(published),
        None => prior,
    });
    let newer = published.filter(|published| {
        let declared = spec.as_ref();
        declared.is_some_and(|spec| spec.has_older_agent(published))
    });
    plan.diagnostics.extend(newer.map(diagnose::newer_agent));
    let spec = spec.map(|spec| match published {
        Some(published) => spec
            .with_spelling_of(published)
            .with_newer_agent(published)
            .with_bridge_of(published)
            .with_member_of(published),
        None => spec,
    });
    let is_replaced = !plan.prior.attr("type").is_null() && plan.attr_changed("type")
        || plan.attr_changed("name");
    let Some(spec) = spec else {
        warn_of_losses(plan, private.as_ref(), Change::Unknown);
        mark_changed(plan, Value::Unknown);
        plan.set_unknown("image_digest");
        return;
    };
    // The apply plans a stack again only if it changes. Otherwise the last refresh has the same answer.
    let seen_isolated = || {
        Some(
            private
                .as_ref()?
                .isolated_stacks
                .contains(spec.stack.as_ref()?),
        )
    };
    let is_isolated = is_isolated.or_else(seen_isolated).unwrap_or_default();
    let spec = spec.with_isolation(is_isolated);
    plan.diagnostics.extend(moves::warning(&spec));
    let new_image = !prior
        .as_ref()
        .is_some_and(|prior| prior.names_same_image(&spec));
    let same = prior
        .as_ref()
        .is_some_and(|prior| prior.declares_same(&spec));
    // Reverting a failed change doesn't count as a retry (`same` is true), so the digest in the state stays.
    let has_failed = !same && private.as_ref().is_some_and(|seen| seen.has_failed(&spec));
    let is_new = new_image || has_failed;
    let mut spec = with_planned_digest(spec, plan.prior, is_new, private.as_ref());
    if let Some(seen) = &private {
        let mut planned = spec.clone();
        planned.image.digest = seen.replacement_digest(&spec).or(planned.image.digest);
        plan.diagnostics
            .extend(diagnose::warnings(&process::of_workloads(
                &planned,
                published,
                &seen.observation,
            )));
    }
    if same
        && private.as_ref().is_none_or(|seen| {
            nothing_to_do(&spec, seen)
                && !seen.lacks_secrets(&spec, plan.config)
                && !seen.has_declined_check(plan.config)
                && seen.agent_settings == super::model::agent_settings(plan.config)
                && seen.needs == declared(plan.config).needs()
        })
    {
        return;
    }
    if let Some(remade) = private
        .as_ref()
        .and_then(|seen| seen.replacement_digest(&spec))
    {
        spec.image.digest = Some(remade);
    }
    let digest = spec.image.digest.clone();
    let moved = private.as_ref().map(|seen| {
        let published = seen.spec.as_ref().unwrap_or(&spec);
        data_location::check_data_not_moved(&spec, published, &seen.observation.volumes)
    });
    if let Some(moved) = moved.filter(|moved| !moved.is_empty()) {
        return plan.diagnostics.extend(diagnose::issues(&moved));
    }
    if let Some(refusal) = private.as_ref().and_then(|seen| moves::check(&spec, seen)) {
        return plan.diagnostics.push(refusal);
    }
    if let Some((prior, seen)) = prior
        .as_ref()
        .zip(private.as_ref())
        .filter(|_| !is_replaced)
    {
        plan.diagnostics
            .extend(super::root_disk::warnings(&spec, prior, seen));
    }
    let steps = match &private {
        Some(seen) => match predict(&spec, seen) {
            Ok(Forecast { steps, remaining }) => {
                let change = if is_replaced {
                    Change::Destroys
                } else {
                    Change::Keeps(&remaining)
                };
                warn_of_losses(plan, Some(seen), change);
                texts(steps)
            }
            Err(refused) => {
                let refused = import::adoption_refused(&spec.name, &refused);
                return plan.diagnostics.push(refused);
            }
        },
        // The private state was lost and `-refresh=false` skipped the refresh, so the steps are unknown.
        None => Value::Unknown,
    };
    mark_changed(plan, steps);
    if private
        .as_ref()
        .is_some_and(|seen| seen.rollout_record.is_stopped)
    {
        plan.diagnostics.push(stays_stopped(&spec));
    } else if let Some(seen) = &private {
        // An apply that waits succeeds only if the app serves.
        let waits = matches!(plan.config.attr("wait"), Value::Null | Value::Bool(true));
        if waits && plan.prior.attr("phase").as_str() == Some(Phase::Serving.as_str()) {
            plan.keep_prior("phase");
            plan.set("last_error", Value::Null);
        }
        // The apply decides whether an app with a new address moves to a bridge of its own.
        if !spec.gains_address(published) && moves::leaving(&spec, seen).is_empty() {
            plan.set(
                "workloads",
                known::workloads(&spec, seen, plan.prior.attr("workloads"), waits),
            );
        }
        if known::keeps_endpoints(&spec, seen, prior.as_ref()) {
            plan.set("endpoints", plan.prior.attr("endpoints").clone());
        }
    }
    let outage = prior.and_then(|prior| check::outage(&prior, &spec));
    plan.diagnostics
        .extend(outage.map(|outage| diagnose::outage(&spec, outage)));
    let is_looked_up = private.is_some_and(|seen| seen.new_image.is_some());
    match digest {
        // The agent may update the image before the apply, which then keeps that image.
        Some(digest) if (!new_image || is_looked_up) && spec.image.track != Track::Auto => {
            plan.set("image_digest", digest)
        }
        _ => plan.set_unknown("image_digest"),
    }
}

/// Sets `update_strategy` if it is null, as it is after importing existing Incus instances.
/// The strategy of a collector is always set, because it changes with `service`.
fn fill_after_import(plan: &mut Plan<'_>, spec: Option<&AppSpec>) {
    let is_collector = plan.prior.attr("type").as_str() == Some(AppType::Alloy.name());
    if is_collector || plan.prior.attr("update_strategy").is_null() {
        let strategy = spec.map(|spec| Value::from(spec.update_strategy()));
        plan.set("update_strategy", strategy.unwrap_or(Value::Unknown));
    }
}

/// Predicts the steps of the apply, starting with adoptions.
fn predict(spec: &AppSpec, seen: &Private) -> Result<Forecast, Vec<Refusal>> {
    let (mut steps, after) = adoption::forecast(spec, &seen.adopts, &seen.observation, seen.at)?;
    let (moves, after, rollout_record) = moves::before_rollout(spec, seen, after);
    steps.extend(moves);
    let Forecast {
        steps: rollout,
        remaining,
    } = forecast::when_started(&Inputs::new(spec, &after, &rollout_record, seen.at));
    if seen.rollout_record.is_stopped {
        steps.push(format!(
            "stay stopped; `homelabctl start {}` rolls the changes out",
            spec.name
        ));
        return Ok(Forecast { steps, remaining });
    }
    if seen
        .spec
        .as_ref()
        .is_some_and(|old| old.is_isolated != spec.is_isolated)
    {
        let verb = if spec.is_isolated { "join" } else { "leave" };
        steps.push(format!("{verb} the isolated network of the stack"));
    }
    steps.extend(rollout);
    let before = seen.spec.as_ref().map_or(&[][..], AppSpec::ports);
    steps.extend(known::service_steps(
        before,
        spec.ports(),
        seen.observation.is_misrouted,
    ));
    let login = seen.changed_login.iter();
    steps.extend(login.map(|registry| format!("update the stored login for {registry}")));
    Ok(Forecast { steps, remaining })
}

/// Sets the image digest of `spec`, so that the apply uses the image that the plan showed.
///
/// Normally uses the digest in the state, or a newer digest that `track = "follow"` has found. `is_new` means that the
/// image changed or its last rollout failed. In that case, uses the digest that an interrupted apply published, or else
/// the digest that the image's name points to now.
fn with_planned_digest(
    mut spec: AppSpec,
    prior: &Value,
    is_new: bool,
    seen: Option<&Private>,
) -> AppSpec {
    spec.image.digest = if !is_new {
        let followed = seen.and_then(|seen| seen.followed.clone());
        let followed = followed.filter(|_| spec.image.track == Track::Follow);
        followed.or_else(|| prior.attr("image_digest").as_str().map(str::to_owned))
    } else {
        seen.and_then(|seen| {
            let published = seen.spec.as_ref();
            entry::previous_digest(published, &seen.rollout_record, &spec)
                .or_else(|| seen.new_image.clone())
                .or_else(|| seen.failed_digest(&spec))
        })
    };
    spec
}

/// Whether the spec is already published, and either the agent is working on it or the app has fully converged.
fn nothing_to_do(spec: &AppSpec, seen: &Private) -> bool {
    let published = seen.spec.as_ref().is_some_and(|published| {
        published.declares_same(spec) && published.is_isolated == spec.is_isolated
    });
    let converged = seen.applied_revision == seen.revision && seen.adopts.is_empty();
    let has_work = if seen.rollout_record.is_stopped {
        seen.observation.workloads.iter().any(power::is_up)
            || seen
                .spec
                .as_ref()
                .is_some_and(|published| published.image.digest != spec.image.digest)
    } else {
        phase::has_work(&Inputs::new(
            spec,
            &seen.observation,
            &seen.rollout_record,
            seen.at,
        ))
    };
    published && seen.changed_login.is_none() && (seen.with_agent || converged && !has_work)
}

fn warn_of_losses(plan: &mut Plan<'_>, seen: Option<&Private>, change: Change<'_>) {
    let warnings = seen.map(|seen| losses::warnings(seen, change));
    plan.diagnostics.extend(warnings.unwrap_or_default());
}

fn stays_stopped(spec: &AppSpec) -> Diagnostic {
    let app = &spec.name;
    let owner = spec
        .networking
        .network_of
        .as_ref()
        .map(|owner| format!(" App {owner} must run too."))
        .unwrap_or_default();
    Diagnostic::warning(format!("App {app} is stopped, and stays off")).detail(format!(
        "The apply stores its changes. `homelabctl start {app}` rolls them out.{owner}"
    ))
}

fn mark_changed(plan: &mut Plan<'_>, steps: Value) {
    for name in CHANGING {
        plan.set_unknown(name);
    }
    plan.set("rollout_steps", steps);
}

fn texts(steps: Vec<String>) -> Value {
    if steps.is_empty() {
        no_steps()
    } else {
        Value::List(steps.into_iter().map(Value::from).collect())
    }
}

#[cfg(test)]
mod tests;
