//! Warns if users or other apps can't reach an app's `service`.

use core::time::Duration;
use std::net::Ipv4Addr;

use domain_spec::app::AppType;
use domain_workloads::address;
use domain_workloads::networking::hairpin;
use domain_workloads::service::bridge::Neighbour;
use reconcile::cluster::Cluster;
use reconcile::observe::facts;
use reconcile::service::netfilter::{NoNetfilter, without_netfilter};
use reconcile::service::silent_endpoints;
use reconcile::snapshot::{Snapshot, read_basic};
use reconcile::store::AppRecord;
use tfplugin::{Applied, Call, Diagnostic, Diagnostics, Value};
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep, timeout};

use super::TIME_LIMIT;
use crate::diagnose;
use crate::resources::app::planned::PlannedApps;
use crate::session::Session;

/// How long an apply waits for an agent to announce a new address. The same apply may still be creating the agent.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct Reachability {
    /// Read once for all apps of a plan.
    no_netfilter: OnceCell<Option<NoNetfilter>>,
}

impl Reachability {
    /// Says what a missing `br_netfilter` means for a new app or a changed service.
    pub(crate) async fn check_plan(
        &self,
        session: &Session,
        apps: &PlannedApps,
        config: &Value,
        prior: &Value,
    ) -> Diagnostics {
        let is_changed = prior.is_null() || config.attr("service") != prior.attr("service");
        let name = config
            .attr("name")
            .as_str()
            .filter(|_| is_changed && !session.first_plan.has_ended());
        let (Some(name), Ok(cluster)) = (name, session.cluster()) else {
            return Diagnostics::new();
        };
        let has_address = |app: &Value| {
            !app.attr("service").is_null() && !app.attr("service").attr("address").is_null()
        };
        let moves = !prior.is_null()
            && has_address(config)
            && !has_address(prior)
            && config.attr("workload").attr("kind").as_str() != Some("vm")
            && session.stacks.is_isolated(config) != Some(true);
        // A client is planned after its server, so only a server needs the published apps.
        let mut published = Vec::new();
        if !config.attr("service").is_null()
            && let Ok(Ok(snapshot)) = timeout(TIME_LIMIT, Box::pin(session.look(&cluster))).await
        {
            published = neighbours(&snapshot);
        }
        let mut other = apps.first_blocked(name, &published);
        if !moves && other.is_none() {
            return Diagnostics::new();
        }
        let read = || async {
            timeout(TIME_LIMIT, without_netfilter(&cluster))
                .await
                .ok()?
        };
        let Some(cause) = self.no_netfilter.get_or_init(read).await else {
            return Diagnostics::new();
        };
        if let Some(neighbour) = other.take()
            && let Ok(Ok(snapshot)) = timeout(TIME_LIMIT, Box::pin(session.look(&cluster))).await
            && lacks_hairpin(&cluster, &snapshot, [name, &neighbour]).await
        {
            other = Some(neighbour);
        }
        let other = other.filter(|_| session.first_time("br_netfilter"));
        let blocked = other.map(|other| diagnose::no_netfilter(cause, [name, &other]));
        blocked
            .into_iter()
            .chain(moves.then(|| diagnose::moves_to_own_bridge(name)))
            .collect()
    }

    /// Connects to the endpoints of an app that was just applied.
    pub(crate) async fn check_applied(
        &self,
        session: &Session,
        cluster: &Cluster,
        prior: &Value,
        applied: &Applied,
        call: &Call,
    ) -> Diagnostics {
        let state = &applied.state;
        let name = state.attr("name").as_str();
        let Some(app) =
            name.filter(|_| !applied.diagnostics.has_errors() && !state.attr("service").is_null())
        else {
            return Diagnostics::new();
        };
        let check = async {
            let mut warnings = Diagnostics::new();
            let mut snapshot = read(cluster).await?;
            if state.attr("service") != prior.attr("service") {
                warnings.extend(blocked_neighbour(session, cluster, &snapshot, app).await);
            }
            if state.attr("wait").as_bool() == Some(false)
                || snapshot.fleet.app(app).stopped().is_some()
            {
                return Some(warnings);
            }
            if let Some(own) = state
                .attr("service")
                .attr("address")
                .as_str()
                .and_then(|text| text.parse().ok())
                && let Some(warning) = await_address(cluster, &mut snapshot, app, own).await
            {
                warnings.push(warning);
            } else if let Some(service) = snapshot.service_states.get(app) {
                warnings.extend(diagnose::silent_endpoints(
                    app,
                    &silent_endpoints(service).await,
                    !state.attr("stack").is_null(),
                ));
            }
            Some(warnings)
        };
        tokio::select! {
            warnings = Box::pin(check) => warnings.unwrap_or_default(),
            () = call.until_stopped() => Diagnostics::new(),
        }
    }
}

async fn read(cluster: &Cluster) -> Option<Snapshot> {
    let read = async { read_basic(cluster).await?.with_forwards(cluster).await };
    timeout(TIME_LIMIT, Box::pin(read)).await.ok()?.ok()
}

fn neighbours(snapshot: &Snapshot) -> Vec<Neighbour> {
    let present = snapshot
        .fleet
        .apps
        .values()
        .filter(|record| !record.is_destroyed());
    let specs = present
        .filter_map(AppRecord::spec)
        .filter(|spec| spec.r#type != AppType::Agent);
    specs.map(Neighbour::from).collect()
}

/// Returns false if Incus doesn't answer, because nearly all apps have the rule.
async fn lacks_hairpin(cluster: &Cluster, snapshot: &Snapshot, apps: [&str; 2]) -> bool {
    let facts = Box::pin(facts::known(cluster)).await;
    facts.is_ok_and(|facts| {
        !hairpin::covers(&apps.map(|app| snapshot.app(app)), &snapshot.fleet, &facts)
    })
}

/// The plan can't know all of this: Incus warns only after the first forward, and an app may have got no bridge.
async fn blocked_neighbour(
    session: &Session,
    cluster: &Cluster,
    snapshot: &Snapshot,
    app: &str,
) -> Option<Diagnostic> {
    let all = neighbours(snapshot);
    let other = all
        .iter()
        .find(|one| one.name == app)?
        .first_blocked(&all)?;
    if !lacks_hairpin(cluster, snapshot, [app, &other.name]).await {
        return None;
    }
    let cause = timeout(TIME_LIMIT, without_netfilter(cluster))
        .await
        .ok()??;
    session
        .first_time("br_netfilter")
        .then(|| diagnose::no_netfilter(&cause, [app, &other.name]))
}

/// Waits until an agent announces the app's `service.address` on the LAN. Returns a warning if no agent does.
async fn await_address(
    cluster: &Cluster,
    snapshot: &mut Snapshot,
    app: &str,
    own: Ipv4Addr,
) -> Option<Diagnostic> {
    let until = Instant::now() + ANNOUNCE_TIMEOUT;
    loop {
        let agents = snapshot.fleet.agent().map(|(agent, _)| snapshot.app(agent));
        if agents
            .as_ref()
            .is_some_and(|agents| address::target(own, &snapshot.app(app), agents).is_some())
        {
            return None;
        }
        if agents.is_none() || Instant::now() >= until {
            let reason = snapshot
                .listing
                .reports
                .iter()
                .find_map(|one| one.lan_error.as_deref());
            return Some(diagnose::unannounced_address(
                app,
                own,
                agents.is_some(),
                reason,
            ));
        }
        sleep(Duration::from_secs(1)).await;
        *snapshot = read(cluster).await?;
    }
}
