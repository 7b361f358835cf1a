//! Decides whether a provider may write the next revision of an app's entry, and returns the revision number.
//! Refuses the write if the app has workloads but no entry, because those workloads may belong to another fleet.

use super::{Entry, Executor, Kind, RevisionName};
use crate::observation::{Observation, Workload};

/// A reason to refuse the next revision.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Another configuration has finished creating an app with this name.
    #[error("an app of this name exists already and belongs to another resource")]
    OtherOwner,
    /// The app has no entry.
    #[error("no app of this name exists any more")]
    Gone,
    /// The app has no entry, but the config keys of some instances mark them as workloads of the app.
    #[error("the fleet project has no entry for this app, but these instances carry its keys: {}", workloads.join(", "))]
    StrayWorkloads {
        /// Each instance as "name on member".
        workloads: Vec<String>,
    },
    /// A user has protected workloads of the app against deletion.
    #[error("these instances are protected against deletion: {}", workloads.join(", "))]
    Protected { workloads: Vec<String> },
    /// The app's entry says that the agent, not the provider, runs its rollouts.
    #[error("the agents of the fleet manage the rollouts of this app")]
    ExecutedByAgent,
    /// A move has locked the app.
    #[error("the app is being moved to another member")]
    Moving,
    /// The current revision can't be parsed, so it must not be replaced.
    #[error("the profile {profile} of the fleet project cannot be read: {reason}")]
    Unreadable {
        /// The name of the profile that can't be parsed, such as `app.web.r7`.
        profile: RevisionName,
        reason: String,
    },
    /// The app's workloads are in one Incus project, but the provider is configured for a different project.
    #[error("its workloads are in the project {published}, and the provider is set to {ours}")]
    OtherProject {
        /// The project in the entry.
        published: String,
        /// The provider's project.
        ours: String,
    },
}

/// Returns the revision number with which to create an app. Fails if the app already exists.
///
/// An app whose creation never finished doesn't count as existing, so a killed apply can be repeated. Neither does a
/// destroyed app. In both cases, the numbering continues after `highest`.
pub fn admit_create(highest: Option<&Entry>) -> Result<u64, Refusal> {
    match highest {
        None => Ok(1),
        Some(entry) if entry.deleted.is_some() || entry.created.is_none() => Ok(entry.revision + 1),
        Some(_) => Err(Refusal::OtherOwner),
    }
}

/// Returns the revision number for the first apply after an import of existing instances.
///
/// Unlike [`admit_create`], this accepts a finished entry of the same `owner`, so that an interrupted apply can resume.
pub fn admit_adoption(highest: Option<&Entry>, owner: &str) -> Result<u64, Refusal> {
    match highest {
        Some(entry) if entry.owner == owner => Ok(entry.revision + 1),
        other => admit_create(other),
    }
}

/// Returns the revision number for an update. Fails if the entry is missing or has another owner.
///
/// A tombstone of the same `owner` is accepted: a destroy was interrupted, and the update brings the app back.
pub fn admit_change(highest: Option<&Entry>, owner: &str) -> Result<u64, Refusal> {
    match highest {
        Some(entry) if entry.owner != owner => Err(Refusal::OtherOwner),
        Some(entry) => Ok(entry.revision + 1),
        None => Err(Refusal::Gone),
    }
}

/// Fails if an app has workloads but no entry. Instances in `adopts` are exempt, because the user is importing them.
///
/// An app's entry exists for as long as any of its workloads does. So workloads without an entry belong to another
/// fleet project, or their fleet project was lost.
pub fn check_strays(
    highest: Option<&Entry>,
    workloads: &[Workload],
    adopts: &[String],
) -> Result<(), Refusal> {
    let strays: Vec<String> = workloads
        .iter()
        .filter(|workload| highest.is_none() && !adopts.contains(&workload.name))
        .map(Workload::name_and_member)
        .collect();
    if strays.is_empty() {
        Ok(())
    } else {
        Err(Refusal::StrayWorkloads { workloads: strays })
    }
}

/// Refuses to destroy an app with a delete-protected workload. The destroy would stop that workload and then fail.
pub fn check_protected(observation: &Observation) -> Result<(), Refusal> {
    let workloads = observation.workloads.iter().map(|one| &one.name);
    let protected = workloads.filter(|name| observation.protected.contains(*name));
    let workloads: Vec<String> = protected.cloned().collect();
    if workloads.is_empty() {
        Ok(())
    } else {
        Err(Refusal::Protected { workloads })
    }
}

/// The stored state of an app that decides whether its next revision may be written.
#[derive(Debug, Clone, Copy)]
pub struct AdmissionState<'a> {
    pub app: &'a str,
    /// The highest revision.
    pub highest: Option<&'a Entry>,
    /// Whether the app has a rollout record. An app without one normally has no workloads.
    pub has_record: bool,
}

impl AdmissionState<'_> {
    /// Checks that a provider for `project` may write the next revision. Doesn't check the owner.
    ///
    /// The tombstone of a finished destroy always passes.
    ///
    /// # Errors
    /// If the entry can't be parsed, has the agent as its executor, or belongs to another project.
    pub fn check(&self, project: &str) -> Result<(), Refusal> {
        let Some(entry) = self.highest else {
            return Ok(());
        };
        if entry.deleted.is_some() && !self.has_record {
            return Ok(());
        }
        if let Some(reason) = &entry.unread {
            return Err(Refusal::Unreadable {
                profile: self.profile(entry),
                reason: reason.clone(),
            });
        }
        match entry.executor {
            Executor::Provider => {}
            Executor::Agent => return Err(Refusal::ExecutedByAgent),
            Executor::Move => return Err(Refusal::Moving),
        }
        // An app has no workloads if its creation was interrupted before the first rollout record was written.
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
