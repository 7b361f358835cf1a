//! Passes what strict mode refuses in a new app to the destroy of the app that it replaces.

use domain_spec::app::AppSpec;
use reconcile::image;
use tfplugin::{Diagnostic, Diagnostics, Plan, Value};
use tokio::time::timeout;

use super::model::declared;
use super::planned::PlannedApps;
use super::private::Private;
use super::schema;
use crate::diagnose;
use crate::given::{attributes_json, from_declaration};
use crate::image_cache::{LookupResult, is_missing};
use crate::resources::warnings::first_plan::unavailable_image;
use crate::resources::warnings::{TIME_LIMIT, refusals};
use crate::session::Session;
use crate::strict::{Rule, announce, consent};

/// Passes a new app's declaration to the destroy of the app that it may replace. That destroy comes first, and would
/// leave no app if the create were refused.
pub(super) fn note_successor(session: &Session, planned: &PlannedApps, plan: &mut Plan<'_>) {
    let Some(mut private) = Private::read(&plan.private).filter(|_| !plan.is_update()) else {
        return;
    };
    let (schema, is_strict) = (schema::schema(), session.strict.is_on());
    let known = |config: &Value, mut names: Vec<&str>| {
        names.retain(|name| config.attr(name).is_wholly_known());
        attributes_json(&schema, config, &names)
    };
    let heir = if plan.is_create() {
        Some(plan.config.clone())
    } else {
        planned.heir_of(plan.prior).filter(|_| is_strict)
    };
    private.heir = heir.map(|config| known(&config, vec!["name", "image"]));
    private.successor = (is_strict && plan.is_create()).then(|| {
        let names = super::state::declared(&schema).map(|one| one.name.as_str());
        known(plan.config, names.collect())
    });
    private.refusal = None;
    plan.private = private.write();
}

/// Plans a refused rename as an update. With `create_before_destroy`, the create couldn't compare the two apps.
///
/// With `-replace`, OpenTofu still plans the create next, which then fails with the error that was noted for it.
pub(super) fn refuse_rename(session: &Session, planned: &PlannedApps, plan: &mut Plan<'_>) {
    let (config, prior) = (plan.config, plan.prior);
    let new = config.attr("name").as_str().unwrap_or_default();
    if plan.is_create() {
        let old = Private::read(&plan.private).and_then(|private| private.spec);
        let error = old.and_then(|old| planned.take_refused_replacement([&old.name, new]));
        return plan.diagnostics.extend(error);
    }
    if !session.strict.is_on() || !plan.is_update() {
        return;
    }
    let left = refusals::given_up(config, prior);
    if left.is_empty() {
        return;
    }
    plan.requires_replace.clear();
    plan.set_unknown("revision");
    let old = prior.attr("name").as_str().unwrap_or_default();
    if old != new && session.strict.may_fail_replacement() {
        let error = Diagnostic::error(format!(
            "The replacement starts app {new} without the data of app {old}"
        ));
        let detail = format!(
            "The data stays in {}. Nothing was changed. Undo the rename, or set:\n\n  {}",
            left.join(", "),
            consent::line(config, &left)
        );
        planned.note_refused_replacement([old, new], error.detail(detail).at("name"));
    }
}

fn oci_spec(config: &Value) -> Option<AppSpec> {
    declared(config)
        .spec()
        .ok()
        .filter(|spec| spec.image.is_oci())
}

/// Refuses to destroy `prior` if the registry doesn't have the image of `heir`, whose create would then fail.
async fn of_image(session: &Session, prior: &Value, heir: &Value) -> Option<Diagnostic> {
    let mut config = prior.clone();
    config.set_attr("image", heir.attr("image").clone());
    let spec = oci_spec(&config).filter(|_| session.strict.is_on())?;
    let cluster = session.cluster().ok()?;
    if let LookupResult::Digest(_) = session.names.look_up(&cluster, &spec).await {
        return None;
    }
    // One failure of the registry must not count.
    let error = Box::pin(image::resolve(&cluster, &spec)).await.err()?;
    let remedy = format!(
        "App {} keeps running. Correct the image, or destroy that app first: `tofu destroy -target=…`.",
        spec.name
    );
    Some(Rule::NoImage.refuse(unavailable_image(&spec, &error), &remedy))
}

/// Adds the refusal of [`of_image`] to what a plan has `found`.
pub(super) async fn announce_image(
    session: &Session,
    prior: &Value,
    heir: Option<&Value>,
    found: Diagnostics,
) -> Diagnostics {
    let Some(heir) = heir.filter(|_| !session.first_plan.has_ended()) else {
        return found;
    };
    let refusal = timeout(TIME_LIMIT, Box::pin(of_image(session, prior, heir))).await;
    announce(found, refusal.ok().flatten().into_iter().collect())
}

/// Returns the error of a create whose image is missing. Otherwise the create would blame the app whose destroy
/// [`of_image`] has refused, because that one still has the name.
pub(super) async fn of_missing_image(session: &Session, config: &Value) -> Option<Diagnostic> {
    let spec = oci_spec(config).filter(|_| session.strict.is_on())?;
    let cluster = session.cluster().ok()?;
    let cached = session.names.look_up(&cluster, &spec).await;
    if !matches!(cached, LookupResult::Failed(error) if is_missing(&error)) {
        return None;
    }
    let error = Box::pin(image::resolve(&cluster, &spec)).await.err()?;
    Some(diagnose::app("Creating", &spec.name, &error))
}

pub(super) fn of_renamed_resource(warning: Diagnostic) -> Diagnostic {
    Rule::DataLeftBehind.refuse(warning, "The old app keeps running.")
}

/// Adds the `warning` about a renamed resource to a plan. In strict mode, makes the destroy of the old app fail with it.
pub(super) fn note_rename(session: &Session, plan: &mut Plan<'_>, warning: Option<Diagnostic>) {
    let Some(warning) = warning else { return };
    // A destroy that is planned during the apply is that of `create_before_destroy`. Its successor runs already.
    let is_refused = session.strict.is_on() && plan.is_destroy() && !session.first_plan.has_ended();
    let private = Private::read(&plan.private).filter(|_| is_refused);
    let Some(mut private) = private else {
        return plan.diagnostics.push(warning);
    };
    let refusal = of_renamed_resource(warning);
    private.refusal = Some((refusal.summary.clone(), refusal.detail.clone()));
    plan.private = private.write();
    plan.diagnostics
        .extend(announce(Diagnostics::new(), refusal.into()));
}

/// Returns the refusals of the app that replaces `prior`. A plain destroy has none.
pub(super) async fn of_successor(
    session: &Session,
    planned: &PlannedApps,
    prior: &Value,
    private: &[u8],
) -> Diagnostics {
    let private = Private::read(private).filter(|_| session.strict.is_on());
    if let Some((summary, detail)) = private.as_ref().and_then(|private| private.refusal.clone()) {
        planned.note_refused_destroy(prior);
        return Diagnostic::error(summary).detail(detail).into();
    }
    if let Some(heir) = private.as_ref().and_then(|private| private.heir.as_ref()) {
        let heir = from_declaration(&schema::schema(), heir);
        if let Some(refusal) = Box::pin(of_image(session, prior, &heir)).await {
            return refusal.into();
        }
    }
    let Some(noted) = private.and_then(|private| private.successor) else {
        return Diagnostics::new();
    };
    // What the plan didn't know is taken to stay as it is.
    let (mut config, known) = (prior.clone(), from_declaration(&schema::schema(), &noted));
    for (name, _) in noted.as_object().into_iter().flatten() {
        config.set_attr(name, known.attr(name).clone());
    }
    let found = refusals::of_apply(session, &config, prior, &Value::Unknown).await;
    if found.has_errors() {
        return found;
    }
    let mut all = Box::pin(refusals::of_earlier_app(session, &config)).await;
    all.extend(found);
    all
}
