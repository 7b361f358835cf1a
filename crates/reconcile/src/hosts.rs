//! Writes the host names of the apps in a stack or private network into the workloads' hosts files.
//! `domain_workloads::networking` computes the content.
//!
//! Several processes may write the same hosts file at once. After writing, each process recomputes the names and checks
//! the files again, so the last writer leaves the right names.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::Status;
use domain_spec::app::key;
use domain_workloads::networking::hosts_file::{self, Edit};
use domain_workloads::networking::names::{self, Zone, Zones, visible_networks};
use domain_workloads::stack::hosts;
use futures_util::stream::{self, StreamExt as _};
use incus::file::{self, Content, File, Owner};
use tokio::time::{Instant, sleep};

use crate::clock;
use crate::cluster::Cluster;
use crate::cluster::locks::Locks;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::{Error, RolloutError};
use crate::networking::isolation;
use crate::service::bridge;
use crate::snapshot::{Snapshot, read_basic};
use crate::store::{self, Fleet};

/// The maximum number of attempts to update the hosts files, in case another program keeps changing them.
const MAX_ROUNDS: usize = 5;

/// The largest hosts file that we edit.
const MAX_SIZE: usize = 1 << 20;

const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// How many files are updated at a time.
const CONCURRENCY: usize = 4;

/// Incus doesn't append to a file atomically, so one task at a time writes the files of a stack or a network. Each lock
/// guards the start time of the last successful update.
#[derive(Default)]
pub(crate) struct HostsLocks {
    pub(crate) stacks: Locks<tokio::sync::Mutex<Option<Instant>>>,
    networks: Locks<tokio::sync::Mutex<Option<Instant>>>,
}

/// The workloads that share a set of names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope<'a> {
    Stack(&'a str),
    Network(&'a str),
}

/// The lines that one hosts file should contain.
#[derive(PartialEq, Eq)]
struct Wanted {
    workload: String,
    path: String,
    lines: Vec<String>,
}

impl Wanted {
    fn of(
        workload: &str,
        config: &BTreeMap<String, String>,
        fleet: &Fleet,
        zones: &Zones,
    ) -> Result<Option<Self>, Error> {
        let Some((app, path)) = config.get(key::APP).zip(config.get(hosts::KEY)) else {
            return Ok(None);
        };
        let lines = names::lines(fleet, zones, app, config).map_err(Error::refused)?;
        Ok(Some(Self {
            workload: workload.to_owned(),
            path: path.clone(),
            lines,
        }))
    }
}

/// Writes the names into the hosts file of one workload.
pub(crate) async fn write(
    fence: &Fence<'_>,
    name: &str,
    config: &BTreeMap<String, String>,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let (mut fleet, mut found) = (store::read_fleet(cluster).await?, Zones::new());
    if config
        .get(key::APP)
        .is_some_and(|app| !visible_networks(&fleet, app).is_empty())
    {
        let snapshot = read_basic(cluster).await?;
        (found, fleet) = (zones(cluster, &snapshot), snapshot.fleet);
    }
    if let Some(wanted) = Wanted::of(name, config, &fleet, &found)? {
        update(fence, name, &wanted.path, &wanted.lines).await?;
    }
    Ok(())
}

/// Updates the hosts files of the running workloads, and the DNS records of an isolated stack. An agent stops if it is
/// no longer the acting agent. In a stack, an agent skips apps that are on hold. On a private network it updates them
/// too, because addresses change there.
///
/// # Errors
/// The first error. The other workloads are still updated.
#[tracing::instrument(name = "names", level = "error", skip(context))]
pub(crate) async fn sync(context: &Context, scope: Scope<'_>) -> Result<(), Error> {
    let (locks, asked_at) = (context.cluster.shared::<HostsLocks>(), Instant::now());
    let lock = match scope {
        Scope::Stack(stack) => locks.stacks.of(stack),
        Scope::Network(network) => locks.networks.of(network),
    };
    let mut last = lock.lock().await;
    // Skip the update if another one began while we waited for the lock.
    if *last <= Some(asked_at) {
        let began_at = Instant::now();
        run_rounds(context, scope).await?;
        *last = Some(began_at);
    }
    Ok(())
}

async fn run_rounds(context: &Context, scope: Scope<'_>) -> Result<(), Error> {
    let (cluster, lead) = (&context.cluster, context.agent().map(|agent| agent.lead));
    let (fence, mut before, mut rounds) = (&Fence::new(context), Vec::new(), 0);
    let mut has_failed = false;
    loop {
        let snapshot = read_basic(cluster).await?;
        if lead.is_some_and(|lead| lead != snapshot.fleet.lead_revision) {
            return Ok(());
        }
        let (mut failure, mut written) = (None, None);
        // Incus refuses to change a network while a member is offline. The agent then adds the records later.
        if let Scope::Stack(stack) = scope
            && snapshot.fleet.may_change_dns(stack, lead.is_some())
            && !bridge::is_blocked(&snapshot.listing)
        {
            failure = Box::pin(isolation::sync_dns(
                cluster,
                stack,
                &hosts::names(&snapshot.fleet, stack),
            ))
            .await
            .err();
        }
        let files = files(context, &snapshot, scope)?;
        let updates = Vec::from_iter(
            files
                .iter()
                .map(|one| update(fence, &one.workload, &one.path, &one.lines)),
        );
        let results: Vec<_> = stream::iter(updates).buffered(CONCURRENCY).collect().await;
        for (file, result) in files.iter().zip(results) {
            match result {
                Ok(false) => {}
                Ok(true) => written = Some(file.workload.clone()),
                // The workload was deleted meanwhile.
                Err(Error::Incus(error)) if error.is_not_found() => {}
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        // Retry once, because another rollout of the same apply may be stopping a workload right now.
        if matches!(
            (scope, &failure),
            (Scope::Network(_), Some(Error::Incus(_)))
        ) && !core::mem::replace(&mut has_failed, true)
        {
            sleep(RETRY_PAUSE).await;
            continue;
        }
        let Some(workload) = written.filter(|_| failure.is_none()) else {
            return failure.map_or(Ok(()), Err);
        };
        // Only count rounds with unchanged names, because the names keep changing while an apply creates many apps.
        rounds = if files == before { rounds + 1 } else { 1 };
        if rounds == MAX_ROUNDS {
            return Err(RolloutError::HostsFile {
                workload,
                reason: "a program keeps overwriting it",
            }
            .into());
        }
        before = files;
    }
}

fn files(context: &Context, snapshot: &Snapshot, scope: Scope<'_>) -> Result<Vec<Wanted>, Error> {
    let (fleet, zones) = (&snapshot.fleet, zones(&context.cluster, snapshot));
    let mut readers: Vec<&str> = match scope {
        Scope::Stack(stack) => fleet.apps_of(stack).map(|(app, _)| app).collect(),
        Scope::Network(network) => {
            let all = fleet
                .apps
                .keys()
                .chain(fleet.jobs.keys())
                .map(String::as_str);
            all.filter(|name| {
                visible_networks(fleet, name)
                    .iter()
                    .any(|one| *one == network)
            })
            .collect()
        }
    };
    readers.retain(|name| {
        !fleet
            .apps
            .get(*name)
            .is_some_and(|record| record.is_destroyed())
            && (context.agent().is_none()
                || matches!(scope, Scope::Network(_))
                || fleet.hold(name, clock::now()).is_none())
    });
    let workloads = readers
        .into_iter()
        .flat_map(|name| snapshot.app(name).workloads);
    let running = BTreeSet::from_iter(
        workloads
            .filter(|one| one.status == Status::Running)
            .map(|one| one.name),
    );
    let instances = snapshot
        .listing
        .instances
        .iter()
        .filter(|one| running.contains(&one.name));
    instances
        .filter_map(|one| Wanted::of(&one.name, one.config.as_ref()?, fleet, &zones).transpose())
        .collect()
}

fn zones(cluster: &Cluster, snapshot: &Snapshot) -> Zones {
    let view = core::cell::LazyCell::new(|| snapshot.view(&cluster.project));
    snapshot
        .fleet
        .networks
        .keys()
        .map(|name| (name.clone(), Zone::of(name, &view)))
        .collect()
}

/// Updates one hosts file. Returns whether it had to write.
pub(crate) async fn update(
    fence: &Fence<'_>,
    name: &str,
    path: &str,
    lines: &[String],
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
    // An OCI container mounts the hosts file, so its inode must not change. All three requests keep the inode.
    let request = match hosts_file::edit(&content, name, lines) {
        None => return Ok(false),
        Some(Edit::Append(text)) => file::append(project, name, path, text.into()),
        Some(Edit::Overwrite(text)) => file::overwrite(project, name, path, text.as_bytes()),
        Some(Edit::Create(text)) => file::put(
            project,
            name,
            path,
            &of_root(Content::Regular(text.into()), 0o644),
        ),
    };
    fence.send(request).await?;
    Ok(true)
}
