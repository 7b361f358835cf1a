//! Runs start hooks on a member without starting an app. A temporary empty container, the runner, carries the hooks.

use core::time::Duration;

use domain_spec::app::Kind;
use domain_spec::hook::Hook;
use domain_workloads::networking::tunnels::{self, Tunnels};
use domain_workloads::networking::{hairpin, hook_runner, ports};
use domain_workloads::render::Rendered;
use incus::instance::{self, InstancePost, Source};
use tokio::time::sleep;

use super::machine;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::{Error, ignore_not_found};
use crate::logs::lxc;
use crate::observe::facts;
use crate::service::on;
use crate::{observe, workload};

/// How long to wait for another process's runner before deleting it as orphaned.
const RUN_TIME: Duration = Duration::from_secs(15);

/// Loads the tunnels and the tables that the running workloads of a member need.
pub async fn reload(context: &Context, member: &Option<String>) -> Result<(), Error> {
    let (facts, listing) = tokio::try_join!(
        facts::read(&context.cluster),
        observe::list(&context.cluster)
    )?;
    let links = listing.nics.values().flat_map(|nics| &nics.links);
    let bridges = links
        .map(|link| link.network.clone())
        .filter(|name| facts.dhcp_bridges.contains(name))
        .collect();
    let tunnels = Tunnels::on_member(member, &listing.instances, tunnels::members(&listing.urls));
    let hooks = Vec::from_iter(
        hairpin::hook(&bridges)
            .into_iter()
            .chain(ports::hook_of_member(member, &facts))
            .chain(tunnels.map(|one| one.hook())),
    );
    if hooks.is_empty() || facts.forbids_low_level() {
        return Ok(());
    }
    run(&Fence::new(context), member, &hooks).await
}

pub(crate) async fn run(
    fence: &Fence<'_>,
    member: &Option<String>,
    hooks: &[Hook],
) -> Result<(), Error> {
    match try_run(fence, member, hooks).await? {
        None => Ok(()),
        Some(error) => Err(Error::refused(format!(
            "the start hooks have failed on {}. They need `nft`, `ip`, `bridge` and the kernel's VXLAN: {}",
            machine(member),
            error.describe()
        ))),
    }
}

/// Runs the hooks. Returns `Some` with the runner's start error if a hook has failed. Fails if Incus can't create or
/// delete the runner.
pub(crate) async fn try_run(
    fence: &Fence<'_>,
    member: &Option<String>,
    hooks: &[Hook],
) -> Result<Option<Error>, Error> {
    let (cluster, machine) = (fence.cluster(), machine(member));
    let _only_runner = cluster
        .shared::<super::Shared>()
        .runners
        .of(machine)
        .lock_owned()
        .await;
    let name = &hook_runner::name(machine);
    let Rendered {
        description,
        config,
        devices,
        profiles,
        ..
    } = hook_runner::render(machine, hooks, &*facts::known(cluster).await?);
    let post = InstancePost {
        description,
        config,
        devices,
        profiles,
        ..InstancePost::new(name, Source::Empty)
    };
    let create = || fence.finish(on(instance::create(&cluster.project, &post), member));
    if let Err(error) = create().await {
        if !observe::has_any(cluster, core::slice::from_ref(name)).await? {
            return Err(error);
        }
        sleep(RUN_TIME).await;
        delete_runner(cluster, name).await?;
        create().await?;
    }
    let started = workload::start(fence, name).await;
    let log = lxc::of_start(cluster, name, Kind::Container).await;
    delete_runner(cluster, name).await?;
    match started {
        Err(error) if !hook_runner::has_finished(&log?) => Ok(Some(error)),
        _ => Ok(None),
    }
}

/// Uses no fence, so that an agent that has lost its role meanwhile still deletes its runner.
pub(crate) async fn delete_runner(cluster: &Cluster, name: &str) -> Result<(), Error> {
    let request = instance::delete(&cluster.project, name);
    ignore_not_found(cluster.client.finish(request).await)
}
