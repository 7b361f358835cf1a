//! Checks the networks of apps and jobs during the plan. Of two conflicting resources, the one planned later reports it.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_fleet::unit::Unit;
use domain_spec::app::networking::Peer;
use domain_spec::private_network::NetworkSpec;
use domain_workloads::networking::admit::overlaps;
use domain_workloads::networking::check::{self, Claim};
use domain_workloads::networking::uplink;
use reconcile::app::preflight;
use tfplugin::{Diagnostic, Diagnostics, Value};
use tokio::time::timeout;

use crate::diagnose;
use crate::resources::app::model::declared;
use crate::session::Session;

/// On a timeout, the checks against the cluster wait for the apply.
const READ_TIMEOUT: Duration = Duration::from_secs(15);

/// The private networks and the apps that this process has planned.
#[derive(Default)]
pub(crate) struct PlannedNetworks(Mutex<Configuration>);

/// A value is `None` while its configuration has unknown values.
#[derive(Default)]
struct Configuration {
    networks: BTreeMap<String, Option<NetworkSpec>>,
    apps: BTreeMap<String, Option<Peer>>,
    /// The first app with each claim.
    claims: BTreeMap<Claim, String>,
    has_agent: bool,
}

impl PlannedNetworks {
    /// Records a network, and refuses a subnet that another one has.
    pub(crate) fn add_network(&self, name: &str, spec: Option<NetworkSpec>) -> Option<Diagnostic> {
        let (mut planned, cidr) = (self.lock(), spec.as_ref().and_then(|one| one.cidr));
        planned.networks.insert(name.to_owned(), spec);
        let collides = |other: &&NetworkSpec| {
            other.name != name
                && cidr
                    .zip(other.cidr)
                    .is_some_and(|(one, other)| overlaps(one, other))
        };
        let other = planned.networks.values().flatten().find(collides)?;
        let summary = format!("The private networks {} and {name} overlap", other.name);
        Some(
            Diagnostic::error(summary)
                .detail("Choose another `cidr`, or remove it.")
                .at("cidr"),
        )
    }

    /// Records an app, and returns its conflicts with the apps planned so far.
    pub(crate) fn add_app(&self, config: &Value) -> Diagnostics {
        let Some(name) = config.attr("name").as_str() else {
            return Diagnostics::new();
        };
        let (planned, peer, mut issues) = (&mut *self.lock(), declared(config).peer(), Vec::new());
        planned.has_agent |= config.attr("type").as_str() == Some("agent");
        if let Some(app) = &peer {
            for claim in Claim::of(app) {
                let first = planned
                    .claims
                    .entry(claim.clone())
                    .or_insert_with(|| name.to_owned());
                issues.extend(
                    planned
                        .apps
                        .get(first)
                        .and_then(|other| claim.conflict(app, other.as_ref()?)),
                );
            }
            if let Some(Some(owner)) = app
                .networking
                .network_of
                .as_ref()
                .and_then(|owner| planned.apps.get(owner))
            {
                issues.extend(check::network_owner(app, Some(owner)));
            }
        }
        planned.apps.insert(name.to_owned(), peer);
        diagnose::issues(&issues)
    }

    fn lock(&self) -> MutexGuard<'_, Configuration> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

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
        READ_TIMEOUT,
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
    let (look, facts) = (
        session.look(&cluster).await.ok()?,
        preflight::known_facts(&cluster).await.ok()?,
    );
    let (networking, fleet) = (&app.networking, &look.fleet);
    let (mut issues, mut warnings) = (check::project(networking, &facts), Vec::new());
    if let Some(lan) = &networking.lan
        && let Ok(uplinks) =
            reconcile::networking::uplink::all(&cluster, &look.listing, lan.parent.as_deref()).await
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
    let is_isolated = session
        .stacks
        .is_isolated(config)
        .unwrap_or_else(|| fleet.is_isolated(app.stack.as_deref()));
    if is_private
        && !is_isolated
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
