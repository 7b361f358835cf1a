//! Warns about what the guest of a virtual machine doesn't get or show. In strict mode, its new generation fails instead.

use domain_fleet::observation::Status;
use domain_spec::app::AppSpec;
use domain_workloads::guest::{self, Expectations};
use reconcile::app::ApplyRequest;
use reconcile::cluster::Cluster;
use reconcile::snapshot::read_basic;
use tfplugin::{Applied, Call, Diagnostics, Value};

use super::plan_checks::needs_check;
use crate::diagnose;
use crate::resources::app::model::declared;
use crate::session::Session;

fn has_default_check(config: &Value) -> bool {
    config.attr("health").attr("check").is_null()
}

/// Returns the warnings for a new or changed app.
pub(crate) fn check_plan(
    session: &Session,
    spec: Option<&AppSpec>,
    config: &Value,
    prior: &Value,
) -> Diagnostics {
    let before = declared(prior).spec().ok();
    let Some(spec) = spec.filter(|spec| needs_check(session, spec, before.as_ref())) else {
        return Diagnostics::new();
    };
    // The agent knows no strict mode.
    let is_enforced = session.strict.is_on() && config.attr("wait").as_bool() != Some(false);
    let warnings = [
        guest::default_check_warning(spec, is_enforced).filter(|_| has_default_check(config)),
        guest::environment_warning(spec, before.as_ref()),
    ];
    diagnose::warnings(&Vec::from_iter(warnings.into_iter().flatten()))
}

/// Returns what a new generation must show before this apply promotes it.
pub(crate) fn required(session: &Session, wanted: &ApplyRequest) -> Expectations {
    if !session.strict.is_on() {
        return Expectations::default();
    }
    Expectations::of(
        &wanted.spec,
        wanted.declaration["health"]["check"].is_null(),
    )
}

/// Asks one healthy machine of an app that was just applied. The others have the same image.
pub(crate) async fn check_applied(cluster: &Cluster, applied: &mut Applied, call: &Call) {
    let state = &applied.state;
    if applied.diagnostics.has_errors()
        || state.attr("workload").attr("kind").as_str() != Some("vm")
    {
        return;
    }
    let check = async {
        let (name, snapshot) = (
            state.attr("name").as_str()?,
            read_basic(cluster).await.ok()?,
        );
        let spec = snapshot.fleet.apps.get(name)?.spec()?;
        let machine = snapshot.app(name).workloads.into_iter().find(|one| {
            one.status == Status::Running && one.healthy_since.is_some() && one.spec == spec.hash()
        })?;
        let expected = Expectations::of(spec, has_default_check(state));
        reconcile::health::guest::warnings(cluster, spec, &machine.name, expected).await
    };
    let issues = tokio::select! {
        issues = Box::pin(check) => issues.unwrap_or_default(),
        () = call.until_stopped() => Vec::new(),
    };
    applied.diagnostics.extend(diagnose::warnings(&issues));
}
