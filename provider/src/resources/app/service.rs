//! What a plan and an apply ask the cluster about the `service` of an app.

use core::time::Duration;
use std::collections::BTreeMap;

use domain::address;
use domain::app::spec::AppSpec;
use domain::service::{Network, check};
use domain::value::issue::Issue;
use reconcile::cluster::Cluster;
use reconcile::observe::snapshot::glance;
use reconcile::service::{self, Survey};
use tfplugin::{Applied, Call, Diagnostic, Diagnostics, Value};
use tokio::sync::{Mutex, OnceCell};
use tokio::time::{sleep, timeout};

use super::model::declared;
use crate::diagnose;
use crate::session::Session;

/// A plan waits no longer for the cluster. The apply checks again.
const PATIENCE: Duration = Duration::from_secs(15);

/// How long an apply waits for an agent to take a new address. The same apply may still be creating the agent.
const ANNOUNCEMENT: Duration = Duration::from_secs(60);

/// Checks the services of one plan.
#[derive(Default)]
pub(super) struct Check {
    /// The old name of each app by its new one. OpenTofu plans a replacement twice, the second time without the old state.
    renamed: Mutex<BTreeMap<String, String>>,
    /// The apps that have passed the check, by their old names.
    planned: Mutex<BTreeMap<String, AppSpec>>,
    survey: OnceCell<Option<Survey>>,
}

impl Check {
    /// What prevents the planned service. If the cluster doesn't answer, that is left to the apply.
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
        // The ports of the app that this one replaces are free by then.
        spec.name = renamed.get(&spec.name).unwrap_or(&spec.name).clone();
        drop(renamed);
        let mut issues = self.in_cluster(session, &spec).await.unwrap_or_default();
        if issues.is_empty() {
            let mut planned = self.planned.lock().await;
            planned.remove(&spec.name);
            issues = check::rivals(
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
            timeout(PATIENCE, Box::pin(Survey::read(&cluster)))
                .await
                .ok()?
                .ok()
        };
        let survey = self.survey.get_or_init(read).await.as_ref();
        let survey = survey.filter(|survey| !survey.lacks_network(spec))?;
        timeout(PATIENCE, survey.check(&cluster, spec)).await.ok()
    }
}

/// A warning if users or workloads can't reach the service that was just applied.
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
    let members = timeout(PATIENCE, service::without_netfilter(cluster))
        .await
        .ok()?;
    (!members.is_empty() && session.first_time("br_netfilter"))
        .then(|| diagnose::no_netfilter(&members))
}

/// Waits until an agent answers for the address of an app. Returns a warning if none does.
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
            let look = glance(cluster)
                .await
                .ok()?
                .with_forwards(cluster)
                .await
                .ok()?;
            let Some((agent, _)) = look.fleet.agent() else {
                return Some(diagnose::silent_address(app, own, false));
            };
            if address::target(own, &look.app(app), &look.app(agent)).is_some() {
                return None;
            }
            sleep(Duration::from_secs(1)).await;
        }
    };
    timeout(ANNOUNCEMENT, Box::pin(wait))
        .await
        .unwrap_or_else(|_| Some(diagnose::silent_address(app, own, true)))
}
