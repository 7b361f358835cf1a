//! The life of a cluster member. Every change begins here.
//!
//! ```text
//! apply  ──┬─> member/settle.rs    pass after pass, until the member is as declared or gone
//! resume ──┤     ├─> member/wait.rs     waits between two passes, and tells what for
//! remove ──┘     └─> member/pass.rs     goes as far as it can without waiting
//!                      ├─> member/turns.rs    one change of the cluster's members at a time
//!                      ├─> member/observe.rs  what Incus shows, the machine first
//!                      ├─> domain::member the next step (pure)
//!                      ├─> member/entry.rs    the member's revisions in the fleet project
//!                      └─> member/execute.rs  does the step: one arm each
//! ```
//!
//! Each of them may be cut off at any request. The next call continues from what Incus shows.

mod attempts;
mod entry;
mod execute;
mod join;
mod observe;
pub mod pass;
mod settle;
mod turns;
mod wait;

use core::time::Duration;

use domain::member::decision::Refusal;
use domain::member::document::MemberEntry;
use domain::member::observation::{Cluster as Seen, Observation};
use domain::member::spec::{MemberSpec, OnDestroy, Role};
use domain::member::{drift, removal};
use serde_json::Value as Json;

use crate::app::arrival::SkippedApp;
use crate::context::Context;
use crate::error::Error;

pub use attempts::Attempts;
pub use entry::{Publication, Tombstone};
pub use observe::{ClusterSnapshot, MembersSnapshot, read_cluster, read_members};
pub use turns::Changes;

/// What a change of a member works with.
pub struct Call<'a> {
    pub context: Context,
    /// All changes of members that run in this process.
    pub changes: &'a Changes,
    /// Is called with what the change waits for, whenever that changes.
    pub on_wait: &'a (dyn Fn(&WaitReason<'_>) + Sync),
}

/// What a change of a member waits for.
#[derive(Debug, Clone, Copy)]
pub struct WaitReason<'a> {
    /// The member.
    pub member: &'a str,
    /// In a word, such as `waiting-for-host`.
    pub state: &'a str,
    /// In a sentence without a full stop.
    pub why: &'a str,
}

/// A declaration that is to be applied, and what the fleet project has to know of it.
#[derive(Debug, Clone)]
pub struct ApplyRequest {
    /// The declaration.
    pub spec: MemberSpec,
    /// The random id of the configuration that owns the member.
    pub owner: String,
    /// Whether `owner` has never owned the member so far.
    pub is_new: bool,
    /// Whether the configuration creates the member, rather than changing one of its own.
    pub creates: bool,
    /// Every attribute as the user spelled it. It is stored when the member is as declared.
    pub declaration: Json,
}

/// A machine that is a member.
#[derive(Debug)]
pub struct Settled {
    /// What it still lacks, in the user's words.
    pub missing: Vec<String>,
    /// The cluster, as it was seen last.
    pub view: ClusterSnapshot,
    /// The per-node apps that a new member did not get; an error if nothing is known of them.
    pub left: Result<Vec<SkippedApp>, Error>,
}

/// Why a change of a member did not reach its end. The message says what kept it from that.
#[derive(Debug, thiserror::Error)]
pub enum MemberError {
    /// Something failed.
    #[error(transparent)]
    Failed(#[from] Error),
    /// A person has to act before the machine can join or be as declared.
    #[error("{0}")]
    Refused(Refusal),
    /// The member is not removed, because that would lose something.
    #[error("{0}")]
    Stays(removal::Refusal),
    /// No endpoint leads to a server that is in a cluster.
    #[error("{}", removal::Waiting::Cluster)]
    NoCluster,
    /// The time limit of the call is over.
    #[error("{awaited}")]
    TimedOut {
        /// The limit.
        limit: Duration,
        /// What it was waiting for.
        awaited: String,
    },
    /// The call was cancelled.
    #[error("{awaited}")]
    Stopped {
        /// What it was waiting for.
        awaited: String,
    },
}

impl MemberError {
    /// Whether the member turned out to belong to another configuration.
    fn is_foreign(&self) -> bool {
        use Error::{OtherOwner, Overtaken};
        matches!(
            self,
            MemberError::Failed(OtherOwner { .. } | Overtaken { .. })
        )
    }
}

/// Makes a machine a member, or a member as declared, and publishes the declaration in the fleet project.
///
/// # Guarantees
/// A create succeeds as soon as the cluster lists the member; what is left to do is in `missing`, for the next apply. A new
/// member that is complete gets the apps that run on every member.
///
/// # Errors
/// [`MemberError`]. The next apply continues from what is there.
pub async fn apply(call: &Call<'_>, wanted: ApplyRequest) -> Result<Settled, MemberError> {
    let ApplyRequest {
        spec,
        owner,
        is_new,
        creates,
        declaration,
    } = wanted;
    let mut publication = Publication::new(&spec, owner, is_new);
    if !creates {
        let settled = settle::settle(call, &spec, &mut publication).await?;
        if settled.missing.is_empty() {
            publication
                .finish(&call.context.cluster, Some(declaration))
                .await?;
        }
        return Ok(settled);
    }
    let founds = spec.role == Role::Bootstrap;
    if founds {
        call.changes.bootstrap_began();
    }
    let created = settle::create(call, &spec, &mut publication, declaration).await;
    if founds && created.is_err() {
        call.changes.bootstrap_failed();
    }
    let mut settled = created?;
    // Its workloads may need what it lacks. Once that is repaired, the plans of the apps show them.
    if settled.missing.is_empty() && publication.is_awaited() {
        let arrivals = &call.changes.arrivals;
        settled.left = arrivals.roll_out(&call.context).await;
    }
    Ok(settled)
}

/// Continues the highest revision of a member that another process has published, from what the fleet project holds: makes the
/// machine a member as declared, or ends its removal. `None`: it is no member any more.
///
/// # Guarantees
/// Nothing is published, and the marks are left to the next apply. A removal loses and moves nothing: what `on_destroy` allows
/// is known to the state of OpenTofu only.
///
/// # Errors
/// [`Error::Overtaken`] as soon as there is a newer revision; otherwise as for [`apply`] and [`remove`].
pub async fn resume(
    call: &Call<'_>,
    name: &str,
    entry: &MemberEntry,
) -> Result<Option<Settled>, MemberError> {
    let spec = entry.spec.as_ref().and_then(|document| document.spec(name));
    let Some(spec) = spec else {
        let why = entry.unread.as_deref().unwrap_or("it has no declaration");
        return Err(MemberError::Failed(Error::Unreadable {
            profile: format!("member.{name}.r{}", entry.revision),
            cause: serde::de::Error::custom(why),
        }));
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

/// Removes a member that `owner` has. `applied` is what was applied of `on_destroy`, which says what may be lost.
///
/// Returns what the user has to know afterwards. `None`: the member belongs to another configuration by now, and nothing was
/// touched.
///
/// # Errors
/// [`MemberError`]. The member stays, or the next removal continues from what is there.
pub async fn remove(
    call: &Call<'_>,
    spec: &MemberSpec,
    owner: Option<String>,
    applied: OnDestroy,
) -> Result<Option<Vec<removal::Warning>>, MemberError> {
    settle::leave(call, spec, Tombstone::new(spec, owner), applied).await
}

/// What a member lacks, as the last look shows it; for Reads, which repair nothing.
pub fn missing(spec: &MemberSpec, seen: &Seen) -> Vec<String> {
    let observation = Observation {
        cluster: Some(seen.clone()),
        candidate: observe::unobserved(),
    };
    drift::missing(spec, &observation)
}
