//! Creates, updates and removes a `homelab_cluster_member` through `reconcile::member`.

use core::time::Duration;

use domain_fleet::member::MemberSpec;
use domain_fleet::store::join::JoinRecord;
use domain_machines::member::declared::SpecError;
use domain_machines::member::drift;
use reconcile::cluster::Cluster;
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::member::{self, ApplyRequest, Changes, ClusterSnapshot, Settled, WaitReason};
use tfplugin::{
    Applied, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, UpdateRequest, Value, log,
};

use super::model::{declaration, declared, name, owner as owner_of};
use super::{private, state};
use crate::{diagnose, owner};

pub(super) struct ChangeContext<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) changes: &'a Changes,
    pub(super) call: &'a Call,
}

/// Adds a machine to the cluster. Succeeds as soon as the cluster lists the member. The `missing` attribute lists any
/// setup that didn't finish, and the next apply completes that setup.
pub(super) async fn create(work: &ChangeContext<'_>, request: CreateRequest) -> Applied {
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
    let wanted = ApplyRequest {
        spec: spec.clone(),
        owner: owner.clone(),
        is_new: true,
        creates: true,
        found: None,
        declaration: declaration(&request.planned),
        waits: request.planned.attr("wait").as_bool().unwrap_or(true),
    };
    let ends = work.ends(declared(&request.planned).deadlines().create);
    let Settled {
        missing,
        cause,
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
    let incomplete = diagnose::incomplete(&spec.name, &missing, cause.as_deref());
    state.set_attr("missing", state::list(missing));
    let mut applied = final_state(state, &spec, &view, None);
    applied.diagnostics.extend(incomplete);
    // Report failures of per-node apps as warnings, because the member itself has joined.
    match left {
        Ok(left) => applied.diagnostics.extend(
            left.iter()
                .map(|left| diagnose::per_node_app_failed(&left.app, &spec.name, &left.error)),
        ),
        Err(error) => applied
            .diagnostics
            .push(diagnose::per_node_apps_unreadable(&spec.name, &error)),
    }
    applied
}

/// Updates a member. On failure the state keeps its old values, so that the next plan shows the change again.
pub(super) async fn update(work: &ChangeContext<'_>, request: UpdateRequest) -> Applied {
    let failed = |diagnostics: Diagnostics| Applied {
        state: state_after_failure(&request.prior, &request.planned),
        private: request.private.clone(),
        diagnostics,
    };
    let found = private::found(&request.private);
    let spec = match spec_of(&request.config) {
        Ok(spec) => spec,
        Err(diagnostics) => return failed(diagnostics),
    };
    // An imported member has no owner if the fleet project had no entry for it, so generate an owner ID.
    let before = owner_of(&request.prior);
    let is_new = before.is_none();
    let owner = match before.map_or_else(owner::new, Ok) {
        Ok(owner) => owner,
        Err(diagnostic) => return failed(diagnostic.into()),
    };
    let wanted = ApplyRequest {
        spec: spec.clone(),
        owner: owner.clone(),
        is_new,
        creates: false,
        found: found.clone(),
        declaration: declaration(&request.planned),
        waits: request.planned.attr("wait").as_bool().unwrap_or(true),
    };
    let ends = work.ends(declared(&request.planned).deadlines().update);
    let view = match member::apply(&work.member(&ends), wanted).await {
        Ok(settled) if settled.missing.is_empty() => settled.view,
        // Part of the member's setup is still missing. Fail, because the plan promised an empty `missing` list.
        Ok(settled) => {
            return failed(diagnose::still_missing(&spec.name, &settled.missing).into());
        }
        Err(trouble) => {
            return failed(diagnose::member("Updating", &spec.name, &trouble).into());
        }
    };
    if let Ok(before) = declared(&request.prior).spec()
        && let Some(old) = drift::replaced_metrics(&before, &spec, &view.seen)
        && let Err(error) = reconcile::trust::revoke(work.cluster, old).await
    {
        let summary = format!(
            "Revoking the previous metrics certificate of member {} failed",
            spec.name
        );
        return failed(
            Diagnostic::error(summary)
                .detail(diagnose::detail_with_hint(&error))
                .into(),
        );
    }
    let mut state = request.planned;
    if state.attr("owner").is_unknown() {
        state.set_attr("owner", owner);
    }
    final_state(state, &spec, &view, found.as_ref())
}

/// Returns the state after a failed update: the prior state with the planned `on_destroy` and `timeouts`. This lets the
/// user enable the forced removal of a member that can't be updated.
fn state_after_failure(prior: &Value, planned: &Value) -> Value {
    let mut state = prior.clone();
    for name in ["on_destroy", "timeouts"] {
        state.set_attr(name, planned.attr(name).clone());
    }
    state
}

/// Removes a member, using the `on_destroy` of the prior state.
pub(super) async fn delete(work: &ChangeContext<'_>, request: DeleteRequest) -> Applied {
    let failed = |diagnostics: Diagnostics| Applied {
        state: request.prior.clone(),
        private: request.private.clone(),
        diagnostics,
    };
    let spec = match spec_of(&request.prior) {
        Ok(spec) => spec.found_at(private::found(&request.private).as_ref()),
        Err(diagnostics) => return failed(diagnostics),
    };
    let applied = declared(&request.prior);
    let ends = work.ends(applied.deadlines().delete);
    let (owner, allowed) = (owner_of(&request.prior), applied.on_destroy());
    let diagnostics = match member::remove(&work.member(&ends), &spec, owner, allowed).await {
        Ok(Some(warnings)) => warnings
            .iter()
            .map(|warning| diagnose::removal_warning(&spec.name, warning))
            .collect(),
        Ok(None) => diagnose::foreign_member_not_removed(&spec.name).into(),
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

impl ChangeContext<'_> {
    fn ends(&self, limit: Duration) -> Deadline {
        Deadline::new(self.call.stop_token(), limit)
    }

    fn member<'a>(&'a self, ends: &'a Deadline) -> member::Call<'a> {
        member::Call {
            context: Context::new(self.cluster, ends),
            changes: self.changes,
            on_wait: &log_wait,
        }
    }
}

/// Logs what the apply is waiting for. `TF_LOG=info` is the only way to show progress during an apply.
fn log_wait(awaited: &WaitReason<'_>) {
    let WaitReason { member, state, why } = awaited;
    log::info(
        "waiting for a member",
        &[("member", member), ("state", state), ("why", why)],
    );
}

/// Returns the planned state, with unknown values filled in from the cluster.
fn final_state(
    mut state: Value,
    spec: &MemberSpec,
    view: &ClusterSnapshot,
    found: Option<&JoinRecord>,
) -> Applied {
    let mut seen = state.clone();
    match view.seen.member(&spec.name) {
        Some(member) => state::observe(&mut seen, member, view),
        None => super::pending::set_waiting(&mut seen, None),
    }
    let Value::Object(planned) = &state else {
        return Applied::new(state);
    };
    // Fill in only unknown values, because OpenTofu rejects a result that differs from a known planned value.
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
    // Store `unsettled = false`. The next refresh sets it to true if the fleet project shows an unfinished change.
    Applied::new(state).private(private::encode(view, false, found))
}

/// Validates the configuration again, now that all values are known, and returns its spec.
fn spec_of(object: &Value) -> Result<MemberSpec, Diagnostics> {
    declared(object).spec().map_err(|error| match error {
        SpecError::Refused(issues) => diagnose::issues(&issues),
        SpecError::Unknown => Diagnostic::error(format!(
            "The declaration of member {} has unknown values during the apply",
            name(object)
        ))
        .detail("OpenTofu sent unknown values during the apply, which should never happen. Please report this as a bug.")
        .into(),
    })
}

#[cfg(test)]
mod tests;
