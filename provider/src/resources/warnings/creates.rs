//! Warns in a plan about the create of an app or a stack that the fleet has already.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_fleet::unit::Unit;
use tfplugin::{Diagnostic, Value};

use super::look;
use crate::session::Session;

/// The apps and stacks of the state, as far as this process has seen them. OpenTofu plans a replacement like a new
/// resource, but has shown the old one before.
#[derive(Default)]
pub(crate) struct UnitsInState(Mutex<BTreeSet<Unit>>);

impl UnitsInState {
    /// `kind` is the variant of [`Unit`] for the resource.
    pub(crate) fn add(&self, kind: fn(String) -> Unit, state: &Value) {
        let name = state.attr("name").as_str();
        self.units().extend(name.map(str::to_owned).map(kind));
    }

    pub(crate) fn has(&self, unit: &Unit) -> bool {
        self.units().contains(unit)
    }

    fn units(&self) -> MutexGuard<'_, BTreeSet<Unit>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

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
            "The fleet has the {unit}, and this resource isn't in the state. If you have renamed the resource, add a `moved` \
             block. Otherwise the apply refuses it. Bring your state to this computer, or run `tofu import ADDRESS {name}`."
        ))
    })
}
