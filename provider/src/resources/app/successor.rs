//! Passes what strict mode refuses in a new app to the destroy of the app that it replaces.

use tfplugin::{Diagnostic, Diagnostics, Plan, Value};

use super::planned::PlannedApps;
use super::private::Private;
use super::schema;
use crate::given::{attributes_json, from_declaration};
use crate::resources::warnings::refusals;
use crate::session::Session;
use crate::strict::{Rule, announce};

/// Passes a new app's declaration to the destroy of the app that it may replace. That destroy comes first, and would
/// leave no app if the create were refused.
pub(super) fn note_successor(session: &Session, plan: &mut Plan<'_>) {
    if !session.strict.is_on() || plan.is_update() {
        return;
    }
    let Some(mut private) = Private::read(&plan.private) else {
        return;
    };
    private.successor = plan.is_create().then(|| {
        let schema = schema::schema();
        let names = super::state::declared(&schema).map(|one| one.name.as_str());
        let known = names.filter(|name| plan.config.attr(name).is_wholly_known());
        attributes_json(&schema, plan.config, &Vec::from_iter(known))
    });
    private.refusal = None;
    plan.private = private.write();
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
