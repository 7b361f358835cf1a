//! Creates, updates and destroys a `homelab_app` through `reconcile::app`. A failed create still returns an OpenTofu
//! state if the app's first revision is already in the fleet project. A failed update keeps the prior state.

mod outcome;
mod wanted;

use core::time::Duration;

use reconcile::app::{self, ApplyError, Destroyed};
use reconcile::cluster::Cluster;
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::error::RolloutError;
use reconcile::error::{Error, StoreError};
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, Timeouts, UpdateRequest,
    Value,
};

use super::disk_image;
use super::private::Private;
use super::takeover::Changes;
use crate::resources::deposed::Deposed;
use crate::resources::unfinished::Unfinished;
use crate::{diagnose, owner};

/// The timeout for a create, update or destroy if `timeouts` doesn't set one.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30 * 60);

pub(super) async fn create(
    changes: &Changes,
    cluster: &Cluster,
    request: CreateRequest,
    call: &Call,
) -> Applied {
    let name = name_of(&request.planned);
    let ends = ends(
        call,
        Timeouts::from(request.planned.attr("timeouts")).create,
    );
    let fail = |diagnostics: Diagnostics| Applied {
        state: Value::Null,
        private: Vec::new(),
        diagnostics,
    };
    let owner = match owner::new() {
        Ok(owner) => owner,
        Err(diagnostic) => return fail(diagnostic.into()),
    };
    let wanted = match wanted::for_create(&request, &owner) {
        Ok(wanted) => wanted,
        Err(diagnostics) => return fail(diagnostics),
    };
    let context = Context::new(cluster, &ends);
    let _import = match disk_image::import(&context, &name, &request.config, &Value::Null).await {
        Ok(import) => import,
        Err(diagnostic) => return fail(diagnostic.into()),
    };
    let mut state = request.planned;
    state.set_attr("owner", owner);
    match changes.apply(&context, wanted).await {
        Ok(app) => outcome::succeeded(cluster, state, &app),
        // A concurrent apply has created the app with its own owner ID. That apply owns the app, so return no state.
        Err(failed) if matches!(failed.error, Error::Store(StoreError::Overtaken { .. })) => {
            fail(error_diagnostics("Creating", &name, &failed.error))
        }
        Err(ApplyError {
            error,
            published: Some(entry),
        }) => {
            // The app exists in the cluster, so OpenTofu must track it.
            let app = app::read_after_failure(cluster, &name, *entry).await;
            outcome::created_in_part(
                cluster,
                state,
                &app,
                diagnose::created_in_part(&name, &error),
            )
        }
        Err(failed) => fail(error_diagnostics("Creating", &name, &failed.error)),
    }
}

pub(super) async fn update(
    changes: &Changes,
    cluster: &Cluster,
    request: UpdateRequest,
    call: &Call,
) -> Applied {
    let name = name_of(&request.prior);
    let ends = ends(
        call,
        Timeouts::from(request.planned.attr("timeouts")).update,
    );
    let wanted = match wanted::for_update(&request) {
        Ok(wanted) => wanted,
        Err(diagnostics) => return unchanged(request.prior, request.private, diagnostics),
    };
    let context = Context::new(cluster, &ends);
    let import = match disk_image::import(&context, &name, &request.config, &request.prior).await {
        Ok(import) => import,
        Err(diagnostic) => return unchanged(request.prior, request.private, diagnostic.into()),
    };
    let mut applied = match changes.apply(&context, wanted).await {
        Ok(app) => outcome::succeeded(cluster, request.planned, &app),
        // Keep the old state, so that the next plan shows the change again.
        Err(failed) => {
            let mut diagnostics = error_diagnostics("Updating", &name, &failed.error);
            if let Some(advice) = way_back(cluster, &failed).await {
                diagnostics = diagnostics
                    .into_iter()
                    .map(|one| Diagnostic {
                        detail: format!("{}\n\n{advice}", one.detail),
                        ..one
                    })
                    .collect();
            }
            unchanged(request.prior, request.private, diagnostics)
        }
    };
    applied.diagnostics.extend(import.warning);
    applied
}

/// Returns how to restore the data after a failed upgrade. The rollback has only started the old workload again.
async fn way_back(cluster: &Cluster, failed: &ApplyError) -> Option<String> {
    let has_failed = matches!(
        failed.error,
        Error::Rollout(RolloutError::RolloutFailed { .. } | RolloutError::AgentFailed { .. })
    );
    let spec = failed
        .published
        .as_ref()?
        .spec
        .as_ref()
        .filter(|spec| has_failed && (spec.stack.is_some() || spec.has_data()))?;
    domain_protection::failed_upgrade::way_back(
        spec,
        &*reconcile::store::read_fleet(cluster).await.ok()?,
    )
}

pub(super) async fn delete(
    changes: &Changes,
    deposed: &Deposed,
    unfinished: &Unfinished,
    cluster: &Cluster,
    request: DeleteRequest,
    call: &Call,
) -> Applied {
    let name = name_of(&request.prior);
    let ends = ends(call, Timeouts::from(request.prior.attr("timeouts")).delete);
    let noted = Private::read(&request.private).map(|noted| Private {
        replaced: noted.replaced || deposed.contains(&request.prior),
        ..noted
    });
    let destroy = wanted::for_destroy(&name, &request.prior, noted.as_ref());
    let heir = noted.as_ref().and_then(|noted| noted.heir.as_ref());
    let has_successor = heir.is_some_and(|heir| heir["name"] == name);
    let kept = noted.filter(|noted| !noted.replaced && destroy.volumes.is_none());
    let kept = kept.map_or_else(Vec::new, |noted| noted.observation.volumes);
    let Some(destroyed) = changes
        .destroy(&Context::new(cluster, &ends), destroy, has_successor)
        .await
    else {
        return unchanged(
            request.prior,
            request.private,
            successor_refused(&name).into(),
        );
    };
    let diagnostics = match destroyed {
        Ok(Destroyed::Gone(removed)) => {
            let spec = super::model::declared(&request.prior).spec().ok();
            let mut warnings = diagnose::kills(&removed.kills, spec.as_ref());
            if !removed.left.is_empty() {
                warnings.push(diagnose::volumes_left(&name, &removed.left));
            } else if !kept.is_empty() {
                // The destroy has given a kept root disk to another instance.
                let kept = reconcile::observe::volumes(cluster, &name)
                    .await
                    .unwrap_or(kept);
                warnings.push(diagnose::volumes_kept(&name, &cluster.project, &kept));
            }
            warnings
        }
        Ok(Destroyed::Kept) => {
            unfinished.record(&name, request.prior, Private::default().write());
            Diagnostics::new()
        }
        Ok(Destroyed::Foreign) => foreign_not_destroyed(&name).into(),
        Ok(Destroyed::Absent) if cluster.client.is_ambiguous() => {
            let diagnostics = diagnose::app_not_found(&name).into();
            return unchanged(request.prior, request.private, diagnostics);
        }
        Ok(Destroyed::Absent) => Diagnostics::new(),
        Err(error) => {
            let diagnostics = error_diagnostics("Destroying", &name, &error);
            return unchanged(request.prior, request.private, diagnostics);
        }
    };
    Applied {
        state: Value::Null,
        private: Vec::new(),
        diagnostics,
    }
}

/// Returns a deadline that expires after the timeout or on Ctrl-C.
fn ends(call: &Call, limit: Option<Duration>) -> Deadline {
    Deadline::new(call.stop_token(), limit.unwrap_or(DEFAULT_TIMEOUT))
}

fn unchanged(state: Value, private: Vec<u8>, diagnostics: Diagnostics) -> Applied {
    Applied {
        state,
        private,
        diagnostics,
    }
}

/// Converts an error to diagnostics. Each preflight issue is attached to the attribute that causes it.
fn error_diagnostics(doing: &str, name: &str, error: &Error) -> Diagnostics {
    match error {
        Error::Preflight { issues, .. } => diagnose::issues(issues),
        error => diagnose::app(doing, name, error).into(),
    }
}

fn foreign_not_destroyed(name: &str) -> Diagnostic {
    Diagnostic::warning(format!("App {name} was not destroyed, because it belongs to another configuration"))
        .detail("Another configuration has created or imported this app since the last apply. The app keeps running, \
            but is no longer in this configuration's OpenTofu state.")
}

fn successor_refused(name: &str) -> Diagnostic {
    Diagnostic::error(format!("App {name} was not destroyed, because this apply could not create it again")).detail(
        "OpenTofu tried to create an app with this name before it destroyed this one. The app keeps running.\n\nIf you have \
         renamed the resource, add a `moved` block. Otherwise destroy the old resource first: `tofu apply -target=…`.",
    )
}

pub(super) fn name_of(object: &Value) -> String {
    object.attr("name").as_str().unwrap_or_default().to_owned()
}
