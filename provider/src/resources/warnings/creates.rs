//! Warns in a plan about the create of an app or a stack that the fleet has already.

use domain_fleet::unit::Unit;
use tfplugin::{Diagnostic, Value};

use super::look;
use crate::session::Session;

pub(crate) async fn check(
    session: &Session,
    kind: fn(String) -> Unit,
    config: &Value,
) -> Option<Diagnostic> {
    let name = config.attr("name").as_str()?;
    let (unit, (_, look)) = (kind(name.to_owned()), look(session).await?);
    let exists = match &unit {
        Unit::App(_) => {
            let entry = look.fleet.apps.get(name)?.entry.as_ref()?;
            entry.created.is_some() && entry.deleted.is_none()
        }
        Unit::Stack(_) => look.fleet.stack(name)?.created.is_some(),
    };
    // The summary has no name, so OpenTofu merges the warnings of a whole project.
    (exists && !session.in_state.has(&unit)).then(|| {
        Diagnostic::warning("The plan creates what exists already").detail(format!(
            "The fleet has the {unit}, and this resource isn't in the state. If you have renamed the resource, a `moved` \
             block keeps it running. If the state is elsewhere, the apply refuses the create: bring your state to this computer, or run `homelabctl imports`."
        ))
    })
}
