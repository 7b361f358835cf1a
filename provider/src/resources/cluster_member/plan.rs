//! Plans a `homelab_cluster_member` as a pure function of configuration, prior state and private state. OpenTofu plans
//! again during the apply, and both results must agree.

use domain_fleet::member::MemberSpec;
use domain_fleet::member::address::parse_address;
use domain_machines::member::declared::{Declared, SpecError};
use tfplugin::{Diagnostic, Plan, Value};

use super::model::{declared, is_same_after_join, name};
use super::{os, pending, private};
use crate::diagnose;
use crate::resources::seed::SWAP_ROLES;

/// The attributes that any change of a member makes unknown.
const CHANGING: [&str; 4] = ["join_state", "status", "roles", "server_version"];

/// All computed attributes.
const COMPUTED: [&str; 8] = [
    "missing",
    "join_state",
    "owner",
    "status",
    "roles",
    "server_version",
    "architecture",
    "location",
];

/// Sets the computed attributes of a plan.
pub(super) fn plan(plan: &mut Plan<'_>) {
    if plan.is_destroy() {
        return;
    }
    let declared = declared(plan.config);
    let spec = match declared.spec() {
        Ok(spec) => Some(spec),
        Err(SpecError::Unknown) => None,
        Err(SpecError::Refused(issues)) => {
            plan.diagnostics.extend(diagnose::issues(&issues));
            return;
        }
    };
    // For a create, `tfplugin` has already marked all computed attributes as unknown.
    if plan.is_update() {
        update(plan, spec.as_ref());
        plan.diagnostics
            .extend(address_change_warning(&declared, plan.prior, &plan.private));
        plan.diagnostics.extend(role_change_warning(plan));
        plan.diagnostics.extend(dead_bootstrap_warning(plan));
    }
}

/// Whether the apply must change the cluster, as opposed to only the state.
pub(super) fn is_change(planned: &Value) -> bool {
    planned.attr("status").is_unknown()
}

fn update(plan: &mut Plan<'_>, spec: Option<&MemberSpec>) {
    // Start from the prior computed values, even null ones. They become unknown below only if the member changes.
    for name in COMPUTED {
        plan.set(name, plan.prior.attr(name).clone());
    }
    let is_waiting = pending::is_waiting(plan.prior);
    let differs = |name| plan.prior.attr(name) != plan.planned.attr(name);
    let changes_join = is_waiting && (differs("wait") || differs("server_fingerprint"));
    if nothing_to_do(plan.prior, spec)
        && !private::is_unsettled(&plan.private)
        && !changes_join
        && !os::has_new_password(plan.prior, &plan.planned)
    {
        return;
    }
    if is_waiting {
        plan.set_unknown("architecture");
        plan.set_unknown("location");
    }
    for name in CHANGING {
        plan.set_unknown(name);
    }
    // An imported member may have no owner yet. Its first change generates an owner ID.
    if plan.prior.attr("owner").is_null() {
        plan.set_unknown("owner");
    }
    let missing = match (spec, plan.prior.attr("missing").is_null()) {
        // Some configuration values are unknown, so the plan can't tell yet whether an update will run.
        (None, true) => Value::Unknown,
        // A successful update leaves nothing missing.
        _ => Value::List(Vec::new()),
    };
    plan.set("missing", missing);
}

fn nothing_to_do(prior: &Value, spec: Option<&MemberSpec>) -> bool {
    let lacks = prior.attr("missing").as_list();
    let complete = lacks.is_none_or(<[Value]>::is_empty);
    let before = declared(prior).spec();
    let same =
        matches!((&before, spec), (Ok(before), Some(spec)) if is_same_after_join(before, spec));
    complete && same
}

/// Warns if the declared `address` differs from the address at which the cluster reaches the member. The computed
/// attribute `location` holds the cluster's value, even after an import.
fn address_change_warning(
    declared: &Declared,
    prior: &Value,
    private: &[u8],
) -> Option<Diagnostic> {
    let wanted = parse_address(declared.address.known()?)
        .ok()?
        .found_at(private::found(private).as_ref());
    let listed = parse_address(prior.attr("location").as_str()?).ok()?;
    listed.contradicts(&wanted).then(|| {
        Diagnostic::warning(format!("The address of member {} cannot change", name(prior)))
            .detail(format!(
                "The cluster reaches the member at {listed}, but {wanted} is declared. Incus does not move a member to \
                 another address, so the apply will be refused. Declare {listed}, or give the machine its new address \
                 and run `tofu apply -replace=ADDRESS` (ADDRESS is this resource), so that the machine leaves and rejoins."
            ))
            .at("address")
    })
}

/// Warns that changing `role` has no effect. An import leaves `role` null, so setting it afterwards gives no warning.
fn role_change_warning(plan: &Plan<'_>) -> Option<Diagnostic> {
    let (before, after) = (plan.prior.attr("role").as_str()?, plan.planned.attr("role"));
    let after = if after.is_unknown() {
        return None;
    } else {
        after.as_str().unwrap_or("join")
    };
    (before != after).then(|| {
        Diagnostic::warning(format!("The role of member {} has no effect once the member exists", name(plan.prior)))
            .detail(format!(
                "Changing `role` from {before:?} to {after:?} only updates the OpenTofu state: the machine is a member already. If \
                 you swapped the machine, replace the member: `tofu apply -replace=ADDRESS` (ADDRESS is this \
                 resource). A machine that has created a cluster has to be reinstalled before it can join another one."
            ))
            .at("role")
    })
}

/// Warns at the first step of replacing a dead member. The seed can't warn of a new disk, which changes none of its files.
fn dead_bootstrap_warning(plan: &Plan<'_>) -> Option<Diagnostic> {
    let is_given_up = plan.prior.attr("status").as_str() == Some("Offline")
        && plan.planned.attr("on_destroy").attr("force") == &Value::Bool(true);
    (is_given_up && plan.planned.attr("role").as_str() == Some("bootstrap")).then(|| {
        Diagnostic::warning(format!(
            "Member {} needs another role before you reinstall IncusOS on it",
            name(plan.prior)
        ))
        .detail(format!(
            "{SWAP_ROLES} On plain Linux, an empty machine joins with either role."
        ))
        .at("role")
    })
}

#[cfg(test)]
mod tests;
