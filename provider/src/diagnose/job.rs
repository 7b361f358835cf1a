//! The diagnostics of `homelab_job`.

use reconcile::error::Error;
use reconcile::job::JobError;
use tfplugin::{Diagnostic, Diagnostics};

/// `advice` says how to bring the data back after a failed run.
pub(crate) fn error(
    doing: &str,
    name: &str,
    error: &JobError,
    advice: Option<String>,
) -> Diagnostics {
    match error {
        JobError::Refused(issues) | JobError::Cluster(Error::Preflight { issues, .. }) => super::issues(issues),
        JobError::Cluster(error) => failed(doing, name, error).into(),
        JobError::Failed { outcome, output, .. } => {
            let text = format!("Job {name} {outcome}");
            let (summary, rest) = text.split_once(": ").unwrap_or((&text, ""));
            let parts = [
                (!rest.is_empty()).then(|| format!("The reason: {}.", rest.trim_end_matches('.'))),
                (!output.is_empty()).then(|| format!("Its last output:\n{output}")),
                Some(format!("The resources that depend on the job were not changed. {}, and run `tofu apply`, which runs the job again.", outcome.remedy())),
                advice,
            ];
            Diagnostic::error(summary).detail(Vec::from_iter(parts.into_iter().flatten()).join("\n\n")).into()
        }
        JobError::Blocked { obstacle, .. } => Diagnostic::error(format!("Job {name} can't run now"))
            .detail(format!("The reason: {}. `homelabctl status` has the details. Run `tofu apply` again afterwards.", obstacle.reason()))
            .into(),
        JobError::Interrupted(_) => Diagnostic::error(format!("{doing} job {name} was stopped, or took too long"))
            .detail("A run that has started goes on. The next apply waits for it, and starts no second one.")
            .into(),
    }
}

pub(crate) fn failed(doing: &str, name: &str, error: &Error) -> Diagnostic {
    let detail = super::error_detail(error);
    Diagnostic::error(format!("{doing} job {name} failed")).detail(
        match super::hint(doing, name, error) {
            Some(hint) => format!("{detail}\n\n{hint}"),
            None => detail,
        },
    )
}

/// Reports a missing job that may still exist, because the provider's endpoints may lead to different clusters.
pub(crate) fn not_found(name: &str) -> Diagnostic {
    Diagnostic::error(format!("Job {name} was not found, and may be on another cluster")).detail(
        "Set `server_fingerprints` in the provider block, so that the provider uses only the right cluster. If the job is \
         really gone, remove it from the state: `tofu state rm`.",
    )
}

pub(crate) fn foreign_not_destroyed(name: &str) -> Diagnostic {
    Diagnostic::warning(format!(
        "Job {name} was not destroyed, because it belongs to another configuration"
    ))
    .detail("The job stays, but is no longer in this configuration's OpenTofu state.")
}
