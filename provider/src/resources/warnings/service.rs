//! Checks an app's `service` for conflicts during the plan.

use std::collections::BTreeMap;

use domain_fleet::observation::network::Network;
use domain_spec::app::AppSpec;
use domain_spec::value::issue::Issue;
use domain_workloads::service::check;
use reconcile::service::Survey;
use tfplugin::{Diagnostics, Value};
use tokio::sync::{Mutex, OnceCell};
use tokio::time::timeout;

use super::TIME_LIMIT;
use crate::diagnose;
use crate::resources::app::model::declared;
use crate::resources::app::planned::PlannedApps;
use crate::session::Session;

/// State shared by the service checks of one plan.
#[derive(Default)]
pub(crate) struct ServiceCheck {
    /// Maps each app's planned name to its name in the state. OpenTofu plans a renamed app twice, and passes the old
    /// state only the first time.
    renamed: Mutex<BTreeMap<String, String>>,
    /// The planned apps whose service conflicts with nothing in the cluster. A renamed app is keyed by its old name.
    planned: Mutex<BTreeMap<String, AppSpec>>,
    survey: OnceCell<Option<Survey>>,
}

impl ServiceCheck {
    /// Returns the conflicts of the planned service. Skips the cluster check if the cluster doesn't answer.
    pub(crate) async fn run(
        &self,
        session: &Session,
        apps: &PlannedApps,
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
        let before = declared(prior).spec().ok();
        let mut issues = self
            .in_cluster(session, apps, &spec, before.as_ref())
            .await
            .unwrap_or_default();
        // OpenTofu plans again during the apply. Another app may have begun to free the ports since the survey.
        issues.retain(|_| !session.first_plan.has_ended());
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

    async fn in_cluster(
        &self,
        session: &Session,
        apps: &PlannedApps,
        spec: &AppSpec,
        before: Option<&AppSpec>,
    ) -> Option<Vec<Issue>> {
        let cluster = session.cluster().ok()?;
        let read = || async {
            timeout(TIME_LIMIT, Box::pin(Survey::read(&cluster)))
                .await
                .ok()?
                .ok()
        };
        let survey = self.survey.get_or_init(read).await.as_ref();
        let survey = survey.filter(|survey| !survey.lacks_network(spec))?;
        let rivals = survey.rivals(spec);
        let mut takes_over = !rivals.is_empty();
        for rival in rivals {
            takes_over = takes_over && apps.gives_way(&rival.name, spec, before).await;
        }
        // The cluster will look different by then, so leave the check to the apply.
        if takes_over {
            return None;
        }
        timeout(TIME_LIMIT, survey.check(&cluster, spec)).await.ok()
    }
}
