//! What to tell of stacks. Their refusals are issues, which `domain::stack` words.

use domain::stack::observed::ObservedVolume;
use reconcile::error::Error;
use reconcile::stack::StackError;
use tfplugin::{Diagnostic, Diagnostics};

/// Why a change of a stack has failed.
pub(crate) fn error(doing: &str, name: &str, error: &StackError) -> Diagnostics {
    match error {
        StackError::Refused(issues) => super::issues(issues),
        StackError::Cluster(error) => failed(doing, name, error).into(),
        StackError::Ended => Diagnostic::error(format!("{doing} stack {name} was stopped or took too long"))
            .detail("Apply again to continue from there. To allow more time, raise the limit in `timeouts`.")
            .into(),
    }
}

/// A request for a stack has failed.
pub(crate) fn failed(doing: &str, name: &str, error: &Error) -> Diagnostic {
    let detail = match error {
        Error::Overtaken { .. } => format!(
            "{}\n\nTwo applies changed this stack at the same time, and the other one counts. If they use two states, keep the stack \
             in only one of them.",
            super::seen(error)
        ),
        _ => super::cluster(error).detail,
    };
    Diagnostic::error(format!("{doing} stack {name} failed")).detail(detail)
}

/// A stack was not found, and the endpoints may belong to several clusters.
pub(crate) fn nowhere(name: &str) -> Diagnostic {
    Diagnostic::error(format!("Stack {name} was not found, and may be on another cluster")).detail(
        "The first endpoint that answered doesn't have the stack, and the state doesn't say which cluster it is on. Set \
         `server_fingerprints` in the provider block. If the stack is really gone, remove it from the state: `tofu state rm`.",
    )
}

/// The stack of a state is not that state's any more.
pub(crate) fn other_owner(name: &str) -> Diagnostic {
    Diagnostic::warning(format!("Stack {name} belongs to another configuration")).detail(format!(
        "Another configuration has created it since. This one can neither change nor destroy it: remove it from this state \
         (`tofu state rm`), or import it again as {name}."
    ))
}

/// A destroy has left another configuration's stack alone.
pub(crate) fn forgotten(name: &str) -> Diagnostic {
    Diagnostic::warning(format!(
        "Stack {name} was not destroyed, because it belongs to another configuration"
    ))
    .detail("Another configuration has created it since. It is no longer in this state.")
}

/// A destroy has kept shared volumes.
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
        "A new stack with the same name uses them again. To delete the data, run:\n{}",
        volumes.iter().map(command).collect::<String>()
    ))
}
