//! Admission: who may write the next revision of an app's entry, and under which number.
//!
//! Before: `reconcile/src/app/publish.rs` has read the fleet store and the workloads. After: it publishes the revision, or
//! changes nothing. No key of a workload names its fleet. So a workload without an entry may belong to another fleet
//! (docs/decisions/ownership.md).

use super::{Entry, Executor, Kind, RevisionName};
use crate::app::observation::{Observation, Workload};

/// Why a write is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// A finished app of this name belongs to another configuration.
    #[error("an app of this name exists already and belongs to another configuration")]
    OtherOwner,
    /// Nothing of this name exists.
    #[error("no app of this name exists any more")]
    Gone,
    /// Nothing of this name is in the fleet store, and yet there are workloads.
    #[error("the fleet store has no entry of it, and these instances carry its keys: {}", workloads.join(", "))]
    Strays {
        /// Each as "name on member".
        workloads: Vec<String>,
    },
    /// A user has protected its workloads against deletion.
    #[error("these instances are protected against deletion: {}", workloads.join(", "))]
    Protected {
        /// The instances.
        workloads: Vec<String>,
    },
    /// Others take its steps.
    #[error("the agents of the fleet take the steps of this app")]
    Agents,
    /// What the next revision would replace is not understood.
    #[error("{profile} of the fleet store cannot be read: {reason}")]
    Unread {
        /// The highest revision.
        profile: RevisionName,
        /// What is wrong with it.
        reason: String,
    },
    /// The caller would look for its workloads in another project.
    #[error("its workloads are in the project {published}, and the provider is set to {ours}")]
    OtherProject {
        /// Where its workloads are.
        published: String,
        /// Where they would be looked for.
        ours: String,
    },
}

/// The number for a create. A create that never finished may be taken over by any later one, so that an apply that
/// was killed is simply repeated; a tombstone is an absence, and numbering goes on.
///
/// # Errors
/// If a finished entry is there.
pub fn admit_create(highest: Option<&Entry>) -> Result<u64, Refusal> {
    match highest {
        None => Ok(1),
        Some(entry) if entry.deleted.is_some() || entry.created.is_none() => Ok(entry.revision + 1),
        Some(_) => Err(Refusal::OtherOwner),
    }
}

/// The number for the first apply after instances were taken over by an import: a create whose owner is known already,
/// so that it goes on with what it has published before it was cut off.
///
/// # Errors
/// If another owner has a finished entry.
pub fn admit_adoption(highest: Option<&Entry>, owner: &str) -> Result<u64, Refusal> {
    match highest {
        Some(entry) if entry.owner == owner => Ok(entry.revision + 1),
        other => admit_create(other),
    }
}

/// The number for a change by `owner`. Their own tombstone is a destroy that was cut off, and is taken back.
///
/// # Errors
/// If the entry is another's, or gone.
pub fn admit_change(highest: Option<&Entry>, owner: &str) -> Result<u64, Refusal> {
    match highest {
        Some(entry) if entry.owner != owner => Err(Refusal::OtherOwner),
        Some(entry) => Ok(entry.revision + 1),
        None => Err(Refusal::Gone),
    }
}

/// What an app without an entry may find: no workload but those that an import has named.
///
/// A create that was cut off has an entry, which is published before the first workload is made, and so has a destroy, until
/// the last one is gone. So these are of a fleet whose store is elsewhere, or the store was lost.
///
/// # Errors
/// If there are others, with each of them.
pub fn check_strays(
    highest: Option<&Entry>,
    workloads: &[Workload],
    adopts: &[String],
) -> Result<(), Refusal> {
    let strays: Vec<String> = workloads
        .iter()
        .filter(|workload| highest.is_none() && !adopts.contains(&workload.name))
        .map(Workload::whereabouts)
        .collect();
    match strays.is_empty() {
        true => Ok(()),
        false => Err(Refusal::Strays { workloads: strays }),
    }
}

/// A destroy deletes every workload, so it does not begin where Incus would refuse that: they would be stopped, and stay.
///
/// # Errors
/// If there are some, with each of them.
pub fn check_protected(observation: &Observation) -> Result<(), Refusal> {
    let workloads = observation.workloads.iter().map(|one| &one.name);
    let protected = workloads.filter(|name| observation.protected.contains(*name));
    let workloads: Vec<String> = protected.cloned().collect();
    match workloads.is_empty() {
        true => Ok(()),
        false => Err(Refusal::Protected { workloads }),
    }
}

/// What the fleet store holds of an app whose next revision is to be written.
#[derive(Debug, Clone, Copy)]
pub struct Standing<'a> {
    /// The app.
    pub app: &'a str,
    /// The highest revision.
    pub highest: Option<&'a Entry>,
    /// Whether there is a work record. The first one is stored before the first workload is made, and the last one goes after
    /// the last workload.
    pub has_record: bool,
}

impl Standing<'_> {
    /// Whether a provider for `project` may write the next revision. This does not check the owner.
    ///
    /// A tombstone of which nothing is left is an absence, whatever else it says.
    ///
    /// # Errors
    /// If what is there is not understood, is left to others, or is in another place.
    pub fn check(&self, project: &str) -> Result<(), Refusal> {
        let Some(entry) = self.highest else {
            return Ok(());
        };
        if entry.deleted.is_some() && !self.has_record {
            return Ok(());
        }
        if let Some(reason) = &entry.unread {
            return Err(Refusal::Unread {
                profile: self.profile(entry),
                reason: reason.clone(),
            });
        }
        if entry.executor == Executor::Agent {
            return Err(Refusal::Agents);
        }
        // A create that was cut off before its first record has made nothing anywhere.
        let has_workloads = self.has_record || entry.created.is_some();
        match &entry.project {
            Some(published) if published != project && has_workloads => {
                Err(Refusal::OtherProject {
                    published: published.clone(),
                    ours: project.to_owned(),
                })
            }
            _ => Ok(()),
        }
    }

    fn profile(&self, entry: &Entry) -> RevisionName {
        RevisionName {
            kind: Kind::App,
            name: self.app.to_owned(),
            revision: entry.revision,
        }
    }
}

#[cfg(test)]
mod tests;
