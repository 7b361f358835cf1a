//! Writes a stack's host names into the hosts files of its workloads. `domain_workloads::stack::hosts` computes the content.
//!
//! Several processes may write the same hosts file at once. After writing, each process recomputes the names and
//! checks the files again, so the last writer leaves the right names.

use std::collections::BTreeMap;

use domain_fleet::observation::Status;
use domain_spec::stack;
use domain_workloads::stack::hosts::{self, Edit, Names};
use incus::file::{self, Content, File, Owner};

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::context::{Context, clock};
use crate::error::{Error, RolloutError};
use crate::observe::snapshot;
use crate::service::bridge;
use crate::store;

/// The maximum number of attempts to update the hosts files, in case another program keeps changing them.
const MAX_ROUNDS: usize = 5;

/// The largest hosts file that we edit.
const MAX_SIZE: usize = 1 << 20;

/// Writes the host names of a workload's stack into the workload's hosts file.
pub(super) async fn write(
    fence: &Fence<'_>,
    name: &str,
    config: &BTreeMap<String, String>,
) -> Result<(), Error> {
    if let Some((stack, path)) = stack_and_path(config) {
        let names = hosts::names(&*store::read_fleet(fence.cluster()).await?, stack);
        update(fence, name, path, &names).await?;
    }
    Ok(())
}

/// Updates the hosts files of a stack's running workloads, and the DNS records of an isolated stack. An agent skips
/// apps on hold, and stops if it is no longer the acting agent.
///
/// # Errors
/// The first error. The other workloads are still updated.
#[tracing::instrument(name = "stack", level = "error", skip_all, fields(name = %stack))]
pub(crate) async fn sync(context: &Context, stack: &str) -> Result<(), Error> {
    let (cluster, lead) = (&context.cluster, context.agent().map(|agent| agent.lead));
    let lock = cluster.reads.stacks.of(stack);
    let _guard = lock.lock().await;
    let fence = &Fence::new(context);
    let mut written = None;
    for _ in 0..MAX_ROUNDS {
        let snapshot = snapshot::read_basic(cluster).await?;
        if lead.is_some_and(|lead| lead != snapshot.fleet.lead_revision) {
            return Ok(());
        }
        let names = hosts::names(&snapshot.fleet, stack);
        let apps = snapshot.fleet.apps_of(stack).filter(|(app, record)| {
            !record.is_destroyed()
                && (lead.is_none() || snapshot.fleet.hold(app, clock::now()).is_none())
        });
        let workloads = apps.flat_map(|(app, _)| snapshot.app(app).workloads);
        let running: Vec<String> = workloads
            .filter(|one| one.status == Status::Running)
            .map(|one| one.name)
            .collect();
        let mut failure = None;
        // Incus changes no network while a member is offline. The agent adds the records later.
        if snapshot.fleet.may_change_dns(stack, lead.is_some())
            && !bridge::is_blocked(&snapshot.listing)
        {
            failure = Box::pin(super::isolation::sync_dns(cluster, stack, &names))
                .await
                .err();
        }
        written = None;
        for seen in snapshot
            .listing
            .instances
            .iter()
            .filter(|seen| running.contains(&seen.name))
        {
            let keys = seen.config.as_ref().and_then(stack_and_path);
            let Some((_, path)) = keys.filter(|(of, _)| *of == stack) else {
                continue;
            };
            match update(fence, &seen.name, path, &names).await {
                Ok(false) => {}
                Ok(true) => written = Some(seen.name.clone()),
                // The workload was deleted meanwhile.
                Err(Error::Incus(error)) if error.is_not_found() => {}
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        if failure.is_some() || written.is_none() {
            return failure.map_or(Ok(()), Err);
        }
    }
    Err(Error::Rollout(RolloutError::HostsFile {
        workload: written.unwrap_or_default(),
        reason: "a program keeps overwriting it",
    }))
}

fn stack_and_path(config: &BTreeMap<String, String>) -> Option<(&str, &str)> {
    Some((config.get(stack::KEY)?, config.get(hosts::KEY)?))
}

/// Updates one hosts file. Returns whether it had to write.
pub(crate) async fn update(
    fence: &Fence<'_>,
    name: &str,
    path: &str,
    names: &Names,
) -> Result<bool, Error> {
    let Cluster {
        client, project, ..
    } = fence.cluster();
    let of_root = |content, mode| File {
        content,
        owner: Owner {
            mode: Some(mode),
            ..Owner::default()
        },
    };
    let content = match client
        .send(file::get(project, name, path).with_size_limit(MAX_SIZE))
        .await
    {
        Ok(File {
            content: Content::Regular(bytes),
            ..
        }) if bytes.len() < MAX_SIZE => String::from_utf8_lossy(&bytes).into_owned(),
        Ok(_) => {
            return Err(Error::Rollout(RolloutError::HostsFile {
                workload: name.to_owned(),
                reason: "the hosts file must be a regular file and smaller than 1 MiB",
            }));
        }
        Err(error) if error.is_not_found() => {
            let folder = of_root(Content::Folder(Vec::new()), 0o755);
            fence
                .send(file::put(project, name, "/etc", &folder))
                .await?;
            String::new()
        }
        Err(error) => return Err(error.into()),
    };
    // An OCI container mounts the hosts file, so its inode must not change. `append` and `put` both keep the inode.
    let request = match hosts::edit(&content, name, names) {
        None => return Ok(false),
        Some(Edit::Append(text)) => file::append(project, name, path, text.into()),
        Some(Edit::Replace(text)) => file::put(
            project,
            name,
            path,
            &of_root(Content::Regular(text.into()), 0o644),
        ),
    };
    fence.send(request).await?;
    Ok(true)
}
