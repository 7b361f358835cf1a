//! Creates, updates and removes cluster members.
//!
//! Each pass observes Incus, lets `domain_machines::member` choose a step, and executes it. A call may be interrupted at any
//! request, and the next call continues from the state in Incus.

mod attempts;
mod copies;
mod entry;
pub mod evacuation;
mod execute;
mod join;
mod observe;
mod os;
pub mod pass;
pub(crate) mod pending;
mod queue;
pub mod raft;
mod search;
mod settle;
mod wait;

use core::time::Duration;

use domain_fleet::member::{MemberSpec, OnDestroy, Role};
use domain_fleet::store::entry::ResumeInfo;
use domain_fleet::store::history::{EventKind, of_member};
use domain_fleet::store::join::JoinRecord;
use domain_fleet::store::member::MemberEntry;
use domain_machines::member::decision::Refusal;
use domain_machines::member::observation::{Cluster as ObservedCluster, Observation};
use domain_machines::member::{drift, removal};
use futures_util::future::BoxFuture;
use serde_json::Value as Json;

use crate::app::arrival::SkippedApp;
use crate::context::Context;
use crate::error::{Error, StepError, StoreError};
use crate::networking::private_network;
use crate::store;

pub use attempts::Attempts;
pub use entry::{Publication, Tombstone};
pub use observe::{ClusterSnapshot, MembersSnapshot, read_cluster, read_members};
pub use queue::Changes;

/// The inputs that every member operation needs.
pub struct Call<'a> {
    pub context: Context,
    /// All changes of members that run in this process.
    pub changes: &'a Changes,
    /// A callback that is told why the operation is waiting, each time the reason changes.
    pub on_wait: &'a (dyn Fn(&WaitReason<'_>) + Sync),
}

/// The reason why a member operation is waiting.
#[derive(Debug, Clone, Copy)]
pub struct WaitReason<'a> {
    pub member: &'a str,
    /// A keyword, such as `waiting-for-host`.
    pub state: &'a str,
    /// The reason for the user, as a sentence without a full stop.
    pub why: &'a str,
}

/// A member declaration to apply, with its ownership data for the fleet project.
#[derive(Debug, Clone)]
pub struct ApplyRequest {
    pub spec: MemberSpec,
    /// The random id of the configuration that owns the member.
    pub owner: String,
    /// Whether the configuration with the id `owner` is claiming this member for the first time.
    pub is_new: bool,
    /// Whether this is a create rather than an update.
    pub creates: bool,
    /// Every attribute as the user wrote it. A successful apply stores this for a later import.
    pub declaration: Json,
    /// If `false`, the apply leaves a machine that is not ready to the agent.
    pub waits: bool,
    /// The agent's record, if the agent has found the machine at a different address than the declared one.
    pub found: Option<JoinRecord>,
}

/// The result of an apply. `view` lists the member, unless the apply has left the join to the agent.
#[derive(Debug)]
pub struct Settled {
    /// User-facing descriptions of the declared settings that the member still lacks.
    pub missing: Vec<String>,
    /// The error that has ended a create after the machine had joined.
    pub cause: Option<String>,
    /// The last snapshot of the cluster.
    pub view: ClusterSnapshot,
    /// The per-node apps that were not rolled out to a new member. `Err` if the apps could not be read.
    pub left: Result<Vec<SkippedApp>, Error>,
}

/// The reason why a member operation did not finish.
#[derive(Debug, thiserror::Error)]
pub enum MemberError {
    #[error(transparent)]
    Failed(#[from] Error),
    /// The machine can't join or match its declaration until a user acts.
    #[error("{0}")]
    Refused(Refusal),
    /// The removal was refused, for example because it would lose data.
    #[error("{0}")]
    Stays(removal::Refusal),
    /// None of the endpoints is a clustered server.
    #[error("{}", removal::Waiting::Cluster)]
    NoCluster,
    /// The time limit of the call is over.
    #[error("{awaited}")]
    TimedOut { limit: Duration, awaited: String },
    /// The call was cancelled.
    #[error("{awaited}")]
    Stopped { awaited: String },
}

impl MemberError {
    /// Whether the member turned out to belong to another configuration.
    fn is_foreign(&self) -> bool {
        matches!(
            self,
            MemberError::Failed(
                Error::Member(StepError::OtherOwner { .. })
                    | Error::Store(StoreError::Overtaken { .. })
            )
        )
    }
}

/// Joins a machine to the cluster or updates a member, and publishes the declaration in the fleet project.
///
/// # Guarantees
/// A create succeeds as soon as the cluster lists the member. `missing` names the settings that are left for the next
/// apply. If none is missing, the per-node apps are rolled out to the new member.
///
/// After an error the next apply continues from the current state.
pub fn apply<'a>(
    call: &'a Call<'a>,
    wanted: ApplyRequest,
) -> BoxFuture<'a, Result<Settled, MemberError>> {
    Box::pin(async move {
        let ApplyRequest {
            spec,
            owner,
            is_new,
            creates,
            declaration,
            waits,
            found,
        } = wanted;
        let mut publication = Publication::new(&spec, owner, is_new);
        let spec = spec.found_at(found.as_ref());
        if !waits {
            let info = ResumeInfo {
                declaration: (&declaration).into(),
                server_fingerprint: spec.server_fingerprint.clone(),
                ..ResumeInfo::default()
            };
            if let Some(view) = Box::pin(settle::hand_over_unless_ready(
                call,
                &spec,
                &mut publication,
                info,
            ))
            .await?
            {
                return Ok(Settled {
                    missing: Vec::new(),
                    view,
                    cause: None,
                    left: Ok(Vec::new()),
                });
            }
        }
        if !creates {
            let settled = settle::settle(call, &spec, &mut publication).await?;
            if settled.missing.is_empty() {
                publication
                    .finish(&call.context.cluster, Some(declaration))
                    .await?;
            }
            return Ok(settled);
        }
        let is_bootstrap = spec.role == Role::Bootstrap;
        if is_bootstrap {
            call.changes.bootstrap_began();
        }
        let created = settle::create(call, &spec, &mut publication, declaration).await;
        if is_bootstrap && created.is_err() {
            call.changes.bootstrap_failed();
        }
        let mut settled = created?;
        if publication.has_seen_unlisted() {
            let event = call.context.author().event(
                EventKind::Join,
                of_member(&spec.name),
                format!("has joined at {}", spec.address),
            );
            store::history::add(&call.context.cluster.for_members(), event).await;
        }
        let member = settled.view.seen.member(&spec.name);
        if member.is_some_and(|one| one.server.as_ref().is_some_and(|server| server.incusos)) {
            let cluster = &call.context.cluster.for_members();
            if let Err(error) =
                Box::pin(crate::trust::fallback::trust_client(cluster, &spec.name)).await
            {
                tracing::warn!("the fallback listener trusts nobody: {}", error.describe());
            }
        }
        private_network::follow_members(&call.context).await;
        // Skip per-node apps while the member lacks declared settings, which the apps may need. Later plans of the apps
        // show the missing workloads.
        if settled.missing.is_empty() && publication.has_per_node_apps() {
            let arrivals = &call.changes.arrivals;
            settled.left = arrivals.roll_out(&call.context).await;
        }
        Ok(settled)
    })
}

/// Finishes a member's join, update or removal that another process has started. Returns `None` after a removal.
///
/// Publishes no declaration. The next apply marks the revision as applied. A removal uses the default `on_destroy`,
/// which deletes and moves nothing. The user's own `on_destroy` is unknown here: only the OpenTofu state holds it.
///
/// # Errors
/// `StoreError::Overtaken` as soon as a newer revision exists.
pub async fn resume(
    call: &Call<'_>,
    name: &str,
    entry: &MemberEntry,
) -> Result<Option<Settled>, MemberError> {
    let spec = entry.spec.as_ref().and_then(|document| document.spec(name));
    let Some(spec) = spec else {
        let why = entry.unread.as_deref().unwrap_or("it has no declaration");
        return Err(MemberError::Failed(Error::Store(StoreError::Unreadable {
            profile: format!("member.{name}.r{}", entry.revision),
            cause: serde::de::Error::custom(why),
        })));
    };
    if entry.deleted.is_some() {
        let owner = Some(entry.owner.clone());
        remove(call, &spec, owner, OnDestroy::default()).await?;
        return Ok(None);
    }
    let mut publication = Publication::published(&spec, entry);
    let settled = settle::settle(call, &spec, &mut publication).await?;
    Ok(Some(settled))
}

/// Removes a member that belongs to `owner`. `applied` is the last applied `on_destroy`, which says what may be
/// deleted.
///
/// Returns warnings for the user, or `None` without any change if another configuration owns the member now.
pub fn remove<'a>(
    call: &'a Call<'a>,
    spec: &'a MemberSpec,
    owner: Option<String>,
    applied: OnDestroy,
) -> BoxFuture<'a, Result<Option<Vec<removal::Warning>>, MemberError>> {
    Box::pin(async move {
        let warnings = settle::leave(call, spec, Tombstone::new(spec, owner), applied).await?;
        private_network::follow_members(&call.context).await;
        Ok(warnings)
    })
}

/// Lists the declared settings that the member lacks in `seen`. A refresh uses this to show drift.
pub fn missing(spec: &MemberSpec, seen: &ObservedCluster) -> Vec<String> {
    let observation = Observation {
        cluster: Some(seen.clone()),
        candidate: observe::unobserved(),
    };
    drift::missing(spec, &observation)
}
