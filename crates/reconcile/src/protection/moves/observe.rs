//! Reads the cluster state that a move needs (the `Site`), and plans a move as a dry run.

use std::collections::BTreeSet;

use domain_fleet::data::point::Point;
use domain_fleet::moves::method::Method;
use domain_fleet::observation::MemberStatus;
use domain_fleet::site::Site;
use domain_fleet::store::fence;
use domain_fleet::unit::Unit;
use domain_fleet::volume_scope::VolumeScope;
use domain_protection::moves::{Plan, Request, check_space};
use domain_spec::app::{AppSpec, Placement};

use crate::cluster::Cluster;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::observe::{facts, volume_list};
use crate::protection::collector;
use crate::{observe, preflight, snapshot};

/// The volumes that a [`Site`] needs besides those of its unit.
#[derive(Clone, Copy)]
pub(crate) enum Further<'a> {
    None,
    Of(&'a Point),
    Retired,
    All,
}

pub async fn site(cluster: &Cluster, unit: &Unit) -> Result<Site, Error> {
    site_with(cluster, unit, Further::None).await
}

pub(crate) async fn site_with(
    cluster: &Cluster,
    unit: &Unit,
    further: Further<'_>,
) -> Result<Site, Error> {
    retry_transient(|| Box::pin(read(cluster, unit, further))).await
}

async fn read(cluster: &Cluster, unit: &Unit, further: Further<'_>) -> Result<Site, Error> {
    let (snapshot, facts) = tokio::try_join!(snapshot::read_basic(cluster), facts::known(cluster))?;
    // Read the volumes last. Listing the instances can block on a dead member, and removing that member meanwhile drops
    // its volumes.
    let scope = VolumeScope::of_unit(&snapshot.fleet, &cluster.project, unit);
    let volumes = match further {
        Further::None => volume_list::within(cluster, &scope).await?,
        Further::Of(point) => volume_list::within(cluster, &scope.with_point(point)).await?,
        Further::Retired => volume_list::within(cluster, &scope.with_retired()).await?,
        Further::All => volume_list::all(cluster).await?,
    };
    let (volumes, superseded) = observe::stored::split_superseded(volumes);
    let snapshot = snapshot.with_listed_volumes(&cluster.project, volumes);
    let mut apps = Vec::new();
    for app in unit.apps(&snapshot.fleet) {
        let mut observation = snapshot.app(&app);
        facts.forbid_members(&mut observation);
        if let Some(spec) = snapshot
            .fleet
            .apps
            .get(&app)
            .and_then(|record| record.spec())
        {
            crate::preflight::hardware::annotate(cluster, spec, &facts, &mut observation).await;
        }
        apps.push((app, observation));
    }
    let (mut stack_volumes, mut jobs) = (BTreeSet::new(), Vec::new());
    if let Unit::Stack(name) = unit {
        let writers = snapshot
            .fleet
            .jobs_of(name)
            .filter(|job| !job.stack_volumes.is_empty());
        jobs.extend(writers.map(|job| (job.name.clone(), snapshot.job(&job.name))));
        let stack = snapshot.stack(name);
        stack_volumes.extend(stack.volumes.into_iter().map(|one| one.name));
        stack_volumes.extend(stack.app_volumes.into_iter().map(|one| one.name));
    }
    Ok(Site {
        fenced: fence::confirmations(&snapshot.fleet, &snapshot.listing.outages),
        now: snapshot.at,
        apps,
        jobs,
        members: snapshot.listing.members.clone(),
        fleet: snapshot.fleet,
        facts,
        volumes: snapshot.stored_volumes,
        superseded: observe::stored::of_project(&cluster.project, &superseded),
        stack_volumes,
        next: None,
    })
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
    facts::read(cluster).await?;
    let mut site = site(cluster, &request.unit).await?;
    site.next = next.cloned();
    let mut plan = Plan::new(request.clone(), &site);
    if site
        .members
        .iter()
        .any(|one| one.name == request.to && one.status == MemberStatus::Online)
    {
        for (spec, observation) in site.specs() {
            let placed = AppSpec {
                placement: Some(Placement::on_member(&request.to)),
                ..spec.clone()
            };
            let missing = Box::pin(preflight::mounts::check(
                cluster,
                &placed,
                &site.facts,
                observation,
            ))
            .await?;
            plan.issues.extend(missing);
        }
        if plan.method == Method::Copy {
            let volumes = Vec::from_iter(plan.volumes.iter().map(|(_, volume)| volume.clone()));
            let spaces =
                crate::volume::space::of_copies(cluster, &site, &volumes, &request.to, true).await;
            for space in &spaces {
                if let Some(mut issue) = check_space(&plan, space) {
                    issue.detail =
                        collector::with_advice(cluster, &request.to, &issue.detail).await;
                    plan.issues.push(issue);
                }
            }
        }
    }
    Ok((plan, site))
}
