//! Moves the units with local data off a member, before Incus evacuates it.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::unit::Unit;
use domain_fleet::volume_scope::VolumeScope;
use domain_protection::moves::{Departure, Request, evacuation_requests};
use domain_spec::value::issue::Issue;
use futures_util::FutureExt as _;
use futures_util::future::try_join_all;

use super::{dry_run, log, settle, site};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::observe::stored;
use crate::snapshot;
use crate::store::run;

/// Returns the units that an evacuation moves off `member`, each with the names of its volumes there.
pub async fn movable(
    cluster: &Cluster,
    member: &str,
) -> Result<BTreeMap<Unit, BTreeSet<String>>, Error> {
    // An evacuation calls this before each step, so first rule out the units of other members with a single list.
    let snapshot = retry_transient(|| snapshot::read_basic(cluster)).await?;
    let mut units = Unit::with_data(&snapshot.fleet);
    if units.is_empty() {
        return Ok(BTreeMap::new());
    }
    let stored = retry_transient(|| stored::read(cluster).boxed()).await?;
    units.retain(|unit| match unit {
        Unit::App(name) => {
            let scope = VolumeScope::live(name);
            stored
                .iter()
                .any(|one| one.member == member && scope.contains(&one.name))
        }
        Unit::Stack(name) => {
            let spec = snapshot
                .fleet
                .stack(name)
                .and_then(|entry| entry.spec.as_ref());
            spec.is_none_or(|spec| spec.member.as_deref() == Some(member))
        }
    });
    let leaving = Vec::from_iter(
        units
            .into_iter()
            .map(|unit| leaving(cluster, unit, member).boxed()),
    );
    Ok(try_join_all(leaving).await?.into_iter().flatten().collect())
}

/// Returns the unit with its volumes on `member`, if an evacuation moves it.
async fn leaving(
    cluster: &Cluster,
    unit: Unit,
    member: &str,
) -> Result<Option<(Unit, BTreeSet<String>)>, Error> {
    let site = site(cluster, &unit).await?;
    let Some(volumes) = site.volumes_on(&unit, member) else {
        return Ok(None);
    };
    let departure = Departure::of(&site.fleet, &unit, |app| {
        let found = site.apps.iter().find(|(name, _)| name == app);
        found.map(|(_, seen)| seen)
    });
    let leaves = match departure {
        Departure::Stays => false,
        // Skip the dry run during an unfinished move: it would fail until `away_from` has ended that move.
        Departure::IfPossible if !site.fleet.moves.contains_key(&unit) => {
            obstacles_to_leaving(cluster, &unit, member)
                .await?
                .is_none()
        }
        Departure::IfPossible | Departure::Required => true,
    };
    Ok(leaves.then_some((unit, volumes)))
}

/// Returns why a unit can't move off `member` to any other one.
pub(crate) async fn obstacles_to_leaving(
    cluster: &Cluster,
    unit: &Unit,
    member: &str,
) -> Result<Option<Vec<Issue>>, Error> {
    match possible_move(cluster, unit, member).boxed().await {
        Err(Error::Preflight { issues, .. }) => Ok(Some(issues)),
        found => found.map(|_| None),
    }
}

/// Moves a unit off `member`.
pub async fn away_from(context: &Context, unit: &Unit, member: &str) -> Result<(), Error> {
    run::with_heartbeat(&context.cluster, settle(context, unit, &log)).await?;
    let request = possible_move(&context.cluster, unit, member)
        .boxed()
        .await?;
    super::run(context, &request, &log).await
}

/// Returns the first move that passes its dry run, or else [`Error::Preflight`].
async fn possible_move(cluster: &Cluster, unit: &Unit, member: &str) -> Result<Request, Error> {
    let snapshot = snapshot::read_basic(cluster).await?;
    let (members, instances) = (&snapshot.listing.members, &snapshot.listing.instances);
    let mut issues = Vec::new();
    for request in evacuation_requests(&snapshot.fleet, unit, member, members, instances) {
        let (mut plan, _) = dry_run(cluster, &request).await?;
        if plan.issues.is_empty() {
            return Ok(request);
        }
        issues.append(&mut plan.issues);
    }
    Err(Error::Preflight {
        app: unit.name().to_owned(),
        issues,
    })
}
