//! Changes of `homelab_cluster_member`: converts OpenTofu's values, lets `reconcile::member` do the work, and reports.

use core::time::Duration;

use domain::member::declared::NotASpec;
use domain::member::spec::MemberSpec;
use reconcile::cluster::Cluster;
use reconcile::context::deadline::Ends;
use reconcile::member::{self, Awaited, Changes, Settled, View, Wanted};
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, UpdateRequest, Value, log,
};

use super::model::{declaration, declared, name, owner as owner_of};
use super::{private, state};
use crate::{diagnose, owner};

/// The cluster, and the changes to it that run beside this one.
pub(super) struct Work<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) changes: &'a Changes,
    pub(super) call: &'a Call,
}

/// Makes a machine a member. There is no state before the cluster lists it; from then on the create succeeds, and what is left
/// to do is `missing`, for the next apply.
pub(super) async fn create(work: &Work<'_>, request: CreateRequest) -> Applied {
    let fail = |diagnostics: Diagnostics| Applied {
        state: Value::Null,
        private: Vec::new(),
        diagnostics,
    };
    let spec = match spec_of(&request.config) {
        Ok(spec) => spec,
        Err(diagnostics) => return fail(diagnostics),
    };
    let owner = match owner::new() {
        Ok(owner) => owner,
        Err(diagnostic) => return fail(diagnostic.into()),
    };
    let wanted = Wanted {
        spec: spec.clone(),
        owner: owner.clone(),
        is_new: true,
        creates: true,
        declaration: declaration(&request.planned),
    };
    let ends = work.ends(declared(&request.planned).deadlines().create);
    let Settled {
        missing,
        view,
        left,
    } = match member::apply(&work.member(&ends), wanted).await {
        Ok(settled) => settled,
        Err(trouble) => {
            return fail(diagnose::member("Creating", &spec.name, &trouble).into());
        }
    };
    let mut state = request.planned;
    state.set_attr("owner", owner);
    let incomplete = diagnose::incomplete(&spec.name, &missing);
    state.set_attr("missing", state::list(missing));
    let mut applied = finished(state, &spec, &view);
    applied.diagnostics.extend(incomplete);
    // It is a member whatever becomes of its apps, so these are warnings.
    match left {
        Ok(left) => applied.diagnostics.extend(
            left.iter()
                .map(|left| diagnose::not_brought(&left.app, &spec.name, &left.error)),
        ),
        Err(error) => applied
            .diagnostics
            .push(diagnose::nothing_brought(&spec.name, &error)),
    }
    applied
}

/// Makes a member as it is declared. With an error the state keeps the old values, so the next plan is not empty, but for
/// what concerns the state alone: a member that cannot be changed any more can still be allowed to go.
pub(super) async fn update(work: &Work<'_>, request: UpdateRequest) -> Applied {
    let failed = |diagnostics: Diagnostics| Applied {
        state: unchanged(&request.prior, &request.planned),
        private: request.private.clone(),
        diagnostics,
    };
    let spec = match spec_of(&request.config) {
        Ok(spec) => spec,
        Err(diagnostics) => return failed(diagnostics),
    };
    // One that was imported without an entry is owned from now on.
    let before = owner_of(&request.prior);
    let is_new = before.is_none();
    let owner = match before.map_or_else(owner::new, Ok) {
        Ok(owner) => owner,
        Err(diagnostic) => return failed(diagnostic.into()),
    };
    let wanted = Wanted {
        spec: spec.clone(),
        owner: owner.clone(),
        is_new,
        creates: false,
        declaration: declaration(&request.planned),
    };
    let ends = work.ends(declared(&request.planned).deadlines().update);
    let view = match member::apply(&work.member(&ends), wanted).await {
        Ok(settled) if settled.missing.is_empty() => settled.view,
        // The plan said that nothing would be.
        Ok(settled) => {
            return failed(diagnose::still_missing(&spec.name, &settled.missing).into());
        }
        Err(trouble) => {
            return failed(diagnose::member("Updating", &spec.name, &trouble).into());
        }
    };
    let mut state = request.planned;
    if state.attr("owner").is_unknown() {
        state.set_attr("owner", owner);
    }
    finished(state, &spec, &view)
}

/// The state after a failed update.
fn unchanged(prior: &Value, planned: &Value) -> Value {
    let mut state = prior.clone();
    for name in ["on_destroy", "timeouts"] {
        state.set_attr(name, planned.attr(name).clone());
    }
    state
}

/// Removes a member. What it may lose is what was applied of `on_destroy`.
pub(super) async fn delete(work: &Work<'_>, request: DeleteRequest) -> Applied {
    let failed = |diagnostics: Diagnostics| Applied {
        state: request.prior.clone(),
        private: request.private.clone(),
        diagnostics,
    };
    let spec = match spec_of(&request.prior) {
        Ok(spec) => spec,
        Err(diagnostics) => return failed(diagnostics),
    };
    let applied = declared(&request.prior);
    let ends = work.ends(applied.deadlines().delete);
    let (owner, allowed) = (owner_of(&request.prior), applied.on_destroy());
    let diagnostics = match member::remove(&work.member(&ends), &spec, owner, allowed).await {
        Ok(Some(warnings)) => warnings
            .iter()
            .map(|warning| diagnose::left_behind(&spec.name, warning))
            .collect(),
        Ok(None) => diagnose::forgotten_member(&spec.name).into(),
        Err(trouble) => {
            return failed(diagnose::member("Removing", &spec.name, &trouble).into());
        }
    };
    Applied {
        state: Value::Null,
        private: Vec::new(),
        diagnostics,
    }
}

impl Work<'_> {
    fn ends(&self, limit: Duration) -> Ends {
        Ends::new(self.call.stop_token(), limit)
    }

    fn member<'a>(&'a self, ends: &'a Ends) -> member::Call<'a> {
        member::Call {
            cluster: self.cluster,
            changes: self.changes,
            ends,
            on_wait: &log_wait,
        }
    }
}

/// OpenTofu shows it with `TF_LOG=info`, and has no other way to show anything during an apply.
fn log_wait(awaited: &Awaited<'_>) {
    let Awaited { member, state, why } = awaited;
    log::info(
        "a member is awaited",
        &[("member", member), ("state", state), ("why", why)],
    );
}

/// The state after a success: as planned, with what was unknown filled in.
fn finished(mut state: Value, spec: &MemberSpec, view: &View) -> Applied {
    let mut seen = state.clone();
    if let Some(member) = view.seen.member(&spec.name) {
        state::observe(&mut seen, member, view);
    }
    let Value::Object(planned) = &state else {
        return Applied::new(state);
    };
    // What was planned as known stays so; the next Read corrects it.
    let unknown: Vec<String> = planned
        .iter()
        .filter(|(_, value)| value.is_unknown())
        .map(|(name, _)| name.clone())
        .collect();
    for name in unknown {
        let value = seen.attr(&name).clone();
        let known = !value.is_unknown();
        state.set_attr(&name, if known { value } else { Value::Null });
    }
    // The last write has settled it, or the next Read sees that it has not.
    Applied::new(state).private(private::of(view, false))
}

/// Everything is known in an apply, and was checked before; it is checked again rather than believed.
fn spec_of(object: &Value) -> Result<MemberSpec, Diagnostics> {
    declared(object).spec().map_err(|error| match error {
        NotASpec::Refused(issues) => diagnose::issues(&issues),
        NotASpec::Unknown => Diagnostic::error(format!(
            "The declaration of member {} is not known at apply",
            name(object)
        ))
        .detail("OpenTofu sent unknown values where it promises known ones. Please report this.")
        .into(),
    })
}

#[cfg(test)]
mod tests;
