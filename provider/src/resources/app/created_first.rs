//! Reports in a plan that `create_before_destroy` prevents the replacement of an app that keeps its name.

use domain_fleet::unit::Unit;
use tfplugin::{Diagnostic, Plan, Severity, Value};

use super::planned::PlannedApps;
use super::private::Private;
use crate::resources::warnings::look;
use crate::session::Session;

fn warning(session: &Session, app: &str) -> Option<Diagnostic> {
    let origin = session.strict.lifecycles()?.creates_first(app)?;
    let address = &origin.address;
    let (cause, other_way) = if origin.is_inherited {
        (
            format!(
                "App {app} inherits `create_before_destroy` from {address}, which depends on it."
            ),
            " Or leave that resource out: run `tofu taint ADDRESS` for the app, and then `tofu apply -target=ADDRESS`.",
        )
    } else {
        (format!("App {app} has `create_before_destroy`."), "")
    };
    let summary = format!("`create_before_destroy` prevents the replacement of app {app}");
    Some(Diagnostic::warning(summary).detail(format!(
        "{cause} OpenTofu then creates the new app while the old one has its name, and the apply refuses that.\n\n\
         Remove the setting from {address}.{other_way}"
    )))
}

/// Checks an app that is not tainted.
///
/// With `-replace`, OpenTofu first plans the app as usual, and then its create. It drops the warnings of the create, so
/// only an error can reach the user.
pub(super) fn check(session: &Session, planned: &PlannedApps, plan: &mut Plan<'_>) {
    let name = plan.config.attr("name");
    let Some(app) = name.as_str().filter(|_| name == plan.prior.attr("name")) else {
        return;
    };
    // A create may continue an app that no apply has finished.
    let is_finished = || Private::read(&plan.private).is_some_and(|seen| seen.applied_revision > 0);
    let Some(warning) = warning(session, app).filter(|_| is_finished()) else {
        return;
    };
    if !plan.requires_replace.is_empty() {
        plan.diagnostics.push(warning);
    } else if session.strict.may_fail_replacement() {
        let error = Diagnostic {
            severity: Severity::Error,
            ..warning
        };
        planned.note_refused_replacement([app, app], error);
    }
}

/// Checks a tainted app. OpenTofu refreshes it, and then plans only its create.
pub(super) async fn check_tainted(session: &Session, config: &Value) -> Option<Diagnostic> {
    let app = config.attr("name").as_str()?;
    let is_in_state = session.in_state.has(&Unit::App(app.to_owned()));
    let warning = warning(session, app).filter(|_| is_in_state)?;
    let (_, look) = look(session).await?;
    let entry = look.fleet.apps.get(app)?.entry.as_ref()?;
    (entry.created.is_some() && entry.deleted.is_none()).then_some(warning)
}
