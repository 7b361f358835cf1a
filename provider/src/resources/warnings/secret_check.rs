//! Finds the secrets that differ from the stored ones although their version is the same. It compares the values in
//! memory, so no hash of a secret reaches the state.

use std::sync::Arc;

use domain_automation::job::admit;
use domain_fleet::store::Fleet;
use domain_fleet::unapplied_secrets;
use domain_fleet::unit::Unit;
use domain_spec::app::secret::PreviousRevision;
use domain_spec::value::issue::Issue;
use tfplugin::{Diagnostics, Value};

use crate::diagnose;
use crate::resources::app::{defaults, model};
use crate::resources::{job, protection};
use crate::session::Session;

/// Returns a warning for each attribute with such secrets.
pub(crate) async fn of(
    session: &Session,
    type_name: &str,
    config: &Value,
    prior: &Value,
) -> Diagnostics {
    if prior.is_null() {
        return Diagnostics::new();
    }
    let (own, of_backup) = match type_name {
        "homelab_app" => (
            match of_agent(session, config).await {
                Some(issues) => Some(issues),
                None => of_app(session, &defaults::fill(config, prior)).await,
            },
            of_backup(session, Unit::App, config).await,
        ),
        "homelab_stack" => (None, of_backup(session, Unit::Stack, config).await),
        "homelab_job" => (of_job(session, config, prior).await, None),
        _ => (None, None),
    };
    diagnose::warnings(&Vec::from_iter(own.into_iter().flatten().chain(of_backup)))
}

/// A plan uses the read of its refresh, so it sends no request.
async fn fleet(session: &Session) -> Option<Arc<Fleet>> {
    if session.first_plan.has_ended() {
        let cluster = session.cluster().ok()?;
        return reconcile::store::read_fleet(&cluster).await.ok();
    }
    let (_, look) = super::look(session).await?;
    Some(Arc::clone(&look.fleet))
}

async fn of_app(session: &Session, config: &Value) -> Option<Vec<Issue>> {
    let attributes = ["secrets_wo", "node_secrets_wo"].map(|name| config.attr(name));
    if attributes.iter().all(|one| one.is_null())
        || !attributes.iter().all(|one| one.is_wholly_known())
    {
        return None;
    }
    let (declared, fleet) = (model::declared(config), fleet(session).await?);
    let record = fleet.apps.get(declared.name.known()?)?;
    let spec = record.pending().or(record.spec())?;
    let stored = PreviousRevision {
        spec,
        secrets: record.secrets_of(spec),
    };
    let given = model::secrets(config);
    Some(unapplied_secrets::unapplied(&declared, &given, stored))
}

async fn of_agent(session: &Session, config: &Value) -> Option<Vec<Issue>> {
    let attributes = ["notify_wo", "joiner_key_wo"].map(|name| config.attr(name));
    if attributes.iter().all(|one| one.is_null())
        || !attributes.iter().all(|one| one.is_wholly_known())
    {
        return None;
    }
    let (given, fleet) = (
        model::agent_settings_with_secrets(config),
        fleet(session).await?,
    );
    let name = config.attr("name").as_str()?;
    Some(unapplied_secrets::unapplied_for_agent(
        name,
        &given,
        fleet.agent_settings()?,
    ))
}

async fn of_job(session: &Session, config: &Value, prior: &Value) -> Option<Vec<Issue>> {
    let given = config.attr("secrets_wo");
    if given.is_null() || !given.is_wholly_known() {
        return None;
    }
    let fleet = fleet(session).await?;
    let stored = admit::predecessor(fleet.jobs.get(job::model::name_of(prior))?)?;
    let declared = job::model::declared(&job::model::with_defaults(config, prior)).container;
    let given = model::secrets(config);
    Some(unapplied_secrets::unapplied(&declared, &given, stored))
}

async fn of_backup(session: &Session, unit: fn(String) -> Unit, config: &Value) -> Option<Issue> {
    let given = protection::secrets(config);
    let [inner, outer] = protection::secret_maps(config);
    if given.is_empty() || !inner.is_wholly_known() || !outer.is_wholly_known() {
        return None;
    }
    let unit = unit(config.attr("name").as_str()?.to_owned());
    let declared = protection::declared(config).read(None, &mut Vec::new())?;
    let version = declared.backup?.secrets_version;
    let name = if outer.is_null() {
        "backup.secrets_wo"
    } else {
        "backup_secrets_wo"
    };
    let fleet = fleet(session).await?;
    unapplied_secrets::unapplied_for_backup(&fleet, &unit, name, &given, version)
}
