//! Checks an app's `service` against the cluster: for conflicts during the plan, and for reachability after the apply.

use core::time::Duration;
use std::collections::BTreeMap;

use domain::address;
use domain::app::spec::AppSpec;
use domain::service::{Network, check};
use domain::value::issue::Issue;
use reconcile::cluster::Cluster;
use reconcile::observe::snapshot::read_basic;
use reconcile::service::{self, Survey};
use tfplugin::{Applied, Call, Diagnostic, Diagnostics, Value};
use tokio::sync::{Mutex, OnceCell};
use tokio::time::{sleep, timeout};

use super::model::declared;
use crate::diagnose;
use crate::session::Session;

/// The timeout for reading the cluster. On a timeout, the plan skips the conflict check and leaves it to the apply.
const READ_TIMEOUT: Duration = Duration::from_secs(15);

/// How long an apply waits for an agent to announce a new address. The same apply may still be creating the agent.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(60);

/// State shared by the service checks of one plan.
#[derive(Default)]
pub(super) struct ServiceCheck {
    /// Maps each app's planned name to its name in the state. OpenTofu plans a renamed app twice, and passes the old
    /// state only the first time.
    renamed: Mutex<BTreeMap<String, String>>,
    /// The planned apps whose service conflicts with nothing in the cluster. A renamed app is keyed by its old name.
    planned: Mutex<BTreeMap<String, AppSpec>>,
    survey: OnceCell<Option<Survey>>,
}

impl ServiceCheck {
    /// Returns the conflicts of the planned service. Skips the cluster check if the cluster doesn't answer.
    pub(super) async fn run(
        &self,
        session: &Session,
        config: &Value,
        prior: &Value,
    ) -> Diagnostics {
        let spec = declared(config).spec().ok();
        let Some(mut spec) =
            spec.filter(|spec| spec.service.is_some() && !session.first_plan.has_ended())
        else {
            return Diagnostics::new();
        };
        let mut renamed = self.renamed.lock().await;
        renamed.extend(
            prior
                .attr("name")
                .as_str()
                .map(|old| (spec.name.clone(), old.to_owned())),
        );
        // Check a renamed app under its old name, so that the ports it already uses don't count as a conflict.
        spec.name = renamed.get(&spec.name).unwrap_or(&spec.name).clone();
        drop(renamed);
        let mut issues = self.in_cluster(session, &spec).await.unwrap_or_default();
        if issues.is_empty() {
            let mut planned = self.planned.lock().await;
            planned.remove(&spec.name);
            issues = check::check_other_apps(
                &spec,
                &planned.values().collect::<Vec<_>>(),
                &Network::default(),
                "",
            );
            planned.insert(spec.name.clone(), spec);
        }
        diagnose::issues(&issues)
    }

    async fn in_cluster(&self, session: &Session, spec: &AppSpec) -> Option<Vec<Issue>> {
        let cluster = session.cluster().ok()?;
        let read = || async {
            timeout(READ_TIMEOUT, Box::pin(Survey::read(&cluster)))
                .await
                .ok()?
                .ok()
        };
        let survey = self.survey.get_or_init(read).await.as_ref();
        let survey = survey.filter(|survey| !survey.lacks_network(spec))?;
        timeout(READ_TIMEOUT, survey.check(&cluster, spec))
            .await
            .ok()
    }
}

/// Returns a warning if clients or workloads can't reach the service that was just applied.
pub(super) async fn warning(
    session: &Session,
    cluster: &Cluster,
    applied: &Applied,
    call: &Call,
) -> Option<Diagnostic> {
    let state = &applied.state;
    if applied.diagnostics.has_errors() || state.attr("service").is_null() {
        return None;
    }
    tokio::select! {
            silent = await_address(cluster, state) => if silent.is_some() { return silent },
            () = call.until_stopped() => return None,
    }
    let members = timeout(READ_TIMEOUT, service::without_netfilter(cluster))
        .await
        .ok()?;
    (!members.is_empty() && session.first_time("br_netfilter"))
        .then(|| diagnose::no_netfilter(&members))
}

/// Waits until an agent announces the app's `service.address` on the LAN. Returns a warning if no agent does.
async fn await_address(cluster: &Cluster, state: &Value) -> Option<Diagnostic> {
    let app = state
        .attr("name")
        .as_str()
        .filter(|_| state.attr("wait").as_bool() != Some(false))?;
    let own = state
        .attr("service")
        .attr("address")
        .as_str()?
        .parse()
        .ok()?;
    let wait = async {
        loop {
            let look = read_basic(cluster)
                .await
                .ok()?
                .with_forwards(cluster)
                .await
                .ok()?;
            let Some((agent, _)) = look.fleet.agent() else {
                return Some(diagnose::unannounced_address(app, own, false));
            };
            if address::target(own, &look.app(app), &look.app(agent)).is_some() {
                return None;
            }
            sleep(Duration::from_secs(1)).await;
        }
    };
    timeout(ANNOUNCE_TIMEOUT, Box::pin(wait))
        .await
        .unwrap_or_else(|_| Some(diagnose::unannounced_address(app, own, true)))
}
