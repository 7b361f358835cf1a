//! Creates, updates and destroys a `homelab_stack` through `reconcile::stack`. A failed create still returns a state if
//! it has published the first revision. A failed update keeps the old state.

use core::time::Duration;

use domain_spec::app::declared::SpecError;
use reconcile::cluster::Cluster;
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::stack::{self, Destroy, Destroyed, Failed, Published, StackError, Wanted};
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, Timeouts, UpdateRequest,
    Value,
};

use super::model::{self, Private, name_of};
use crate::resources::deposed::Deposed;
use crate::resources::unfinished::Unfinished;
use crate::{diagnose, owner};

/// The timeout for a create, update or destroy if `timeouts` doesn't set one.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10 * 60);

pub(super) async fn create(cluster: &Cluster, request: CreateRequest, call: &Call) -> Applied {
    let mut state = request.planned;
    let owner = owner::new().map_err(Diagnostics::from);
    let wanted = match owner.and_then(|owner| wanted(&request.config, owner, true)) {
        Ok(wanted) => wanted,
        Err(diagnostics) => return failed(Value::Null, Vec::new(), diagnostics),
    };
    state.set_attr("owner", wanted.owner.as_str());
    let ends = ends(call, Timeouts::from(state.attr("timeouts")).create);
    let Failed { error, published } =
        match stack::apply(&Context::new(cluster, &ends), &wanted).await {
            Ok(published) => return applied(cluster, state, &published),
            Err(failed) => *failed,
        };
    let diagnostics = diagnose::stack::error("Creating", &wanted.spec.name, &error);
    // Return no state if a concurrent apply created the stack first, because that apply then owns the stack.
    let is_lost = matches!(&error, StackError::Cluster(error) if error.is_overtaken());
    match published.filter(|_| !is_lost) {
        Some(published) => Applied {
            diagnostics,
            ..applied(cluster, state, &published)
        },
        None => failed(Value::Null, Vec::new(), diagnostics),
    }
}

pub(super) async fn update(cluster: &Cluster, request: UpdateRequest, call: &Call) -> Applied {
    let owner = request.prior.attr("owner").as_str().unwrap_or_default();
    let wanted = match wanted(&request.config, owner.to_owned(), false) {
        Ok(wanted) => wanted,
        Err(diagnostics) => return failed(request.prior, request.private, diagnostics),
    };
    let ends = ends(
        call,
        Timeouts::from(request.planned.attr("timeouts")).update,
    );
    match stack::apply(&Context::new(cluster, &ends), &wanted).await {
        Ok(published) => applied(cluster, request.planned, &published),
        Err(end) => {
            let diagnostics = diagnose::stack::error("Updating", &wanted.spec.name, &end.error);
            failed(request.prior, request.private, diagnostics)
        }
    }
}

pub(super) async fn delete(
    deposed: &Deposed,
    unfinished: &Unfinished,
    cluster: &Cluster,
    request: DeleteRequest,
    call: &Call,
) -> Applied {
    let (prior, noted) = (&request.prior, Private::read(&request.private));
    let name = name_of(prior);
    let destroy = Destroy {
        stack: name.to_owned(),
        owner: prior.attr("owner").as_str().unwrap_or_default().to_owned(),
        // Never delete volumes during a replacement. If the private state is lost, assume that this is a replacement.
        deletes_volumes: model::deletes_volumes(prior)
            && !request.private.is_empty()
            && noted.successor.is_none()
            && !deposed.contains(prior),
        keeps_unfinished: noted.successor.as_deref() == Some(name),
    };
    let ends = ends(call, Timeouts::from(prior.attr("timeouts")).delete);
    let diagnostics = match stack::destroy(&Context::new(cluster, &ends), &destroy).await {
        Ok(Destroyed::Gone { left }) if !left.is_empty() && !destroy.keeps_unfinished => {
            diagnose::stack::volumes_kept(name, &cluster.project, &left).into()
        }
        Ok(Destroyed::Absent) if cluster.client.is_ambiguous() => {
            diagnose::stack::not_found(name).into()
        }
        Ok(Destroyed::Kept) => {
            unfinished.record(name, prior.clone(), Private::default().write());
            Diagnostics::new()
        }
        Ok(Destroyed::Gone { .. } | Destroyed::Absent) => Diagnostics::new(),
        Ok(Destroyed::Foreign) => diagnose::stack::foreign_not_destroyed(name).into(),
        Err(error) => diagnose::stack::error("Destroying", name, &error),
    };
    if diagnostics.has_errors() {
        return failed(request.prior, request.private, diagnostics);
    }
    Applied {
        diagnostics,
        ..Applied::new(Value::Null)
    }
}

fn wanted(config: &Value, owner: String, is_new: bool) -> Result<Wanted, Diagnostics> {
    let spec = model::declared(config)
        .spec()
        .map_err(|wrong| match wrong {
            SpecError::Refused(issues) => diagnose::issues(&issues),
            SpecError::Unknown => Diagnostic::error(
                "The declaration of a stack is not known at apply",
            )
            .detail(
                "OpenTofu sent unknown values during the apply, which should never happen. Please report this as a bug.",
            )
            .into(),
        })?;
    Ok(Wanted {
        spec,
        backup_secrets: crate::resources::protection::secrets(config),
        owner,
        is_new,
        declaration: model::declaration(config),
    })
}

/// Returns the planned state, with unknown values filled in from the published stack.
fn applied(cluster: &Cluster, mut state: Value, published: &Published) -> Applied {
    for (name, value) in [
        ("member", Value::from(published.spec.member.as_deref())),
        ("revision", Value::from(published.revision)),
        ("steps", Value::List(Vec::new())),
    ] {
        if state.attr(name).is_unknown() {
            state.set_attr(name, value);
        }
    }
    Applied::new(state).private(Private::on(cluster.client.known_cluster()).write())
}

fn failed(state: Value, private: Vec<u8>, diagnostics: Diagnostics) -> Applied {
    Applied {
        state,
        private,
        diagnostics,
    }
}

fn ends(call: &Call, limit: Option<Duration>) -> Deadline {
    Deadline::new(call.stop_token(), limit.unwrap_or(DEFAULT_TIMEOUT))
}
