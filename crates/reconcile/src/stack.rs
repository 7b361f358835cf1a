//! Applies and destroys a stack: its entry in the fleet project and its shared volumes. `domain_workloads::stack` makes the
//! decisions.
//!
//! ```text
//! apply   ──> admit, choose the member, publish the revision, make the volumes, mark the revision
//! destroy ──> refuse if it has apps, publish a tombstone, delete the volumes if asked to
//! ```
//!
//! Each call may be interrupted at any request. The next call continues from the current state.

mod destroy;
mod moves;

use std::collections::BTreeMap;

use domain_fleet::store::entry::{Applied, Entry, Executor, Kind, RevisionName};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::unit::Unit;
use domain_fleet::{operation, volume_config};
use domain_protection::lost;
use domain_protection::moves::pin::stack_with_member_of_data;
use domain_spec::app::VolumeClass;
use domain_spec::app::secret::SecretMap;
use domain_spec::stack::{self, StackSpec};
use domain_spec::value::issue::Issue;
use domain_workloads::stack::admit;
use domain_workloads::stack::isolation::check_stack;
use domain_workloads::stack::step::{self, Step};
use futures_util::future::{BoxFuture, try_join};
use incus::storage::volume as request;
use serde_json::Value as Json;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::networking::isolation;
use crate::observe::facts;
use crate::protection::lifecycle;
use crate::rollout::reservation::Reservations;
use crate::snapshot::{Snapshot, stacks};
use crate::stack_app::location;
use crate::volume::{self, Location, guard};
use crate::{clock, snapshot, store};

pub use destroy::{Destroy, Destroyed, destroy};

/// A stack holds this lock while it picks and stores its member, so that the next stack sees that choice.
#[derive(Default)]
struct Placing(tokio::sync::Mutex<()>);

/// A stack that is to be applied.
#[derive(Debug, Clone)]
pub struct Wanted {
    pub spec: StackSpec,
    /// The values of `backup_secrets_wo`.
    pub backup_secrets: SecretMap,
    /// The random id of the configuration that owns the stack.
    pub owner: String,
    /// Whether this is a create rather than an update.
    pub is_new: bool,
    pub declaration: Json,
}

impl Wanted {
    /// Returns the owner that the stored stack must have. A create expects none.
    fn expected_owner(&self) -> Option<&str> {
        (!self.is_new).then_some(&self.owner)
    }
}

/// The reason why applying or destroying a stack failed.
#[derive(Debug, thiserror::Error)]
pub enum StackError {
    /// A check failed, and nothing was changed.
    #[error("{}", .0.iter().map(|issue| issue.summary.as_str()).collect::<Vec<_>>().join("; "))]
    Refused(Vec<Issue>),
    /// The user stopped the call, or its time limit has passed.
    #[error("the change of the stack was stopped or timed out")]
    Ended,
    /// A request to Incus failed, or another apply has changed the stack in the meantime.
    #[error(transparent)]
    Cluster(#[from] Error),
}

impl From<Issue> for StackError {
    fn from(issue: Issue) -> Self {
        Self::Refused(vec![issue])
    }
}

/// A revision of a stack that is stored in the fleet project.
#[derive(Debug, Clone)]
pub struct Published {
    /// The stack, with its member and its pools.
    pub spec: StackSpec,
    pub revision: u64,
}

/// An apply that did not finish.
#[derive(Debug)]
pub struct Failed {
    pub error: StackError,
    /// The revision that the apply published before it failed. `None` if the apply changed nothing.
    pub published: Option<Published>,
}

/// Publishes a stack, and creates or updates its volumes.
pub fn apply<'a>(
    context: &'a Context,
    wanted: &'a Wanted,
) -> BoxFuture<'a, Result<Published, Box<Failed>>> {
    Box::pin(async move {
        let Context {
            cluster, deadline, ..
        } = context;
        let mut published = None;
        if let Err(error) = Box::pin(moves::before_apply(context, wanted)).await {
            return Err(Box::new(Failed { error, published }));
        }
        let work = async {
            // Choose members for one stack at a time, so that each choice takes the earlier stacks into account.
            let prepared = async {
                (
                    cluster.shared::<Placing>().0.lock().await,
                    Box::pin(prepare(cluster, wanted)).await,
                )
            };
            let (guard, prepared) = tokio::select! {
                biased;
                () = deadline.expired() => return Err(StackError::Ended),
                prepared = prepared => prepared,
            };
            let (spec, entry, seen) = prepared?;
            let (unit, fleet) = (Unit::Stack(spec.name.clone()), seen.fleet);
            if !lost::volumes(&fleet, &unit, &seen.stored_volumes).is_empty() {
                Box::pin(lifecycle::before_empty_start(context, &unit)).await?;
            }
            if spec.isolated {
                retry_transient(|| Box::pin(isolation::create_bridge(cluster, &spec.name))).await?;
            }
            lifecycle::before_publish(
                context,
                &unit,
                &spec.protection,
                &wanted.backup_secrets,
                &fleet,
            )
            .await?;
            store::publish(cluster, &spec.name, &entry).await?;
            let revision = entry.revision;
            published = Some(Published {
                spec: spec.clone(),
                revision,
            });
            drop(guard);
            lifecycle::after_publish(context, &unit, &spec.protection, &fleet).await;
            if !spec.isolated && fleet.is_isolated(Some(&spec.name)) {
                isolation::delete_bridge(cluster, &spec.name).await;
            }
            let name = revision_name(&spec.name, revision);
            retry_transient(|| sync_volumes(context, &spec, &name)).await?;
            let applied = Applied::new(revision, (&wanted.declaration).into());
            let created = entry.created.unwrap_or_else(clock::now);
            retry_transient(|| store::finish(cluster, &name, Some(&applied), Some(created)))
                .await?;
            Ok(Published { spec, revision })
        };
        let result = deadline.run_step(Box::pin(work)).await;
        let result = result.unwrap_or(Err(StackError::Ended));
        result.map_err(|error| Box::new(Failed { error, published }))
    })
}

/// Reads everything that decides whether the next revision can be published and applied.
async fn prepare(
    cluster: &Cluster,
    wanted: &Wanted,
) -> Result<(StackSpec, Entry<StackSpec>, Snapshot), StackError> {
    let (declared, name) = (&wanted.spec, &wanted.spec.name);
    cluster.server().await?;
    let read = || async {
        let (snapshot, facts) =
            try_join(snapshot::read_basic(cluster), facts::read(cluster)).await?;
        let unit = Unit::Stack(name.clone());
        Ok((snapshot.with_volumes_of(cluster, &unit).await?, facts))
    };
    let (snapshot, facts) = retry_transient(read).await?;
    let highest = snapshot.fleet.stacks.get(name);
    let revision = admit::next_revision(name, highest, wanted.expected_owner(), &cluster.project)?;
    crate::operation::check(
        &snapshot.fleet,
        operation::Kind::Apply,
        &Unit::Stack(name.clone()),
    )?;
    let published = snapshot
        .fleet
        .stack(name)
        .and_then(|entry| entry.spec.as_ref());
    let declared = &published.map_or_else(
        || stack_with_member_of_data(declared.clone(), &snapshot.fleet),
        |published| declared.clone().with_member_of(published),
    );
    let observed = snapshot.stack(name);
    let mut members = snapshot.listing.of_app(name, &RolloutRecord::default());
    facts.forbid_members(&mut members);
    let (mut spec, mut issues) = admit::with_pools(declared, published, &facts);
    issues.extend(facts.missing_project());
    issues.extend(check_stack(&spec, &facts));
    issues.extend(snapshot.shared_volumes.taken(&spec));
    let (unit, stacks) = (Unit::Stack(name.clone()), snapshot.fleet.stacks_by_member());
    let chosen = cluster
        .process_wide::<Reservations>()
        .choose(&unit, stacks, |expected| {
            admit::choose_member(declared, &observed, &snapshot.fleet, &members, expected)
        });
    match chosen {
        Ok(member) => spec.member = member,
        Err(issue) => {
            spec.member = None;
            issues.push(issue);
        }
    }
    issues.extend(admit::check_change(&spec, published, &observed));
    issues.extend(domain_protection::admit::check_stack(
        &spec,
        &snapshot.fleet,
        &facts,
    ));
    issues.extend(
        Box::pin(lifecycle::prepare(
            cluster,
            &unit,
            &mut spec.protection,
            &wanted.backup_secrets,
            (&snapshot, &facts),
        ))
        .await?,
    );
    if !issues.is_empty() {
        return Err(StackError::Refused(issues));
    }
    let own = highest.filter(|_| !wanted.is_new);
    let entry = Entry {
        revision,
        spec: Some(spec.clone()),
        unread: None,
        owner: wanted.owner.clone(),
        created: own.and_then(|entry| entry.created),
        applied: own.and_then(|entry| entry.applied.clone()),
        executor: Executor::Provider,
        project: Some(cluster.project.clone()),
        deleted: None,
        resume_info: None,
    };
    Ok((spec, entry, snapshot))
}

/// Creates and updates the shared volumes. It reads them first, so it is safe to retry after a lost response.
async fn sync_volumes(
    context: &Context,
    spec: &StackSpec,
    revision: &RevisionName,
) -> Result<(), Error> {
    let cluster = &context.cluster;
    let mut needs_recheck = !spec.volumes.is_empty();
    while needs_recheck {
        let steps = step::steps(spec, &stacks::volumes(cluster, &spec.name).await?);
        for step in &steps {
            store::still_highest(cluster, revision).await?;
            execute(context, spec, step).await?;
        }
        // Incus may not set all mode bits when it creates a volume, so read the volumes again after a create.
        needs_recheck = steps.iter().any(|step| matches!(step, Step::Create { .. }));
    }
    Ok(())
}

async fn execute(context: &Context, spec: &StackSpec, step: &Step) -> Result<(), Error> {
    let cluster = &context.cluster;
    let fence = &Fence::new(context);
    match step {
        Step::Create { volume, declared } => {
            let member = spec.member.as_deref();
            let at = Location {
                pool: declared.pool.as_deref().unwrap_or_default(),
                name: &stack::volume_name(&spec.name, volume),
                member: member.filter(|_| declared.class == VolumeClass::Local),
            };
            Box::pin(guard::check_no_copy(cluster, at.name)).await?;
            let mut config =
                volume_config::of_stack(&spec.name, volume, declared, &cluster.project);
            config.extend(volume_config::of_pool(
                at.pool,
                &*Box::pin(facts::known(cluster)).await?,
            ));
            let create = request::create(at.pool, at.name, &config).project(&cluster.project);
            fence.send(at.aim(create)).await
        }
        Step::Resize(seen, bytes) => {
            volume::configure(
                fence,
                location(seen),
                &BTreeMap::from([volume_config::size(*bytes)]),
            )
            .await
        }
        Step::SetOwner(seen, owner, mode) => {
            volume::set_owner(fence, location(seen), *owner, *mode).await
        }
    }
}

fn revision_name(stack: &str, revision: u64) -> RevisionName {
    RevisionName {
        kind: Kind::Stack,
        name: stack.to_owned(),
        revision,
    }
}
