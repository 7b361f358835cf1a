//! Changes of `homelab_app`: OpenTofu's values in, one call of `reconcile::app`, and the state that comes of it.
//!
//! ```text
//! change.rs ──> change/wanted.rs   what the values declare
//!           ──> reconcile::app     apply, destroy
//!           ──> change/end.rs      the state afterwards
//! ```
//!
//! Nothing is lost: there is a state as soon as the first revision is published, and an update that fails keeps the old one.

mod end;
mod wanted;

use core::time::Duration;

use reconcile::app::{self, Destroyed, Failed};
use reconcile::cluster::Cluster;
use reconcile::context::deadline::Ends;
use reconcile::error::Error;
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, Timeouts, UpdateRequest,
    Value,
};

use super::private::Private;
use crate::{diagnose, owner};

/// How long a create, an update or a destroy may take unless the user says otherwise.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// Creates an app.
pub(super) async fn create(cluster: &Cluster, request: CreateRequest, call: &Call) -> Applied {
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
    let wanted = match wanted::new(&request, &owner) {
        Ok(wanted) => wanted,
        Err(diagnostics) => return fail(diagnostics),
    };
    let mut state = request.planned;
    state.set_attr("owner", owner);
    match app::apply(cluster, wanted, &ends).await {
        Ok(app) => end::succeeded(cluster, state, &app),
        // Each create has an owner of its own, so the app now belongs to another state.
        Err(failed) if matches!(failed.error, Error::Overtaken { .. }) => {
            fail(told("Creating", &name, &failed.error))
        }
        Err(Failed {
            error,
            published: Some(entry),
        }) => {
            // There is something in the cluster, so there is a state.
            let app = app::look(cluster, &name, *entry).await;
            end::created_in_part(
                cluster,
                state,
                &app,
                diagnose::created_in_part(&name, &error),
            )
        }
        Err(failed) => fail(told("Creating", &name, &failed.error)),
    }
}

/// Changes an app.
pub(super) async fn update(cluster: &Cluster, request: UpdateRequest, call: &Call) -> Applied {
    let name = name_of(&request.prior);
    let ends = ends(
        call,
        Timeouts::from(request.planned.attr("timeouts")).update,
    );
    let applied = match wanted::changed(&request) {
        Ok(wanted) => app::apply(cluster, wanted, &ends).await,
        Err(diagnostics) => return unchanged(request.prior, request.private, diagnostics),
    };
    match applied {
        Ok(app) => end::succeeded(cluster, request.planned, &app),
        // The old values stay, so the next plan is not empty.
        Err(failed) => {
            let diagnostics = told("Updating", &name, &failed.error);
            unchanged(request.prior, request.private, diagnostics)
        }
    }
}

/// Destroys an app.
pub(super) async fn delete(cluster: &Cluster, request: DeleteRequest, call: &Call) -> Applied {
    let name = name_of(&request.prior);
    let ends = ends(call, Timeouts::from(request.prior.attr("timeouts")).delete);
    let noted = Private::read(&request.private);
    let destroy = wanted::gone(&name, &request.prior, noted.as_ref());
    let kept = noted.filter(|noted| !noted.replaced && destroy.volumes.is_none());
    let kept = kept.map_or_else(Vec::new, |noted| noted.observation.volumes);
    let diagnostics = match app::destroy(cluster, destroy, &ends).await {
        Ok(Destroyed::Gone(removed)) => {
            let mut warnings = diagnose::kills(&removed.kills);
            if !removed.left.is_empty() {
                warnings.push(diagnose::volumes_left(&name, &removed.left));
            } else if !kept.is_empty() {
                warnings.push(diagnose::volumes_kept(&name, &cluster.project, &kept));
            }
            warnings
        }
        Ok(Destroyed::Kept) => Diagnostics::new(),
        Ok(Destroyed::Foreign) => forgotten(&name).into(),
        Ok(Destroyed::Absent) if cluster.client.is_ambiguous() => {
            let diagnostics = diagnose::nowhere(&name).into();
            return unchanged(request.prior, request.private, diagnostics);
        }
        Ok(Destroyed::Absent) => Diagnostics::new(),
        Err(error) => {
            let diagnostics = told("Destroying", &name, &error);
            return unchanged(request.prior, request.private, diagnostics);
        }
    };
    Applied {
        state: Value::Null,
        private: Vec::new(),
        diagnostics,
    }
}

/// The call ends after the user's time limit or with Ctrl-C, whatever it is doing then.
fn ends(call: &Call, limit: Option<Duration>) -> Ends {
    Ends::new(call.stop_token(), limit.unwrap_or(DEFAULT_TIMEOUT))
}

fn unchanged(state: Value, private: Vec<u8>, diagnostics: Diagnostics) -> Applied {
    Applied {
        state,
        private,
        diagnostics,
    }
}

/// What went wrong; what is in the way of a declaration is shown at its attributes.
fn told(doing: &str, name: &str, error: &Error) -> Diagnostics {
    match error {
        Error::InTheWay { issues, .. } => diagnose::issues(issues),
        error => diagnose::app(doing, name, error).into(),
    }
}

fn forgotten(name: &str) -> Diagnostic {
    Diagnostic::warning(format!("App {name} was not destroyed, because it belongs to another configuration"))
        .detail("Another configuration has created or imported it since. It is no longer in this state, and keeps running.")
}

fn name_of(object: &Value) -> String {
    object.attr("name").as_str().unwrap_or_default().to_owned()
}
