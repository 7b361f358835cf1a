//! Checks and prepares an app that belongs to a stack: at preflight, before a rollout, and before a workload starts.

mod first_content;
mod subpath;

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::networking::isolation;
use crate::snapshot::stacks;
use crate::volume::{self, Location};
use crate::{hosts, store};
use domain_fleet::facts::Facts;
use domain_fleet::observation::Observation;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::noun::Noun;
use domain_spec::app::{AppSpec, Extension};
use domain_spec::stack::StackSpec;
use domain_spec::value::issue::{Issue, Step};
use domain_workloads::render::RenderContext;
use domain_workloads::rollout::has_every_workload;
use domain_workloads::stack::apps::{self, StackApp};
use domain_workloads::stack::observed::ObservedStack;
use domain_workloads::stack::observed::ObservedVolume;
use domain_workloads::stack::step;
use incus::instance;
use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

/// Returns the spec with its placement set to the stack's member, and the stack's preflight issues for the app.
pub(crate) async fn check(
    cluster: &Cluster,
    spec: &AppSpec,
    noun: Noun,
    facts: &Facts,
    observation: &Observation,
) -> Result<(AppSpec, Vec<Issue>), Error> {
    let Some(name) = &spec.stack else {
        return Ok((spec.clone(), Vec::new()));
    };
    let fleet = store::read_fleet(cluster).await?;
    let stack = match apps::find(&fleet, name, &cluster.project) {
        Ok(stack) => stack,
        Err(issue) => return Ok((spec.clone(), vec![issue])),
    };
    let mut observed = ObservedStack::default();
    if !spec.stack_volumes.is_empty() {
        observed = stacks::volumes(cluster, name).await?;
    }
    let issues = apps::preflight(spec, noun, stack, &fleet, facts, (&observed, observation));
    Ok((spec.placed_in(stack), issues))
}

/// Whether an issue is about `placement`, which the stack sets for its apps. [`check`] reports such problems on the
/// attribute `stack` instead.
pub(crate) fn is_about_placement(spec: &AppSpec, issue: &Issue) -> bool {
    spec.stack.is_some() && issue.path.first() == Some(&Step::Attribute("placement"))
}

/// Reads the stack that an app belongs to, before the app's rollout. `None` if the app is in no stack. Creates the
/// bridge of an isolated stack again if a user has deleted it.
///
/// # Errors
/// If the app needs a new workload, but the stack or one of the stack's volumes is gone.
pub(crate) async fn of_rollout(
    cluster: &Cluster,
    spec: &AppSpec,
    rollout_record: &RolloutRecord,
) -> Result<Option<StackSpec>, Error> {
    let Some(part) = StackApp::of(spec) else {
        return Ok(None);
    };
    let fleet = store::read_fleet(cluster).await?;
    let found = apps::find(&fleet, &part.stack, &cluster.project);
    let issues = match &found {
        Ok(stack) => part.check(Some(stack), &[]),
        Err(issue) => vec![issue.clone()],
    };
    if !issues.is_empty() {
        let listing = crate::observe::list(cluster).await?;
        if !has_every_workload(spec, &listing.of_app(&spec.name, rollout_record)) {
            Error::unless_empty(&spec.name, issues)?;
        }
    }
    if spec.is_isolated {
        Box::pin(isolation::create_bridge(cluster, &part.stack)).await?;
    }
    Ok(found.ok().cloned())
}

/// Prepares a stopped workload for its start: writes the names of other apps into its hosts file, and gives its shared
/// volumes their first owner and content.
///
/// If the start may add files to a volume, returns the stack's lock. Hold it until the workload runs, so that no other
/// app starts with only some of the files, or sets an owner that the copy then replaces.
pub(crate) async fn before_start(
    fence: &Fence<'_>,
    spec: &AppSpec,
    render: &RenderContext,
    name: &str,
) -> Result<Option<OwnedMutexGuard<Option<Instant>>>, Error> {
    if render.stack.is_none() && spec.networking.private_networks.is_empty() {
        return Ok(None);
    }
    let cluster = fence.cluster();
    let instance = cluster
        .client
        .send(instance::get(&cluster.project, name))
        .await?;
    hosts::write(fence, name, &instance.config.clone().unwrap_or_default()).await?;
    let Some(stack) = &render.stack else {
        return Ok(None);
    };
    let user =
        volume::process_user(&instance).filter(|_| render.target.has(Extension::VOLUME_SFTP));
    let can_fill = spec.image.is_oci() && render.target.has(Extension::INITIAL_COPY);
    let has_subpath = spec
        .stack_volumes
        .values()
        .any(|mount| mount.subpath.is_some());
    if spec.stack_volumes.is_empty() || (user.is_none() && !can_fill && !has_subpath) {
        return Ok(None);
    }
    let guard = cluster
        .shared::<hosts::HostsLocks>()
        .stacks
        .of(&stack.name)
        .lock_owned()
        .await;
    let mut observed = stacks::volumes(cluster, &stack.name).await?;
    let unowned = step::unowned(spec, stack, &observed);
    if let Some(owner) = user
        && !unowned.is_empty()
    {
        for shared in unowned {
            subpath::set_first_owner(fence, &stack.name, shared, owner).await?;
            volume::set_owner(fence, location(shared), user, None).await?;
        }
        observed = stacks::volumes(cluster, &stack.name).await?;
    }
    let mut fills = subpath::prepare(fence, &instance, stack, &observed).await?;
    for (device, mount) in &spec.stack_volumes {
        if let Some(shared) = observed.volume(stack, &mount.volume)
            && shared.is_new
            && can_fill
        {
            fills |= first_content::prepare(fence, &instance, device, shared).await?;
        }
    }
    Ok(fills.then_some(guard))
}

pub(crate) fn location(volume: &ObservedVolume) -> Location<'_> {
    Location {
        pool: &volume.pool,
        name: &volume.name,
        member: volume.member.as_deref(),
    }
}
