//! Collects the cluster state that the checks in `domain_automation::doctor` evaluate. It changes nothing.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_automation::agent::report;
use domain_automation::doctor::{
    self, ClockReading, IncusOs, Machine, ManagedBridge, Observation, SilentEndpoint,
};
use domain_automation::self_test::project::DESCRIPTION;
use domain_automation::usage::Fill;
use domain_fleet::facts::Facts;
use domain_fleet::observation::Status;
use domain_fleet::report::Report;
use domain_machines::member::conflicting_settings;
use domain_spec::value::moment::Moment;
use domain_workloads::networking::probe;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use incus::storage::copy::pool_space;
use incus::{os, server};
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::networking::private_network;
use crate::observe::facts;
use crate::snapshot::Snapshot;
use crate::{clock, reboot, self_test, service, status, store};

/// A request to a member that is off hangs until Incus lists the member as offline.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(20);
const APPS_AT_A_TIME: usize = 64;

pub async fn report(cluster: &Cluster, tofu_version: Option<String>) -> Result<Report, Error> {
    let mut snapshot = status::read(cluster).await?;
    if snapshot.fleet.agent().is_some() {
        Box::pin(private_network::probe::refresh(cluster, &mut snapshot)).await;
    }
    let facts = facts::read(cluster).await?;
    let status = report::complete(
        &snapshot.view(&cluster.project),
        &snapshot.volume_findings(&cluster.project),
    );
    let mut observation = Observation {
        bridges: bridges(cluster).await?,
        silent_endpoints: silent_endpoints(&snapshot).await,
        opens_docker: snapshot.listing.nics.values().any(|one| one.opens_docker),
        certificates: crate::trust::certificates(cluster).await?,
        warnings: store::project::check_certificate(cluster).await?,
        current_problems: status.problems.len(),
        has_self_test: self_test::project::description(cluster).await?.as_deref()
            == Some(DESCRIPTION),
        tofu_version,
        at: snapshot.at,
        ..Observation::default()
    };
    let settings = conflicting_settings(|key| snapshot.server.config.get(key).map(String::as_str));
    observation.warnings.extend(
        settings
            .into_iter()
            .map(|(setting, value)| setting.warning(value)),
    );

    let names = if facts.server.is_restricted {
        Vec::new()
    } else {
        snapshot.listing.machine_names()
    };
    let machines = join_all(
        names
            .iter()
            .map(|name| timeout(MEMBER_TIMEOUT, machine(cluster, &snapshot, &facts, name))),
    )
    .await;
    for (name, machine) in names.into_iter().zip(machines) {
        match machine.unwrap_or_else(|_| Err(Error::refused("it doesn't answer".to_owned()))) {
            Ok(machine) => observation.machines.push(machine),
            Err(error) => observation.unreadable.extend([(name, error.describe())]),
        }
    }
    let mut report = doctor::report(&observation, &snapshot.fleet, &facts);
    report
        .problems
        .extend(probe::findings(&snapshot.view(&cluster.project), None));
    Ok(report)
}

async fn machine(
    cluster: &Cluster,
    snapshot: &Snapshot,
    facts: &Facts,
    name: &str,
) -> Result<Machine, Error> {
    let client = &cluster.client;
    let server = client.send(snapshot.aim(server::get(), name)).await?;
    let sent = clock::now();
    let shown = client.send(snapshot.aim(server::time(), name)).await?;
    let mut machine = Machine {
        name: name.to_owned(),
        incus_version: server.environment.server_version,
        clock: shown.map(|shown| ClockReading {
            sent,
            shown: Moment(0).plus(shown.as_duration().unsigned_abs()),
            received: clock::now(),
        }),
        ..Machine::default()
    };
    for (pool, _) in facts.pools.iter().filter(|(_, pool)| pool.is_ready) {
        let space = client.send(snapshot.aim(pool_space(pool), name)).await?;
        let [used, total] = [space.used, space.total].map(|bytes| bytes.max(0).unsigned_abs());
        machine.pools.insert(pool.clone(), Fill { used, total });
    }
    if let Some((_, update)) = reboot::read_os(cluster, snapshot, name).await? {
        let security = client
            .send(snapshot.aim(os::system("security"), name))
            .await?;
        let are_keys_saved = security.is_some_and(|security| {
            security["state"]["encryption_recovery_keys_retrieved"] == true
        });
        machine.incusos = Some(IncusOs {
            update,
            are_keys_saved,
        });
    }
    Ok(machine)
}

async fn bridges(cluster: &Cluster) -> Result<Vec<ManagedBridge>, Error> {
    let all = crate::observe::networks::complete(cluster)
        .await?
        .into_iter();
    let bridges = all.filter(|one| one.managed && one.r#type == "bridge");
    Ok(bridges
        .map(|one| ManagedBridge {
            name: one.name,
            status: one.status,
            config: one.config,
        })
        .collect())
}

/// Finds the apps with a service endpoint that doesn't answer. Skips apps with a workload that isn't running, because
/// `status` reports those.
async fn silent_endpoints(snapshot: &Snapshot) -> BTreeMap<String, SilentEndpoint> {
    let running = snapshot.service_states.iter().filter(|(app, _)| {
        snapshot
            .app(app)
            .workloads
            .iter()
            .all(|one| one.status == Status::Running)
    });
    let checks = running.map(async |(app, state)| {
        Some((
            app.clone(),
            *service::silent_endpoints(state).await.first()?,
        ))
    });
    stream::iter(checks)
        .buffer_unordered(APPS_AT_A_TIME)
        .flat_map(stream::iter)
        .collect()
        .await
}
