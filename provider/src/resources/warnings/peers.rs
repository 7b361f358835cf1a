//! Checks what the change of an app means for the published apps around it.

use domain_spec::app::AppSpec;
use domain_workloads::networking::check;
use tfplugin::{Diagnostic, Diagnostics, Value};

use super::look;
use crate::diagnose;
use crate::resources::app::model::declared;
use crate::resources::app::planned::PlannedApps;
use crate::session::Session;

pub(crate) async fn check(
    session: &Session,
    planned: &PlannedApps,
    config: &Value,
    prior: &Value,
) -> Diagnostics {
    let mut found = Diagnostics::new();
    let Some(app) = declared(config)
        .peer()
        .filter(|_| !session.first_plan.has_ended())
    else {
        return found;
    };
    let hash = |object| {
        declared(object)
            .spec()
            .ok()
            .as_ref()
            .map(AppSpec::unsized_hash)
    };
    let may_stop_clients = app.stack.is_some() && !prior.is_null() && hash(config) != hash(prior);
    if (may_stop_clients || app.networking.adds_cards())
        && let Some((_, look)) = look(session).await
    {
        found.extend(
            check::clients_warning(&app.name, &look.fleet)
                .filter(|_| may_stop_clients)
                .map(diagnose::warning),
        );
        for (rival, issue) in check::rivals(&app, &look.fleet) {
            // `PlannedNetworks` compares the apps of this plan. An apply that has begun lets its own checks decide.
            if !planned.has(&rival).await && !session.first_plan.has_ended() {
                found.extend(diagnose::issues(&[issue]));
            }
        }
    }
    found
}

/// Warns about the apps that lose their network with the destroyed app.
pub(crate) async fn check_destroy(
    session: &Session,
    planned: &PlannedApps,
    prior: &Value,
) -> Diagnostics {
    let mut found = Diagnostics::new();
    if let Some(owner) = prior
        .attr("name")
        .as_str()
        .filter(|_| !prior.attr("stack").is_null())
        && let Some((_, look)) = look(session).await
    {
        for client in Vec::from_iter(look.fleet.network_clients(owner).map(|(name, _)| name)) {
            if planned.keeps_client(client, owner).await {
                let summary =
                    format!("App {client} stays off without app {owner}, whose network it uses");
                found.push(
                    Diagnostic::warning(summary)
                        .detail("Change its `network_of`, or remove that app too."),
                );
            }
        }
    }
    found
}
