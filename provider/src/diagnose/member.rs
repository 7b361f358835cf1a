//! Diagnostics about cluster members. The domain's messages describe the problem with the machine, and this module adds
//! what to do in OpenTofu.

use domain_machines::member::removal;
use domain_spec::value::{duration, name};
use reconcile::error::{Error, StepError, StoreError};
use reconcile::member::MemberError;
use tfplugin::Diagnostic;

use super::{capitalised, connection, describe, with_causes};

/// Reports a failed operation on a member. `doing` is "Creating", "Updating" or "Removing".
pub(crate) fn member(doing: &str, name: &str, trouble: &MemberError) -> Diagnostic {
    match trouble {
        MemberError::Stopped { awaited } => {
            Diagnostic::error(format!("{doing} member {name} was stopped")).detail(format!(
                "Last state: {awaited}.\n\nApply again to continue from there."
            ))
        }
        MemberError::Failed(error @ Error::Member(StepError::OtherOwner { .. })) => other_owner(doing, name, error),
        MemberError::Failed(error) => member_request_failed(doing, name, error),
        MemberError::Refused(refusal) => Diagnostic::error(format!("{doing} member {name} failed"))
            .detail(with_causes(capitalised(&refusal.to_string()), None)),
        MemberError::Stays(refusal) => removal_refused(name, refusal),
        MemberError::NoCluster => no_cluster(name),
        MemberError::TimedOut { limit, awaited } => {
            Diagnostic::error(format!("{doing} member {name} took too long")).detail(format!(
                "It did not finish within {}. Last state: {awaited}.\n\nFix the cause if you can, and apply again to \
                 continue from there. If the member only needs more time, raise the limit in `timeouts`.",
                duration::format(*limit)
            ))
        }
    }
}

/// Reports a refused removal of a member. If the reason mentions `on_destroy`, adds that this setting needs an apply.
fn removal_refused(name: &str, refusal: &removal::Refusal) -> Diagnostic {
    let reason = with_causes(capitalised(&refusal.to_string()), None);
    let detail = if reason.contains("on_destroy") {
        format!(
            "{reason}\n\n`on_destroy` takes effect only after an apply. If you have removed the member from the configuration, put it \
         back. Set `on_destroy`, run `tofu apply`, and remove the member after that. Nothing was lost."
        )
    } else {
        format!("{reason}\n\nAfter you have fixed this, retry the removal. Nothing was lost.")
    };
    Diagnostic::error(format!("Member {name} was not removed")).detail(detail)
}

/// Reports a failed request about a member.
pub(crate) fn member_request_failed(doing: &str, name: &str, error: &Error) -> Diagnostic {
    let hint = match error {
        Error::Incus(error) => connection::hint(error),
        Error::Member(StepError::BootstrapFailed { .. }) => {
            Some("See the error of the bootstrap member. Correct its cause, then apply again.".to_owned())
        }
        Error::Store(StoreError::Overtaken { .. }) => Some(
            "Two applies changed this member at the same time. Make both use the same state, with state locking, then apply again. \
             If only one apply ran, two resources declare this name: remove one of them."
                .to_owned(),
        ),
        _ => None,
    };
    Diagnostic::error(format!("{doing} member {name} failed")).detail(match hint {
        Some(hint) => format!("{}\n\n{hint}", describe(error)),
        None => describe(error),
    })
}

/// Reports that another configuration owns the member. The advice includes `tofu state rm`, because OpenTofu refuses to
/// import to an address that is already in the state.
fn other_owner(doing: &str, name: &str, error: &Error) -> Diagnostic {
    let (forget, replacing) = match doing {
        "Creating" => (
            "",
            "\n\nIf you wanted to replace the member, remove `create_before_destroy` from its `lifecycle`: a member has to leave \
             before it can be created again. If this configuration declares the name twice, remove one of the two \
             resources.",
        ),
        _ => ("  tofu state rm ADDRESS\n", ""),
    };
    Diagnostic::error(format!("Member {name} belongs to another configuration")).detail(format!(
        "{} The provider has changed nothing. To manage the member here instead, import it (ADDRESS is the address of this \
         resource), then apply again:\n\n{forget}  tofu import ADDRESS {name}\n\nOtherwise remove the member from this \
         configuration.{replacing}",
        describe(error)
    ))
}

/// Reports that a member can't be imported because its name is not a valid `name`.
pub(crate) fn misnamed_member(name: &str) -> Diagnostic {
    Diagnostic::error(format!("Member {name} cannot be imported under this name")).detail(format!(
        "The names of members become part of hostnames, so they may only have lower-case letters, digits and hyphens, \
         and at most {} characters. {} The member's instances keep running during the rename. Then import the member by its new name.",
        name::NAME_LENGTH,
        name::rename_member_hint(name)
    ))
}

/// Warns that a per-node app could not be started on a new member.
pub(crate) fn per_node_app_failed(app: &str, member: &str, error: &Error) -> Diagnostic {
    Diagnostic::warning(format!("App {app} is not on member {member} yet")).detail(format!(
        "The app should run on every member, but could not be started on the new one. {} The next plan of the app shows \
         what is left to do.",
        super::error_detail(error)
    ))
}

/// Warns that the per-node apps for a new member could not be listed.
pub(crate) fn per_node_apps_unreadable(member: &str, error: &Error) -> Diagnostic {
    Diagnostic::warning(format!("Member {member} has no per-node apps yet")).detail(format!(
        "{} The next plan of each per-node app shows what is left to do.",
        describe(error)
    ))
}

/// Warns that another configuration has taken over a member that is in this state.
pub(crate) fn foreign_member(name: &str) -> Diagnostic {
    Diagnostic::warning(format!("Member {name} belongs to another configuration")).detail(format!(
        "Another configuration has created or imported this member since the last apply. This configuration can \
         neither change nor remove it. Remove it from this configuration and its state. To manage it here instead, \
         import it again (ADDRESS is the address of this resource):\n\n  tofu state rm ADDRESS\n  tofu import ADDRESS \
         {name}"
    ))
}

/// Warns that a destroy only removed the member from the state, because another configuration now owns it.
pub(crate) fn foreign_member_not_removed(name: &str) -> Diagnostic {
    Diagnostic::warning(format!(
        "Member {name} was not removed, because it belongs to another configuration"
    ))
    .detail(
        "Another configuration has created or imported this member since the last apply. The member is no longer in \
         this state, and stays in the cluster.",
    )
}

/// Reports that no endpoint leads to a cluster. The provider doesn't conclude that the member was deleted, because the
/// endpoint may be one freshly reinstalled machine of a cluster that still exists.
pub(crate) fn no_cluster(name: &str) -> Diagnostic {
    Diagnostic::error(format!("Member {name} was not found, because no cluster answers")).detail(
        "None of the provider's endpoints reaches a server that is in a cluster. Add the address of a running member \
         to `endpoints`. If the cluster does not exist any more, remove its members from the state with `tofu state \
         rm`.",
    )
}

/// Reports a missing member that may still exist, because the provider's endpoints may lead to different clusters.
pub(crate) fn member_not_found(name: &str) -> Diagnostic {
    Diagnostic::error(format!("Member {name} was not found, and may be in another cluster")).detail(
        "The first endpoint that answered belongs to a cluster without this member, and the state does not say which cluster \
         the member is in. Set `server_fingerprints` in the provider block, so that only the right cluster is used. If the \
         member does not exist any more, remove it from the state with `tofu state rm`.",
    )
}

/// Warns that a member joined but its setup didn't finish. Otherwise the user would only find out at the next plan.
pub(crate) fn incomplete(
    name: &str,
    missing: &[String],
    cause: Option<&str>,
) -> Option<Diagnostic> {
    let cause = cause
        .map(|cause| format!(" The reason: {cause}."))
        .unwrap_or_default();
    (!missing.is_empty()).then(|| {
        Diagnostic::warning(format!("Member {name} has joined, but is not complete yet")).detail(
            format!(
                "It still lacks: {}.{cause} Apply again to complete it.",
                missing.join(", ")
            ),
        )
    })
}

/// Reports that a member still differs from its configuration in ways that the provider can't fix.
pub(crate) fn still_missing(name: &str, missing: &[String]) -> Diagnostic {
    let advice = |(start, advice): (&str, &'static str)| {
        missing
            .iter()
            .any(|one| one.contains(start))
            .then_some(advice)
    };
    let advice = [
    ("pool", " Incus creates a storage pool on all members at once or not at all, and never changes a pool's driver. \
              Correct the pool with `incus storage`, or declare the existing pool in `storage`."),
    ("need IncusOS", " Remove `os` from this member."),
].into_iter().filter_map(advice).collect::<String>();
    Diagnostic::error(format!("Member {name} is not as declared")).detail(format!(
        "It still lacks: {}. The provider cannot fix this.{advice} Then apply again.",
        missing.join(", ")
    ))
}

/// Warns that a removal was skipped, or that the removed machine may still act as a member.
pub(crate) fn removal_warning(name: &str, warning: &removal::Warning) -> Diagnostic {
    let summary = match warning {
        removal::Warning::LastMember { .. } => {
            format!("Member {name} was not removed, because it is the last member")
        }
        removal::Warning::Alive { .. } => {
            format!("Member {name} was removed, but still runs as a member")
        }
        removal::Warning::MayBeAlive { .. } => {
            format!("Member {name} was removed, but may still run as a member")
        }
    };
    Diagnostic::warning(summary).detail(with_causes(capitalised(&warning.to_string()), None))
}

pub(crate) fn two_members(one: &str, other: &str) -> Diagnostic {
    Diagnostic::warning("The cluster has two members, so it does not survive the loss of either").detail(format!(
        "Only one of the members {one} and {other} is a database voter. If the voting member fails, the other accepts no changes. Use one member, or at least three."
    ))
}

/// The reason why a member doesn't answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnresponsiveReason {
    /// Incus reports the member as offline.
    Offline,
    /// The member is evacuated. Incus doesn't report whether it is switched off.
    Evacuated,
    /// Incus still reports the member as online.
    Unnoticed,
}

/// Warns that a member doesn't answer. The state keeps the last known values of the member and its workloads.
pub(crate) fn unresponsive_member(name: &str, silence: UnresponsiveReason) -> Diagnostic {
    let (summary, detail) = match silence {
        UnresponsiveReason::Offline => (
            format!("Member {name} is offline"),
            "The next apply starts the member's stateless apps on other members. Its other apps stay down until it returns, \
             unless they fail over or you restore them. If the machine will not come back, set `on_destroy = { force = true }` on its \
             `homelab_cluster_member`, apply, and remove that resource from the configuration. All data on the machine \
             is then lost.",
        ),
        UnresponsiveReason::Evacuated => (
            format!("Member {name} does not answer"),
            "The member is evacuated, and Incus does not say whether it is switched off. If an apply changes an app \
             on this member, the provider waits a minute and then treats the member as offline. After the maintenance, start \
             the machine and restore the member.",
        ),
        UnresponsiveReason::Unnoticed => (
            format!("Member {name} does not answer"),
            "If the member is down, Incus will mark it as offline within seconds. Wait a moment, then plan again.",
        ),
    };
    Diagnostic::warning(summary).detail(format!(
        "The state keeps the member's last known values. {detail}"
    ))
}

#[cfg(test)]
mod tests;
