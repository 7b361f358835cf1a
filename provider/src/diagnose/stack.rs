//! Diagnostics about stacks.

use domain_workloads::stack::observed::ObservedVolume;
use reconcile::error::{Error, StoreError};
use reconcile::stack::StackError;
use tfplugin::{Diagnostic, Diagnostics};

/// Reports a failed operation on a stack.
pub(crate) fn error(doing: &str, name: &str, error: &StackError) -> Diagnostics {
    match error {
        StackError::Refused(issues) => super::issues(issues),
        StackError::Cluster(error) => failed(doing, name, error).into(),
        StackError::Ended => Diagnostic::error(format!("{doing} stack {name} was stopped or took too long"))
            .detail("Apply again to continue where this apply stopped. To allow more time, raise the limit in `timeouts`.")
            .into(),
    }
}

/// Reports a failed request about a stack.
pub(crate) fn failed(doing: &str, name: &str, error: &Error) -> Diagnostic {
    let detail = match error {
        Error::Store(StoreError::Overtaken { .. }) => format!(
            "{}\n\nTwo applies changed this stack at the same time, and the other apply's change takes effect. If the \
             applies use different OpenTofu states, keep the stack in only one state.",
            super::error_detail(error)
        ),
        _ => super::cluster(error).detail,
    };
    Diagnostic::error(format!("{doing} stack {name} failed")).detail(detail)
}

/// Reports a missing stack that may still exist, because the provider's endpoints may lead to different clusters.
pub(crate) fn not_found(name: &str) -> Diagnostic {
    Diagnostic::error(format!("Stack {name} was not found, and may be on another cluster")).detail(
        "The first endpoint that answered doesn't have the stack, and the state doesn't say which cluster has the stack. Set \
         `server_fingerprints` in the provider block. If the stack is really gone, remove it from the state: `tofu state rm`.",
    )
}

/// Warns that another configuration has taken over a stack that is in this state.
pub(crate) fn other_owner(name: &str) -> Diagnostic {
    Diagnostic::warning(format!("Stack {name} belongs to another configuration")).detail(format!(
        "Another configuration has created this stack since the last apply. This configuration can neither change nor \
         destroy the stack. Remove the stack from this state (`tofu state rm`), or import it again with the ID {name}."
    ))
}

/// Warns that a destroy only removed the stack from the state, because another configuration now owns it.
pub(crate) fn foreign_not_destroyed(name: &str) -> Diagnostic {
    Diagnostic::warning(format!(
        "Stack {name} was not destroyed, because it belongs to another configuration"
    ))
    .detail("Another configuration has created this stack since the last apply. The stack is no longer in this state.")
}

/// Warns that a destroy kept the stack's shared volumes, and lists the commands that delete them.
pub(crate) fn volumes_kept(name: &str, project: &str, volumes: &[ObservedVolume]) -> Diagnostic {
    let command = |one: &ObservedVolume| {
        let target = one
            .member
            .as_ref()
            .map(|member| format!(" --target {member}"));
        let target = target.unwrap_or_default();
        format!(
            "\n  incus storage volume delete {} {} --project {project}{target}",
            one.pool, one.name
        )
    };
    Diagnostic::warning(format!("The destroy kept volumes of stack {name}")).detail(format!(
        "A new stack with the same name will reuse these volumes. To delete the data, run:\n{}",
        volumes.iter().map(command).collect::<String>()
    ))
}
