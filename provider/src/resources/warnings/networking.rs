//! Checks the networks of apps and jobs against the cluster.

use domain_fleet::unit::Unit;
use domain_spec::app::networking::Peer;
use domain_workloads::networking::check::{self};
use domain_workloads::networking::uplink;
use tfplugin::{Diagnostics, Value};
use tokio::time::timeout;

use super::TIME_LIMIT;
use crate::diagnose;
use crate::resources::app::model::declared;
use crate::session::Session;
use reconcile::observe::facts;

/// Checks a new or changed app or job against the cluster.
pub(crate) async fn check_plan(session: &Session, config: &Value, prior: &Value) -> Diagnostics {
    let Some(app) = declared(config)
        .peer()
        .filter(|app| !app.networking.is_default() && !session.first_plan.has_ended())
    else {
        return Diagnostics::new();
    };
    let before = declared(prior).peer().unwrap_or_default();
    let found = timeout(
        TIME_LIMIT,
        Box::pin(in_cluster(session, config, &app, &before)),
    )
    .await;
    found.ok().flatten().unwrap_or_default()
}

/// Checks an unchanged app on the LAN, because its stack may get an automatic failover.
pub(crate) async fn check_unchanged(session: &Session, config: &Value) -> Diagnostics {
    if config.attr("lan").is_null() || config.attr("stack").is_null() {
        return Diagnostics::new();
    }
    check_plan(session, config, config).await
}

async fn in_cluster(
    session: &Session,
    config: &Value,
    app: &Peer,
    before: &Peer,
) -> Option<Diagnostics> {
    let cluster = session.cluster().ok()?;
    let (snapshot, facts) = (
        session.look(&cluster).await.ok()?,
        facts::known(&cluster).await.ok()?,
    );
    let (networking, fleet) = (&app.networking, &snapshot.fleet);
    let (mut issues, mut warnings) = (check::project(networking, &facts), Vec::new());
    if let Some(lan) = &networking.lan
        && let Ok(uplinks) =
            reconcile::networking::uplink::all(&cluster, &snapshot.listing, lan.parent.as_deref())
                .await
    {
        let is_automatic = match &app.stack {
            Some(stack) => session.stacks.protection(stack).map_or_else(
                || fleet.has_auto_failover(&Unit::Stack(stack.clone())),
                |one| one.has_auto_failover(),
            ),
            None => config.attr("standby").attr("failover").as_str() == Some("auto"),
        };
        issues.extend(uplink::check(&app.name, lan, is_automatic, &uplinks));
        warnings.extend(
            uplink::macvlan_warning(&app.name, &uplinks)
                .filter(|_| before.networking.lan.is_none()),
        );
    }
    let planned = session.networks.lock();
    let unplanned = networking
        .private_networks
        .iter()
        .filter(|name| !planned.networks.contains_key(*name));
    let mut missing = Vec::from_iter(
        unplanned.filter_map(|name| check::network_exists(name, fleet, &cluster.project)),
    );
    if let Some(replicas) = config
        .attr("replicas")
        .as_str()
        .and_then(|text| text.parse().ok())
    {
        for name in &networking.private_networks {
            let cidr = planned
                .networks
                .get(name)
                .and_then(|one| one.as_ref()?.cidr)
                .or(fleet.networks.get(name).map(|one| one.cidr));
            issues.extend(cidr.and_then(|cidr| check::capacity(app, replicas, name, cidr)));
        }
    }
    if let Some(owner) = &networking.network_of {
        if !planned.apps.contains_key(owner) {
            missing.extend(check::network_owner(
                app,
                check::published_owner(app, fleet).as_ref(),
            ));
        }
        if !planned.has_agent && fleet.agent().is_none() && before.networking.network_of.is_none() {
            warnings.push(check::no_agent_warning(&app.name));
        }
    }
    // A job has no type, and an app with a `service` or `lan` is meant to be reached.
    let is_private = !config.attr("type").is_null()
        && config.attr("service").is_null()
        && networking.lan.is_none();
    if is_private
        && app.stack.is_none()
        && !networking.private_networks.is_empty()
        && before.networking.private_networks.is_empty()
    {
        warnings.push(check::open_card_warning(&app.name));
    }
    // A destroy plans each app too, so only a change may fail the plan. The apply refuses the rest.
    if app == before {
        warnings.append(&mut missing);
    }
    issues.append(&mut missing);
    Some(
        diagnose::issues(&issues)
            .into_iter()
            .chain(diagnose::warnings(&warnings))
            .collect(),
    )
}
