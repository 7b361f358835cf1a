//! Warns in a plan about secrets that differ from the stored ones. It compares the values in memory, so no hash of a
//! secret reaches the state.

use domain::app::spec::secret::{self, PreviousRevision};
use tfplugin::{Diagnostics, Value};

use super::model;
use crate::diagnose;
use crate::resources::protection::look;
use crate::session::Session;

/// Uses the read of the refresh, so it sends no request.
pub(super) async fn check(session: &Session, config: &Value, prior: &Value) -> Diagnostics {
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
        let stored = PreviousRevision {
            spec: record.spec()?,
            secrets: record.secrets(),
        };
        Some(secret::unapplied(
            &declared,
            &model::secrets(config),
            stored,
        ))
    };
    diagnose::warnings(&find.await.unwrap_or_default())
}
