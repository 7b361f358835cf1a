//! Reads the state that a move needs, and makes its dry run.

use std::collections::{BTreeMap, BTreeSet};

use domain::app::observation::MemberStatus;
use domain::app::spec::{AppSpec, Placement};
use domain::moves::{Method, Plan, PoolSpace, Request, Site, Unit, check_space};
use domain::volume_copy::StoredVolume;
use incus::storage::{copy, volume};

use crate::app::preflight;
use crate::cluster::Cluster;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::observe::{self, snapshot};

pub(super) async fn site(cluster: &Cluster, unit: &Unit) -> Result<Site, Error> {
    retry_transient(|| Box::pin(read(cluster, unit))).await
}

async fn read(cluster: &Cluster, unit: &Unit) -> Result<Site, Error> {
    let (snapshot, facts, volumes) = tokio::try_join!(
        snapshot::read_basic(cluster),
        preflight::known_facts(cluster),
        observe::custom_volumes(cluster)
    )?;
    let is_own = |one: &volume::Volume| {
        !one.name.contains('/') && observe::other_project(&cluster.project, one).is_none()
    };
    let stored = volumes
        .iter()
        .filter(|(_, one)| is_own(one))
        .map(|(pool, one)| stored(pool, one))
        .collect();
    let snapshot = snapshot.with_listed_volumes(&cluster.project, volumes);
    let with_observation = |app: String| {
        let mut seen = snapshot.app(&app);
        facts.forbid_members(&mut seen);
        (app, seen)
    };
    let mut stack_volumes = BTreeSet::new();
    if let Unit::Stack(name) = unit {
        let stack = snapshot.stack(name);
        stack_volumes.extend(stack.volumes.into_iter().map(|one| one.name));
        stack_volumes.extend(stack.app_volumes.into_iter().map(|one| one.name));
    }
    Ok(Site {
        apps: unit
            .apps(&snapshot.fleet)
            .into_iter()
            .map(with_observation)
            .collect(),
        members: snapshot.listing.members.clone(),
        fleet: snapshot.fleet,
        facts,
        volumes: stored,
        stack_volumes,
        next: None,
    })
}

fn stored(pool: &str, volume: &volume::Volume) -> StoredVolume {
    let users = volume.used_by.iter().filter_map(|url| {
        url.strip_prefix("/1.0/instances/")?
            .split(['?', '/'])
            .next()
    });
    StoredVolume {
        pool: pool.to_owned(),
        name: volume.name.clone(),
        member: volume.location.clone(),
        config: volume.config.clone(),
        users: users.map(str::to_owned).collect(),
    }
}

/// Plans a move. Changes no workload and no volume.
pub async fn dry_run(cluster: &Cluster, request: &Request) -> Result<(Plan, Site), Error> {
    dry_run_of(cluster, request, None).await
}

/// Like [`dry_run`], for a move that is part of the rollout of `next`.
pub(crate) async fn dry_run_of(
    cluster: &Cluster,
    request: &Request,
    next: Option<&AppSpec>,
) -> Result<(Plan, Site), Error> {
    preflight::facts(cluster).await?;
    let mut site = site(cluster, &request.unit).await?;
    site.next = next.cloned();
    let mut plan = Plan::new(request.clone(), &site);
    if site
        .members
        .iter()
        .any(|one| one.name == request.to && one.status == MemberStatus::Online)
    {
        for (spec, seen) in site.specs() {
            let placed = AppSpec {
                placement: Some(Placement::on_member(&request.to)),
                ..spec.clone()
            };
            let missing = Box::pin(preflight::mounts::check(
                cluster,
                &placed,
                &site.facts,
                seen,
            ))
            .await?;
            plan.issues.extend(missing);
        }
        if plan.method == Method::Copy {
            let spaces = spaces(cluster, &plan, &site).await;
            plan.issues.extend(Vec::from_iter(
                spaces.iter().filter_map(|space| check_space(&plan, space)),
            ));
        }
    }
    Ok((plan, site))
}

/// Returns the space in each pool for which Incus reports it. If a pool fills up anyway, the move is rolled back.
async fn spaces(cluster: &Cluster, plan: &Plan, site: &Site) -> Vec<PoolSpace> {
    let mut data: BTreeMap<&String, i64> = BTreeMap::new();
    for (
        _,
        StoredVolume {
            pool, name, member, ..
        },
    ) in &plan.volumes
    {
        let space = cluster
            .client
            .send(copy::volume_space(&cluster.project, pool, name).target(member))
            .await;
        *data.entry(pool).or_default() += space.map_or(0, |space| space.used.max(0));
    }
    let mut spaces = Vec::new();
    for (pool, data) in data {
        if let Ok(space) = cluster
            .client
            .send(copy::pool_space(pool).target(&plan.request.to))
            .await
            && let Some(facts) = site.facts.pools.get(pool).filter(|_| space.total > 0)
        {
            let free = (space.total - space.used).max(0).unsigned_abs();
            spaces.push(PoolSpace {
                pool: pool.clone(),
                driver: facts.driver.clone(),
                free,
                data: data.unsigned_abs(),
            });
        }
    }
    spaces
}

/// Returns the units on `member` that have local data and allow a stop, each with the names of its volumes there.
pub(crate) async fn movable(
    cluster: &Cluster,
    member: &str,
) -> Result<BTreeMap<Unit, BTreeSet<String>>, Error> {
    let mut movable = BTreeMap::new();
    for unit in Unit::with_data(&*crate::store::read_fleet(cluster).await?) {
        if let Some(volumes) = site(cluster, &unit).await?.volumes_on(&unit, member) {
            movable.insert(unit, volumes);
        }
    }
    Ok(movable)
}
