//! Reports the revisions of apps and jobs that this release can't parse, with instructions to recover from a damaged
//! one.

use super::{Entry, Kind, RevisionName, keys};
use crate::report::Finding;
use crate::store::Fleet;
use crate::store::record::Keys;
use crate::store::unreadable::UPGRADE_ADVICE;

/// A numbered profile: its parsed name, its name and its keys.
pub(crate) type Revision<'a> = (RevisionName, &'a str, &'a Keys);

/// Returns a finding if the highest revision is unreadable. `revisions` has all revisions of one entry, highest first.
pub(crate) fn finding(fleet: &Fleet, project: &str, revisions: &[Revision<'_>]) -> Option<Finding> {
    let ((profile, _, highest), lower) = revisions.split_first()?;
    let name = &profile.name;
    let reason = match profile.kind {
        Kind::App => parse_error(fleet.apps.get(name)?.entry.as_ref()?)?,
        Kind::Job => parse_error(fleet.jobs.get(name)?.entry.as_ref()?)?,
        _ => return None,
    };
    let delete = |one: &RevisionName| format!("`incus profile delete {one} --project {project}`");
    // Delete the lowest first. If the tombstone of an earlier app became the highest revision, the agent would destroy
    // this app.
    let all = Vec::from_iter(revisions.iter().rev().map(|(one, ..)| delete(one))).join(", then ");
    let mut steps = match (lower.first(), profile.kind) {
        (Some((.., before)), _) if keys::continues(highest, before) => format!(
            "`homelabctl hold {name}`, {}, `tofu apply` and `homelabctl unhold {name}`, in this order. Without the \
             hold, the agent returns to the declaration before. Approve the apply only if it replaces no workload.",
            delete(profile)
        ),
        (_, Kind::App) => format!("{all}. `tofu plan` then says how to import the workloads."),
        _ => format!("{all}, then `tofu apply`."),
    };
    if profile.kind == Kind::Job {
        steps += " That apply may run the job again.";
    }
    let summary = format!("This release can't read {profile}, so it leaves {name} alone");
    let help = format!(
        "{UPGRADE_ADVICE} that revision is damaged: correct it with \
         `incus profile edit {profile} --project {project}`. If you can't, run {steps}"
    );
    Some(Finding {
        reason: Some(reason),
        ..Finding::new(summary, help)
    })
}

/// Returns the entry's parse error. A tombstone needs no declaration, so its error is ignored.
fn parse_error<D>(entry: &Entry<D>) -> Option<String> {
    entry.unread.clone().filter(|_| entry.deleted.is_none())
}
