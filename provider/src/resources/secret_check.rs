//! Warns in a plan about secrets that differ from the stored ones. It compares the values in memory, so no hash of a
//! secret reaches the state.

use domain_fleet::unapplied_secrets;
use domain_fleet::unit::Unit;
use domain_spec::app::secret::PreviousRevision;
use tfplugin::{Diagnostics, Value};

use super::app::model;
use super::protection::{self, look};
use crate::diagnose;
use crate::session::Session;

/// Uses the read of the refresh, so it sends no request.
pub(super) async fn of_app(session: &Session, config: &Value, prior: &Value) -> Diagnostics {
    let find = async {
        let attributes = ["secrets_wo", "node_secrets_wo"].map(|name| config.attr(name));
        if prior.is_null()
            || attributes.iter().all(|one| one.is_null())
            || !attributes.iter().all(|one| one.is_wholly_known())
        {
            return None;
        }
        let declared = model::declared(config);
        let (_, look) = look(session).await?;
        let record = look.fleet.apps.get(declared.name.known()?)?;
        let spec = record.pending().or(record.spec())?;
        let stored = PreviousRevision {
            spec,
            secrets: record.secrets_of(spec),
        };
        Some(unapplied_secrets::unapplied(
            &declared,
            &model::secrets(config),
            stored,
        ))
    };
    let mut warnings = diagnose::warnings(&find.await.unwrap_or_default());
    warnings.extend(of_backup(session, Unit::App, config, prior).await);
    warnings
}

/// Checks the secrets of the backup of an app or a stack.
pub(super) async fn of_backup(
    session: &Session,
    unit: fn(String) -> Unit,
    config: &Value,
    prior: &Value,
) -> Diagnostics {
    let find = async {
        let given = protection::secrets(config);
        let [inner, outer] = protection::secret_maps(config);
        if prior.is_null()
            || given.is_empty()
            || !inner.is_wholly_known()
            || !outer.is_wholly_known()
        {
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
        let (_, look) = look(session).await?;
        unapplied_secrets::unapplied_for_backup(&look.fleet, &unit, name, &given, version)
    };
    diagnose::warnings(find.await.as_slice())
}
